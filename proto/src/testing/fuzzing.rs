//! The fuzz targets' round-trip check for every frozen type.
//! Invariant: a value that can be decoded stays the same when it is encoded and decoded again.

use crate::codec::{CodecError, Frozen, decode, encode};

/// Decodes a value, encodes it and decodes it again.
/// # Errors
/// Those of [`decode`].
/// # Panics
/// The value has changed after it was encoded and decoded again.
pub fn same<T: Frozen + PartialEq>(bytes: &[u8]) -> Result<T, CodecError> {
    let value: T = decode(bytes)?;
    let written = encode(&value);
    assert!(decode::<T>(&written).is_ok_and(|again| again == value), "tag {} does not survive a round trip", T::TAG);
    Ok(value)
}

/// Decodes the bytes as the type whose tag they begin with.
#[doc(hidden)]
#[macro_export]
macro_rules! same_by_tag {
    ($bytes:expr => $($name:ty),+ $(,)?) => {
        match $bytes.first() {
            $(Some(&<$name as $crate::codec::Frozen>::TAG) => $crate::testing::fuzzing::same::<$name>($bytes).map(drop),)+
            Some(found) => Err($crate::codec::CodecError::Tag { expected: 0, found: *found }),
            None => Err($crate::codec::CodecError::Empty),
        }
    };
}

/// Decodes the bytes as any frozen type of this crate.
/// # Errors
/// Those of [`decode`].
pub fn value(bytes: &[u8]) -> Result<(), CodecError> {
    use crate::log::command::{Batch, Event, Mail, MetaBatch};
    use crate::model::archive::ArchivedEvents;
    use crate::peer::backup::*;
    use crate::peer::*;
    crate::same_by_tag!(bytes =>
        Batch, Event, MetaBatch, Mail,
        Hello, HelloReply, VoteRow, MembershipRow, AppliedRow, AppendHead, AppendReply, VoteCall, VoteReply, TransferCall,
        LeaderLostCall, LeaderLostReply, SnapshotCall, SnapshotReply, ShardCall, ShardReply, Pushes, MetaCall, MetaReply, LogPoint,
        BackupCall, BackupReply, ArchivedEvents,
    )
}
