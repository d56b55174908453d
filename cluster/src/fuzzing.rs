//! Exposes the functions that decode bytes from disks and links to the fuzz targets.
//! Invariant: every value that decodes survives a round trip.

use crate::atomic_file;
use crate::meta::*;
use crate::node::Identity;
use crate::raft::types::{applied_row, applied_state, from_log, membership, membership_row, to_log};
use crate::raft::wire;
use crate::tls::Credentials;
use crate::transport::frame::{self, Message, MessageKind};
use bytes::{Bytes, BytesMut};
use proto::codec::{CodecError, decode};
use proto::peer::backup::BackupCall;
use proto::peer::*;
use proto::testing::fuzzing::same;
use storage::LogEntry;

/// Reads a row of the meta group or of a file in the data directory.
/// # Errors
/// `CodecError` if the bytes are not such a row.
pub fn row(bytes: &[u8]) -> Result<(), CodecError> {
    proto::same_by_tag!(bytes =>
        ClusterRow, NodeRowV1, ReplicaRowV1, TokenRow, SiteRow, AgentRow, NodeRow, ReplicaRow, AuthorityRow, TrustRow, VersionsRow,
        LineageRow, ApiTokenRow, SettingRow, IdempotencyRow, WebhookRow, WebhookSecretRow, ApiKeyRow, SiteConfigRow, IdentityKeysRow, SiteEmailRow, AccountRow, SiteRulesRow, FounderRow, ErasureRow, AgentProfileRow, Identity, Credentials,
        crate::meta::PluginRow, crate::meta::ModuleChunkRow, crate::meta::RevisionRow, crate::meta::SiteExpiryRow,
        crate::meta::SiteFilesRow, crate::meta::WechatFilesRow,
        ConnectorRow, ConnectorSecretRow, AcmeRow, QueuedAuditRow, proto::model::sign_in::SignInRow, proto::model::sign_in::SignInSecretRow,
        crate::meta::BackupLocationsRow, crate::meta::VisitorAccessRow, crate::meta::BackupsRow,
        proto::model::end_to_end::KeyringRow,
    )
}

/// Reads a checksummed file of the data directory, once as it is and once with a correct checksum added.
pub fn file(bytes: &[u8]) {
    let whole = [bytes, &atomic_file::check(bytes)].concat();
    for bytes in [bytes.to_vec(), whole] {
        if let Ok(row) = atomic_file::checked("fuzzed", bytes) {
            let _ = same::<Identity>(&row);
            let _ = same::<Credentials>(&row);
        }
    }
}

/// Decodes the bytes that a link receives, split into chunks as on a network. Returns the number of messages that a
/// node would accept.
pub fn link(bytes: &[u8], piece: usize) -> usize {
    let mut buffer = BytesMut::new();
    let mut found = 0;
    for piece in bytes.chunks(piece.max(1)) {
        buffer.extend_from_slice(piece);
        loop {
            match frame::next_frame(&mut buffer).map(|frame| frame.map(frame::messages)) {
                Ok(Some(Ok(messages))) => found += messages.iter().filter(|message| body(message)).count(),
                Ok(None) => break,
                Ok(Some(Err(_))) | Err(_) => return found,
            }
        }
    }
    found
}

/// Reads the body of a message as its kind requires.
fn body(message: &Message) -> bool {
    let bytes = &message.body[..];
    match message.kind {
        MessageKind::Append => append(bytes),
        MessageKind::Vote | MessageKind::PreVote => {
            same::<VoteCall>(bytes).is_ok_and(|call| wire::vote_call(&wire::vote_request(&call)) == call)
        }
        MessageKind::Transfer => {
            same::<TransferCall>(bytes).is_ok_and(|call| wire::transfer_call(&wire::transfer_request(&call)) == call)
        }
        MessageKind::Lost => same::<LeaderLostCall>(bytes).is_ok(),
        MessageKind::Snapshot => same::<SnapshotCall>(bytes).is_ok(),
        MessageKind::ShardCall => same::<ShardCall>(bytes).is_ok(),
        MessageKind::ShardReply => same::<ShardReply>(bytes).is_ok(),
        MessageKind::Pushes => same::<Pushes>(bytes).is_ok(),
        MessageKind::MetaCall => same::<MetaCall>(bytes).is_ok(),
        MessageKind::BackupCall => same::<BackupCall>(bytes).is_ok(),
        // Only the caller knows which kind of answer it waits for; `proto` reads each of them.
        MessageKind::Answer => proto::testing::fuzzing::value(bytes).is_ok(),
        MessageKind::NodeCall | MessageKind::LeaderAnnouncement | MessageKind::Incarnation => true,
        #[cfg(feature = "next")]
        MessageKind::Tallied => true,
    }
}

/// Reads the body of an append call.
/// # Panics
/// If the append does not survive a round trip.
pub fn append(bytes: &[u8]) -> bool {
    let Ok(request) = wire::get_append(Bytes::copy_from_slice(bytes)) else { return false };
    let mut written = Vec::new();
    wire::put_append(&request, &mut written);
    let mut again = Vec::new();
    wire::put_append(&wire::get_append(written.clone().into()).expect("an append survives a round trip"), &mut again);
    assert!(written == again, "an append survives a round trip");
    true
}

/// Reads the body of a log entry, and the rows that hold a membership.
/// # Panics
/// If the entry or row does not survive a round trip.
pub fn entry(bytes: &[u8]) {
    let entry = LogEntry { index: 1, term: 1, body: Bytes::copy_from_slice(bytes) };
    if let Ok(entry) = from_log(entry) {
        let written = to_log(&entry).body;
        let again =
            from_log(LogEntry { index: 1, term: 1, body: written.clone() }).expect("an entry survives a round trip");
        assert!(to_log(&again).body == written, "an entry survives a round trip");
    }
    if let Ok(row) = decode::<MembershipRow>(bytes)
        && let Ok(found) = membership(&row)
    {
        assert!(
            membership(&membership_row(&found)).is_ok_and(|again| again == found),
            "a membership survives a round trip"
        );
    }
    if let Ok(row) = decode::<AppliedRow>(bytes)
        && let Ok((applied, stored)) = applied_state(&row)
    {
        let again = applied_state(&applied_row(applied.as_ref(), &stored));
        assert!(again == Ok((applied, stored)), "an applied row survives a round trip");
    }
}

/// Counts the key pins that a join token contains besides its secret.
pub fn join_pins(token: &str) -> usize {
    crate::node::join::pins(token).map_or(0, |pins| pins.len())
}

/// The version that the marker file of a data directory names.
pub fn version_mark(text: &str) -> Option<u16> {
    crate::node::versions::marked(text)
}
