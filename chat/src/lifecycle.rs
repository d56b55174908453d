//! Defines the policies for how each kind of stored row is erased, expired, exported and restored.
//! Invariant: keys are built only from declared kinds, so no row can be stored without a declaration.

/// The operation that erases the content of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Erase {
    /// The row is erased with the visitor. Its key begins with the session ID.
    Session,
    /// The row is erased with the visitor. It is a copy of their data under another key.
    Copy,
    /// The row is erased with the site. In a data shard, its key begins with the site ID.
    Site,
    /// The row is never erased. It holds only IDs, hashes and counters, or the manual says that it is kept.
    Never,
}

/// The rule by which the content of a row expires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expire {
    /// The content expires after the site's retention period.
    Retention,
    /// The content expires after the retention period, but only on sites that let the data of inactive visitors expire.
    Inactivity,
    /// The row is removed when the work that it tracks ends, or at a fixed limit on age or count.
    Automatic,
    Never,
}

/// Whether a visitor's export has the content of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Export {
    Yes,
    /// The export contains a URL for the content.
    Link,
    No,
}

/// What a restore does with a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restore {
    Copied,
    /// It is copied, and then corrected for the new cluster.
    Adjusted,
    /// It is deleted. Rows that are still needed are derived from others.
    Rebuilt,
    /// Backups leave it out, because it holds an unencrypted secret. A copy of a cluster therefore cannot impersonate
    /// the original.
    Omitted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lifecycle {
    pub erase: Erase,
    pub expire: Expire,
    pub export: Export,
    pub restore: Restore,
}

/// Defines `Kind`, the kinds of rows in a group. Each has the first byte of its keys and a [`Lifecycle`].
#[macro_export]
macro_rules! row_kinds {
    ($($(#[$doc:meta])* $kind:ident = $byte:literal:
        erase $erase:ident, expire $expire:ident, export $export:ident, restore $restore:ident;)*) => {
        /// A kind of stored row. Its value is the first byte of its keys.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum Kind {
            $($(#[$doc])* $kind = $byte,)*
        }

        impl Kind {
            pub const ALL: &[Kind] = &[$(Kind::$kind,)*];

            /// The kind of the row with this key.
            pub fn of(key: &[u8]) -> Option<Kind> {
                match key.first()? {
                    $($byte => Some(Kind::$kind),)*
                    _ => None,
                }
            }

            pub fn lifecycle(self) -> $crate::lifecycle::Lifecycle {
                match self {
                    $(Kind::$kind => $crate::lifecycle::Lifecycle {
                        erase: $crate::lifecycle::Erase::$erase,
                        expire: $crate::lifecycle::Expire::$expire,
                        export: $crate::lifecycle::Export::$export,
                        restore: $crate::lifecycle::Restore::$restore,
                    },)*
                }
            }
        }
    };
}
