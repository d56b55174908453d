//! Marks the messages of an email that bounced as failed.
//! Invariant: only a bounce with the exact Message-ID counts, which a stranger cannot guess.

use super::context::history;
use super::delivery::add_note;
use super::intake::Arrival;
use super::report::{Bounce, Report};
use crate::inbound::{self, Outcome};
use crate::{Account, LeftOut, Reason};
use host::{Error, Host};
use proto::log::command::{Event, EventBody};
use proto::model::channel::{ChannelChange, Delivery, DeliveryState, FailureReason};
use proto::model::ticket::TICKETS_SINCE;

/// # Errors
/// A temporary failure: deliver the report again.
pub(super) async fn apply(host: &impl Host, account: &Account, report: &Report, cid: &str) -> Result<Arrival, Error> {
    let outcomes = match report {
        Report::Bounce(bounce) => mark_failed(host, account, bounce).await?,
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
    let (session, state) = (bounce.session, host.find_message(bounce.session, "").await?);
    let events = history(host, account, session, &state).await?;
    let delivery =
        |event: Event| if let EventBody::Delivery(one) = &event.body { Some(Delivery::clone(one)) } else { None };
    let deliveries: Vec<Delivery> = events.into_iter().filter_map(delivery).collect();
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
        if let Some(next) = deliveries[at + 1..].iter().find(|later| later.of == seq) {
            is_known = true;
            if !next.detail.starts_with(&start) && !recipients.is_empty() {
                let key = format!("{}\nbounce {recipients}", bounce.message_id);
                let text = format!("The email also bounced for {recipients}: {}", bounce.reason);
                Box::pin(add_note(host, account.site, session, &key, text)).await?;
            }
            continue;
        }
        let resends = deliveries.iter().filter(|one| one.of == seq && one.state == DeliveryState::Queued).count();
        let attempt = resends as u32;
        let change = if host.version() >= TICKETS_SINCE {
            ChannelChange::Bounced { seq, attempt, recipients: recipients.clone(), detail: detail.clone() }
        } else {
            ChannelChange::Failed { seq, attempt, reason: FailureReason::Unreachable, detail: detail.clone() }
        };
        match inbound::change(host, account, session, change).await {
            Ok(_) => outcomes.push(Outcome::Undelivered { session, seq, detail: detail.clone() }),
            Err(error) if error.is_temporary() => return Err(error),
            Err(_) => {}
        }
    }
    Ok((is_known || !outcomes.is_empty()).then_some(outcomes))
}
