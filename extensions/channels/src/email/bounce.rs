//! Marks the messages of an email that bounced as failed.
//! Invariant: only a bounce with the exact Message-ID counts, which a stranger cannot guess.

use super::chat_bounce::ChatBounce;
use super::context::history_page;
use super::delivery::add_note;
use super::intake::Arrival;
use super::placement::{read_pins, sent_pin};
use super::report::{Bounce, Report};
use crate::inbound::{self, Outcome};
use crate::{Account, LeftOut, Reason};
use host::{Error, Host};
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::channel::{ChannelChange, Delivery, DeliveryState};
use proto::peer::Page;

/// How many of a session's latest events are searched for the email that bounced.
const BOUNCE_SCAN_MAX: u64 = 10_000;

/// # Errors
/// A temporary failure: deliver the report again.
pub(super) async fn apply(host: &impl Host, account: &Account, report: &Report, cid: &str) -> Result<Arrival, Error> {
    let outcomes = match report {
        Report::Bounce(bounce) => match ChatBounce::of(bounce) {
            Some(bounce) => bounce.record(host, account.site).await?.then(Vec::new),
            None => mark_failed(host, account, bounce).await?,
        },
        Report::Unmatched => None,
        Report::Notice => {
            let reason = "this email is a mail system's notice, such as a delay or a receipt";
            return Ok(Arrival::Ignored(LeftOut::new(cid, Reason::Automatic, reason)));
        }
    };
    let reason = "this email is a bounce that matches no sent message";
    Ok(outcomes.map_or_else(|| Arrival::Ignored(LeftOut::new(cid, Reason::Bounce, reason)), Arrival::Bounce))
}

/// `None`: no message was sent with this ID. The list is empty if they have all failed before.
async fn mark_failed(host: &impl Host, account: &Account, bounce: &Bounce) -> Result<Option<Vec<Outcome>>, Error> {
    let Some(session) = find_session(host, account, bounce).await? else { return Ok(None) };
    let deliveries = read_deliveries(host, account, session, bounce).await?;
    let recipients = &bounce.recipients;
    let start = if recipients.is_empty() { String::new() } else { format!(" for {recipients}") };
    let start = format!("the email bounced{start}:");
    let detail = format!("{start} {}", bounce.reason);
    let (mut outcomes, mut is_known) = (Vec::new(), false);
    for (at, sent) in deliveries.iter().enumerate() {
        if sent.state != DeliveryState::Sent || !sent.platform_id.eq_ignore_ascii_case(&bounce.message_id) {
            continue;
        }
        let seq = sent.of;
        let later: Vec<&Delivery> = deliveries[at + 1..].iter().filter(|later| later.of == seq).collect();
        is_known |= !later.is_empty();
        let mut failures = later.iter().take_while(|one| one.state == DeliveryState::Failed);
        if failures.any(|one| one.detail.contains(&start)) {
            continue;
        }
        // An email that has failed as a whole, or was resent, has no recipient left to mark.
        if later.iter().any(|one| one.missed().is_none()) {
            if !recipients.is_empty() {
                let key = format!("{}\nbounce {recipients}", bounce.message_id);
                let text = format!("The email also bounced for {recipients}: {}", bounce.reason);
                Box::pin(add_note(host, account.site, session, &key, text)).await?;
            }
            continue;
        }
        let resends = deliveries.iter().filter(|one| one.of == seq && one.state == DeliveryState::Queued).count();
        let attempt = resends as u32;
        let change = ChannelChange::Bounced { seq, attempt, recipients: recipients.clone(), detail: detail.clone() };
        match inbound::change(host, account, session, change).await {
            Ok(_) => outcomes.push(Outcome::Undelivered { session, seq, detail: detail.clone() }),
            Err(error) if error.is_temporary() => return Err(error),
            Err(_) => {}
        }
    }
    Ok((is_known || !outcomes.is_empty()).then_some(outcomes))
}

/// The only recipients of the resent message at `seq`. Empty if it has reached nobody yet.
/// # Errors
/// All are temporary.
pub(super) async fn missed_recipients(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    seq: u64,
) -> Result<Vec<String>, Error> {
    let mut deliveries: Vec<Delivery> = Vec::new();
    let mut after = seq;
    while after - seq < BOUNCE_SCAN_MAX {
        let events = history_page(host, account, session, Page::After(after), u64::MAX).await?;
        let Some(newest) = events.last().map(|event| event.seq).filter(|newest| *newest > after) else { break };
        after = newest;
        deliveries.extend(events.into_iter().filter_map(|event| match event.body {
            EventBody::Delivery(one) if one.of == seq => Some(*one),
            _ => None,
        }));
    }
    // If a resend to some fails as a whole, the others still have the email.
    let resent = deliveries.windows(2).filter(|pair| pair[1].state == DeliveryState::Queued);
    let missed = resent.rev().find_map(|pair| pair[0].missed());
    Ok(missed.into_iter().flat_map(|(recipients, _)| recipients).map(str::to_owned).collect())
}

async fn find_session(host: &impl Host, account: &Account, bounce: &Bounce) -> Result<Option<SessionId>, Error> {
    if bounce.session.is_some() {
        return Ok(bounce.session);
    }
    Ok(read_pins(host, account, vec![sent_pin(account, &bounce.message_id)]).await?.pop().flatten())
}

/// The deliveries back to the first message of the email that bounced, oldest first. The archive is not read.
async fn read_deliveries(
    host: &impl Host,
    account: &Account,
    session: SessionId,
    bounce: &Bounce,
) -> Result<Vec<Delivery>, Error> {
    let mut left = host.find_message(session, "").await?.unarchived.min(BOUNCE_SCAN_MAX);
    let (mut page, mut before, mut deliveries) = (Page::Latest, u64::MAX, Vec::<Delivery>::new());
    loop {
        let events = history_page(host, account, session, page, left).await?;
        let Some(oldest) = events.first().map(|event| event.seq).filter(|seq| *seq < before) else { break };
        deliveries = events.iter().filter_map(|event| delivery_in(event, bounce)).chain(deliveries).collect();
        let ours = deliveries.iter().find(|one| one.platform_id.eq_ignore_ascii_case(&bounce.message_id));
        if ours.is_some_and(|first| first.of >= oldest) {
            break;
        }
        (page, before, left) = (Page::Before(oldest), oldest, left.saturating_sub(events.len() as u64));
    }
    Ok(deliveries)
}

/// An email from a mail program has no delivery event, so its headers count as one.
fn delivery_in(event: &Event, bounce: &Bounce) -> Option<Delivery> {
    match &event.body {
        EventBody::Delivery(one) => Some(Delivery::clone(one)),
        EventBody::Headers(email) if email.from == Party::System && bounce.session.is_none() => Some(Delivery {
            of: email.of,
            state: DeliveryState::Sent,
            reason: None,
            detail: String::new(),
            platform_id: email.headers.message_id.clone(),
        }),
        _ => None,
    }
}
