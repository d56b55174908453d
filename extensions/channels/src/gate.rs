//! Decides what happens to the first message of a queue. The session has applied its own conditions for automatic
//! texts, and this adds those of the account, the platform and the address.
//! Invariant: only this module issues the [`Permit`] that a transport needs. Agents see why a text was not sent, except
//! for a rating request, which they never see.

use crate::email::{Batch, late_recipients};
use crate::outbound::{Piece, Step, content_of, next_step, send_limits};
use crate::{Account, Client, Failure, Part, inbound, rating};
use chat::{AutomaticText, ChannelWork, Withheld};
use host::{Error, Host};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Event, Target};
use proto::model::channel::{ChannelChange, FailureReason, QueuedSend};
use proto::model::directory::{DirectoryChange, IdentifierKind};
use proto::model::email::AutomaticEmail;
use proto::peer::ShardCall;

/// Why an email over the limits of its address is not sent.
pub const TOO_MANY_TEXT: &str = "the address has received too many automatic emails";
/// Rules leave this many messages of a platform's quota to agents.
const RESERVED_FOR_AGENTS: u32 = 2;

/// The proof that a message has passed the gate.
#[derive(Debug)]
pub struct Permit(());

/// A session's queue, which must have a message.
#[derive(Clone, Copy)]
pub struct Queue<'a> {
    pub session: SessionId,
    pub work: &'a ChannelWork,
    /// `None` if it is off or was deleted.
    pub account: Option<&'a Account>,
}

#[derive(Debug)]
pub enum Decision {
    Wait,
    /// Log this change, which removes or addresses the message, and decide again.
    Log(ChannelChange),
    /// Log `Start`, which checks the session's conditions again, and then send the email.
    Email(Permit, Box<Batch>),
    Part(Permit, NextPart),
}

/// What one request to a platform sends.
#[derive(Debug)]
pub struct NextPart {
    pub piece: Piece,
    /// How many messages are complete after it.
    pub completes: u32,
    /// The choices, if they are sent as numbered lines.
    pub numbered: Vec<String>,
}

/// Decides the next step of a delivery. A rating request waits for `rating_delay_ms`, in case the conversation is
/// reopened.
/// # Errors
/// After `Failure::Refused`, log [`failed`]. Otherwise try again.
pub async fn decide(
    host: &impl Host,
    queue: Queue<'_>,
    now_ms: u64,
    rating_delay_ms: u64,
) -> Result<Decision, Failure> {
    let Queue { session, work, account } = queue;
    if let Some(decision) = check_automatic(account, work, now_ms, rating_delay_ms) {
        return Ok(decision);
    }
    let Some(account) = account else {
        return Err(Failure::Refused(FailureReason::AccountOff, "the channel is turned off or was deleted".into()));
    };
    if account.platform.spec().name != "email" {
        return match next_step(account, work, now_ms) {
            Step::Send { piece, completes, numbered } => {
                Ok(Decision::Part(Permit(()), NextPart { piece, completes, numbered }))
            }
            Step::Fail(reason, detail) => Err(Failure::Refused(reason, detail.into())),
            Step::Skip => Ok(Decision::Log(skipped(work))),
        };
    }
    if let Some(change) = Box::pin(late_recipients(host, account, session, work)).await? {
        return Ok(Decision::Log(change));
    }
    let Some(batch) = Batch::next(account, work, now_ms)? else { return Ok(Decision::Wait) };
    let permit = permit_batch(host, queue, &batch).await.map_err(|error| Failure::retry(error.detail))?;
    Ok(match permit {
        Some(permit) => Decision::Email(permit, Box::new(batch)),
        None => refuse(Some(account), work, TOO_MANY_TEXT),
    })
}

/// An automatic email, before its address is hashed.
#[derive(Debug, Clone, Copy)]
pub struct Recipient<'a> {
    pub site: SiteId,
    pub address: &'a str,
    pub session: SessionId,
    /// Identifies the email within its session, so that a new leader does not count it again.
    pub number: u64,
    /// Whether the address is neither verified nor answered.
    pub is_unverified: bool,
}

/// Counts an automatic email in the site's directory. `None`: the address has reached its limit.
/// # Errors
/// The directory's shard has no leader.
pub async fn count_email(host: &impl Host, to: Recipient<'_>) -> Result<Option<Permit>, Error> {
    let Recipient { site, address, session, number, is_unverified } = to;
    let hash = chat::identifier_hash(site, IdentifierKind::Email, &without_tag(address));
    let Some(address) = hash else {
        return Ok(Some(Permit(())));
    };
    let change = Box::new(DirectoryChange::CountEmail(AutomaticEmail { address, session, number, is_unverified }));
    match host.call(Target::Desk(site), ShardCall::Propose(Command::Directory { site, change })).await {
        Ok(_) => Ok(Some(Permit(()))),
        Err(error) if error.is_temporary() => Err(error),
        Err(_) => Ok(None),
    }
}

/// Lets a rule acknowledge the unverified email that is about to be stored, if the mailbox has that setting.
pub(crate) async fn allow_acknowledgment(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    cid: &str,
) -> Result<(), Error> {
    if account.get("acknowledgment") == "on" {
        inbound::change(host, account, session, ChannelChange::AllowAcknowledgment { cid: cid.to_owned() }).await?;
    }
    Ok(())
}

/// Records that the first message cannot be sent.
pub fn failed(work: &ChannelWork, reason: FailureReason, detail: String) -> ChannelChange {
    let QueuedSend { seq, attempt, .. } = work.messages[0].0;
    ChannelChange::Failed { seq, attempt, reason, detail }
}

/// The only ways to send a conversation's message to a platform. Each returns the platform's ID of the message.
impl Permit {
    /// # Errors
    /// See [`Failure`]. It is never `Token`.
    pub async fn send(&self, client: &Client<'_>, to: &str, part: &Part) -> Result<String, Failure> {
        client.send(to, part).await
    }

    /// Without `content`, it sends the account's template.
    /// # Errors
    /// As for `send`.
    pub async fn send_template(
        &self,
        client: &Client<'_>,
        to: &str,
        content: Option<&serde_json::Value>,
        reference: &str,
    ) -> Result<String, Failure> {
        match content {
            Some(content) => client.send_filled_template(to, content, reference).await,
            None => client.send_template(to, reference).await,
        }
    }
}

/// `None`: the message may be sent.
pub(crate) fn check_automatic(
    account: Option<&Account>,
    work: &ChannelWork,
    now_ms: u64,
    rating_delay_ms: u64,
) -> Option<Decision> {
    let (QueuedSend { parts_sent, since_ms, .. }, event) = &work.messages[0];
    let text = AutomaticText::of(&event.as_ref()?.body)?;
    if text == AutomaticText::RatingRequest {
        if work.withheld.is_some() || rating::must_skip(account, work, now_ms) {
            return Some(Decision::Log(skipped(work)));
        }
        // The request must not delay an agent's messages behind it.
        let mut events = work.messages.iter().filter_map(|(_, event)| event.as_deref());
        let is_early =
            events.all(|event| AutomaticText::of(&event.body).is_some()) && now_ms < since_ms + rating_delay_ms;
        return is_early.then_some(Decision::Wait);
    }
    let left = account.and_then(|account| send_limits(account.platform.spec(), &work.link).1);
    let uses_reserve =
        text == AutomaticText::Rule && *parts_sent == 0 && left.is_some_and(|left| left <= RESERVED_FOR_AGENTS);
    let reserve_reason = uses_reserve.then_some("the platform's last messages are kept for agents");
    Some(refuse(account, work, work.withheld.map(Withheld::reason).or(reserve_reason)?))
}

/// Counts the email if it has only automatic texts. One that has started was counted before.
async fn permit_batch(host: &impl Host, queue: Queue<'_>, batch: &Batch) -> Result<Option<Permit>, Error> {
    let Queue { session, work, .. } = queue;
    let mut events = work.messages.iter().take(batch.completes as usize).filter_map(|(_, event)| event.as_deref());
    let is_automatic = !batch.is_empty() && events.all(|event| AutomaticText::of(&event.body).is_some());
    let Some(email) = work.email.as_ref().filter(|email| is_automatic && !email.has_started) else {
        return Ok(Some(Permit(())));
    };
    let to = Recipient {
        site: work.site,
        address: &work.link.to.address,
        session,
        number: batch.queued_send.seq,
        is_unverified: email.is_unverified,
    };
    count_email(host, to).await
}

/// Fails the first message. A rating request, or a handoff for which the account has no text, is skipped.
fn refuse(account: Option<&Account>, work: &ChannelWork, reason: &str) -> Decision {
    let is_empty = |event: &Event| account.is_some_and(|account| content_of(account, event).0.is_empty());
    let is_hidden = work.messages[0].1.as_deref().is_some_and(|event| rating::is_request(event) || is_empty(event));
    if is_hidden {
        return Decision::Log(skipped(work));
    }
    Decision::Log(failed(work, FailureReason::Other, format!("{}{reason}", Withheld::DETAIL_PREFIX)))
}

/// Removes the first message from the queue without a trace.
fn skipped(work: &ChannelWork) -> ChannelChange {
    ChannelChange::Sent {
        queued_send: work.messages[0].0,
        completes: 1,
        platform_id: None,
        choices: work.link.choices.clone(),
    }
}

/// Most providers deliver `mia+anything@` to `mia@`, so those addresses share their limits.
fn without_tag(address: &str) -> String {
    let Some((user, domain)) = address.rsplit_once('@') else { return address.to_owned() };
    format!("{}@{domain}", user.split('+').next().unwrap_or(user))
}
