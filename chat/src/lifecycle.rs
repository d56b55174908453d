//! Defines the policies for how each kind of stored row is erased and restored.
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

/// What a restore does with a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restore {
    /// It is copied. The restore may then correct it for the new cluster.
    Copied,
    /// It is deleted. Rows that are still needed are derived from others.
    Rebuilt,
    /// Backups leave it out, because it holds an unencrypted secret. A copy of a cluster therefore cannot impersonate
    /// the original.
    Omitted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lifecycle {
    pub erase: Erase,
    pub restore: Restore,
}

/// Defines `Kind`, the kinds of rows in a group. Each has the first byte of its keys and a [`Lifecycle`].
#[macro_export]
macro_rules! row_kinds {
    ($($(#[$doc:meta])* $kind:ident = $byte:literal: erase $erase:ident, restore $restore:ident;)*) => {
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
                        restore: $crate::lifecycle::Restore::$restore,
                    },)*
                }
            }
        }
    };
}
