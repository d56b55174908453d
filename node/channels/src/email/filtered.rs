//! Releases filtered emails, and deletes the old ones.
//! Invariant: an email leaves the list only after it is in a conversation, or when it is too old.

use super::store;
use crate::accounts;
use actix_web::web::Data;
use channels::email::{Arrival, Incoming, take_erased};
use cluster::shard::now_ms;
use host::Host;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::attachments::{find_attachment, read_file};
use node_services::extensions::NodeHost;
use node_sockets::calls::shards::call_session;
use node_sockets::reads::filtered::{FILTERED_PAGE_MAX, FilteredRequest, inspect};
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::Command;
use proto::model::reader::Reader;
use proto::model::thread::{EmailState, Filtered, ThreadChange};
use proto::peer::ShardCall;

/// For how many days a filtered email is kept.
const FILTERED_DAYS: u64 = 30;
/// Bytes of the originals that a site keeps. Each shard has an equal share.
const ORIGINALS_BYTES_MAX: u64 = 1 << 30;

/// What a session of the site knows about its mailbox. `None`: it has none, or belongs to another site.
/// Erased people are not among the recipients of its next reply.
/// # Errors
/// The shard has no leader.
pub async fn email_state(app: &Data<App>, site: SiteId, session: SessionId) -> Result<Option<EmailState>, Problem> {
    let host = NodeHost(app.clone());
    let state = host.find_message(session, "").await?;
    let Some(mut email) = state.email.filter(|email| email.site == site) else { return Ok(None) };
    if let Some(account) = accounts::find(app, site, &email.account)
        && let Some(thread) = &mut email.thread
    {
        Box::pin(take_erased(&host, &account, &mut thread.cc, state.inbound_ms)).await?;
    }
    Ok(Some(*email))
}

/// Stores a filtered email in a conversation, and returns its session.
/// # Errors
/// The email is not in the list, has no original or no sender, or a message filter refuses it.
#[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
pub async fn release(
    app: &Data<App>,
    site: SiteId,
    session: SessionId,
    always_allow: bool,
) -> Result<SessionId, Problem> {
    let unknown = || Problem::not_found("no such filtered email");
    let state = email_state(app, site, session).await?.ok_or_else(unknown)?;
    let (parent, filtered) =
        state.thread.and_then(|thread| Some((thread.parent, thread.filtered?))).ok_or_else(unknown)?;
    let mut mailboxes = accounts::mailboxes(app, site).into_iter();
    let account = mailboxes.find(|account| account.name == state.account);
    let account = account.ok_or_else(|| Problem::refused("the email's mailbox is off or was deleted"))?;
    if always_allow && filtered.code != "automatic" {
        return Err(Problem::refused("always_allow applies only to automatic emails"));
    }
    let (mut raw, missing) = (Vec::new(), || Problem::refused("the email's original was not kept"));
    for id in filtered.original {
        let part = find_attachment(app, Reader::system(Some(site)), session, id, None).await?.ok_or_else(missing)?;
        raw.extend(Box::pin(read_file(app, session, &part.attachment)).await?);
    }
    if raw.is_empty() {
        return Err(missing());
    }
    let customer = match parent {
        Some(parent) => email_state(app, site, parent).await?.map(|sender| sender.contact),
        None => None,
    };
    let is_mailbox = |address: &String| {
        accounts::mailboxes(app, site).iter().any(|one| one.get("address").eq_ignore_ascii_case(address))
    };
    if always_allow && customer.as_ref().is_some_and(is_mailbox) {
        return Err(Problem::refused("your own mailboxes cannot be always allowed: release only this email"));
    }
    let mut email = NodeHost(app.clone()).parse(move || Incoming::read_leniently(raw.into(), None)).await??;
    email.release(customer);
    email.set_date_ms(filtered.at_ms);
    email.separate_from_placeholder(&filtered.code);
    let stored = match Box::pin(store(app, &account, email)).await? {
        Arrival::Message(stored, _) => stored,
        Arrival::Ignored(left_out) | Arrival::Refused(left_out, _) => {
            return Err(Problem::refused(format!("the email cannot be released: {}", left_out.reason)));
        }
        Arrival::Bounce(_) => return Err(Problem::refused("a bounce cannot be released")),
    };
    if let Some(parent) = parent.filter(|_| always_allow) {
        change_thread(app, site, parent, ThreadChange::AlwaysAllow { on: true }).await?;
    }
    // Intake has usually removed it already.
    match change_thread(app, site, session, ThreadChange::Discard).await {
        Err(problem) if problem.status != 404 => Err(problem),
        _ => Ok(stored),
    }
}

/// # Errors
/// The session has no mailbox, or its shard has no leader.
pub async fn change_thread(app: &App, site: SiteId, session: SessionId, change: ThreadChange) -> Result<(), Problem> {
    let command = Command::Thread { session, site, change: Box::new(change) };
    call_session(app, session, ShardCall::Propose(command)).await.map(drop)
}

/// Applies the limits on age and size to a shard that this node leads.
pub(crate) async fn expire(app: &App, shard: ShardId, day_ms: u64) -> Result<(), Problem> {
    let sites: Vec<SiteId> = app.cluster.with_meta(|state| state.sites.keys().copied().collect()).unwrap_or_default();
    let (before_ms, share) = sweep_limits(now_ms(), day_ms, app.cluster.router.shards().len());
    for site in sites {
        let mut sweep = Sweep { before_ms, room: share, is_for_junk: false, has_junk: false };
        sweep_list(app, shard, site, &mut sweep).await?;
        if sweep.has_junk {
            sweep.is_for_junk = true;
            sweep_list(app, shard, site, &mut sweep).await?;
        }
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
async fn sweep_list(app: &App, shard: ShardId, site: SiteId, sweep: &mut Sweep) -> Result<(), Problem> {
    let mut after = None;
    loop {
        let page = inspect(
            &app.cluster,
            FilteredRequest { shard, reader: Reader::system(Some(site)), after, has_spam: false },
        )
        .await?;
        for line in &page {
            if let Some(change) = sweep.due_change(&line.filtered) {
                let changed = change_thread(app, site, line.session, change).await;
                changed.or_else(|problem| if problem.status == 503 { Err(problem) } else { Ok(()) })?;
            }
        }
        after = page.get(FILTERED_PAGE_MAX - 1).map(|last| (last.filtered.at_ms, last.session));
        if after.is_none() {
            return Ok(());
        }
    }
}

/// The time before which emails expire, and one shard's bytes for the originals of a site.
fn sweep_limits(now_ms: u64, day_ms: u64, shards: usize) -> (u64, u64) {
    (now_ms.saturating_sub(day_ms.saturating_mul(FILTERED_DAYS)), ORIGINALS_BYTES_MAX / shards.max(1) as u64)
}

/// Junk has its own pass over the list, so that it gets only the room that the other emails leave.
struct Sweep {
    before_ms: u64,
    /// The number of bytes left for originals.
    room: u64,
    is_for_junk: bool,
    has_junk: bool,
}

impl Sweep {
    /// Call this for the newest email first.
    fn due_change(&mut self, email: &Filtered) -> Option<ThreadChange> {
        let is_junk = email.code == "junk";
        self.has_junk |= is_junk;
        if is_junk != self.is_for_junk {
            return None;
        }
        if email.at_ms < self.before_ms {
            return Some(ThreadChange::Discard);
        }
        let fits = email.original_bytes <= self.room;
        self.room = self.room.saturating_sub(email.original_bytes);
        (!fits).then_some(ThreadChange::DropOriginal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 86_400_000;

    /// Sweeps one of four shards. Each email has its age in milliseconds and the MiB of its original.
    fn sweep<const N: usize>(emails: [(u64, u64); N]) -> [Option<ThreadChange>; N] {
        let (before_ms, room) = sweep_limits(100 * DAY_MS, DAY_MS, 4);
        let mut sweep = Sweep { before_ms, room, is_for_junk: false, has_junk: false };
        emails.map(|(age_ms, mib)| {
            let email = Filtered { at_ms: 100 * DAY_MS - age_ms, original_bytes: mib << 20, ..Filtered::default() };
            sweep.due_change(&email)
        })
    }

    #[test]
    fn newer_junk_loses_its_original_before_other_emails() {
        let email = |code: &str| Filtered { code: code.to_owned(), original_bytes: 6, ..Filtered::default() };
        let list = [email("junk"), email("automatic")];
        let mut sweep = Sweep { before_ms: 0, room: 10, is_for_junk: false, has_junk: false };
        assert_eq!(list.each_ref().map(|email| sweep.due_change(email)), [None, None]);
        sweep.is_for_junk = sweep.has_junk;
        assert_eq!(list.each_ref().map(|email| sweep.due_change(email)), [Some(ThreadChange::DropOriginal), None]);
    }

    #[test]
    fn emails_are_discarded_after_30_days() {
        assert_eq!(sweep([(0, 1), (30 * DAY_MS, 1), (30 * DAY_MS + 1, 0)]), [None, None, Some(ThreadChange::Discard)]);
    }

    #[test]
    fn oldest_original_emails_are_dropped_once_above_a_share_of_1_gib() {
        let dropped = || Some(ThreadChange::DropOriginal);
        assert_eq!(sweep([(1, 200), (2, 56), (3, 1), (4, 0)]), [None, None, dropped(), None]);
        assert_eq!(sweep([(1, 250), (2, 7), (3, 1)]), [None, dropped(), dropped()]);
    }
}
