//! The chat's business rules for sessions, messages, agents and assignment, as one deterministic state machine per
//! shard. This crate uses no I/O, clock or randomness.
//! Invariant: the same commands produce the same outcomes and the same state hash on every replica, regardless of when
//! checkpoints and evictions happen.

mod access;
pub mod admission;
mod agent;
mod apply;
mod archive;
mod attachments;
pub mod automation;
mod bot_input;
pub mod conditions;
pub mod delivery;
mod desk;
mod directory;
mod earlier;
#[doc(hidden)]
pub mod fuzzing;
pub mod host_names;
mod inbox;
mod known_customer;
pub mod lifecycle;
pub mod limits;
#[cfg(feature = "next")]
mod next_version;
mod outcome;
pub mod percent;
mod recipient;
mod reports;
pub mod retention;
mod session;
mod site;
mod state;
#[cfg(test)]
mod tests;
pub mod text;

pub use access::{Guarded, SeenBy, UnguardedReads};
pub use apply::Shard;
pub use archive::orphans::OrphanObject;
pub use archive::read::WithObjects;
pub use archive::references::{ObjectContent, ObjectReference, ObjectScan, objects_of_row};
pub use archive::{ArchivablePage, ArchivableRange, Archived, archived_range, is_worth_archiving};
pub use attachments::archived::LocalFile;
pub use conditions::matches_all;
pub use delivery::email::EmailProgress;
pub use delivery::email_keys::{EMAIL_SIGNATURE_BYTES, EmailKey, EmailPreferences};
pub use delivery::feed::{ShardEvent, ShardEvents};
pub use desk::numbers::{NumberKey, NumberRow, SKIPPED_NUMBERS_DEFAULT};
pub use desk::{DryRun, TeamDryRun, invalid_seat_field, invalid_site_field, invalid_team_field, rules_hash};
pub use directory::coverage::{Coverage, CoverageSearch, trusted_addresses};
pub use directory::{IDENTITY_DEVICE, REST_DEVICE, further_identifier, identifier_hash};
pub use earlier::inherited::inherited_sources;
pub use inbox::index::IndexBackfill;
pub use inbox::line::{EarlierMessages, ListDetails, ListedConversation};
pub use inbox::{InboxCount, InboxFilter, InboxOrder, InboxPage, InboxPosition, InboxReader};
pub use known_customer::{DisclosedView, InternalView, KnownCustomer, names_attribute};
pub use outcome::{ApplyError, Effect, Outcome, Rejection, Reply};
pub use recipient::recipient;
pub use reports::departures::WaitingVisitors;
pub use reports::drilldown::{DrilldownPage, DrilldownReader};
pub use reports::query::ReportReader;
pub use reports::rollup::{label_id, mailbox_id};
pub use session::ERASURE_REASON;
pub use session::actions::is_recalled;
pub use session::automatic::{AWAY_DEVICE, AutomaticText, Withheld, is_from_api_key};
pub use session::channels::audience::{Audience, customer_since, is_on as is_on_email};
pub use session::channels::channel::{ChannelTask, ChannelWork};
pub use session::channels::channel_rating::{ORIGINAL_EMAIL_NAME, starts_with_score};
pub use session::channels::outgoing::schedule::{OutgoingStep, OutgoingWork};
pub use session::channels::replies::{EmailWork, ReplyHeaders};
pub use session::identity::carried::MERGED_REASON;
pub use session::identity::customer::Customer;
pub use session::log::beginning::can_begin_conversation;
pub use session::log::disclosure::{Disclosure, Privacy};
pub use session::log::expiry::ExpiryCheck;
pub use session::log::history::{HistoryPage, HistoryRange};
pub use session::log::notes::{
    DEVICE_CONFIRMATION_ANSWER, DEVICE_REFUSED_REPLY, omission_note_cid, quoted_email, refused_note_cid,
    trimmed_note_cid, trimmed_note_target,
};
pub use session::log::unread::{UnreadReplies, is_reply};
pub use session::rule_context::{RuleContext, possible_triggers};
pub use session::session_of;
pub use session::tickets::latest::LatestConversation;
pub use session::tickets::marks::RESERVED_ATTRIBUTES;
pub use session::tickets::moved_email::MOVED_DEVICE;
pub use session::tickets::past_conversations::{PastConversationReader, PastConversationRow, PastPosition};
pub use session::tickets::ticket::Ticket;
pub use session::tickets::turn::Turn;
pub use site::audit::{audit_hash, audit_offline, fits_audit_limits};
pub use site::bots::Review;
pub use site::lists::list_digest;
pub use site::personal::{check_personal_limits, resource_owner};
pub use state::backup_rows::is_backed_up;
pub use state::kinds::{Kind as RowKind, item_lifecycle};
pub use state::reads::{AgentView, BotView, CursorView, DeskView, OpenView, SeatView, SessionView};
pub use state::restore::{HighestIds, Reconciled, Reconciliation, read_header};
pub use state::rows::{Changes, Rows, RowsError};
pub use state::session_scan::{SessionSummary, SessionsPage};
