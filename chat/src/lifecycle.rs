//! The terms in which each kind of stored row declares how it is erased, expired, exported and restored.
//! Invariant: keys are built only from declared kinds, so no row can be stored without a declaration.

/// What erases the content of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Erase {
    /// Erasing the visitor. The key begins with the session.
    Session,
    /// Erasing the visitor. The row is a copy of their data under another key.
    Copy,
    /// Erasing the site. In a data shard, the key begins with the site.
    Site,
    /// Nothing. The row holds only IDs, hashes and counters, or the manual says that it is kept.
    Never,
}

/// What removes the content of a row over time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expire {
    /// The site's retention period.
    Retention,
    /// The retention period, on sites that also let the data of inactive visitors expire.
    Inactivity,
    /// The end of the work that the row tracks, or a fixed limit on age or number.
    Automatic,
    Never,
}

/// Whether a visitor's export has the content of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Export {
    Yes,
    /// The export has its URL.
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
