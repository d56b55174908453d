//! Stores the events of a callback or a poll, and counts them.

use super::accounts::LiveAccount;
use super::{refusals, status};
use actix_web::web::Data;
use channels::inbound::{self, Outcome};
use channels::{InboundEvent, LeftOut, Reason};
use host::{Error, Host};
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_sockets::calls::sessions;
use proto::ids::SessionId;
use proto::log::command::{Command, Party, Target};
use proto::model::reader::Reader;
use proto::peer::{ShardCall, ShardReply};
use std::collections::BTreeSet;

/// Stores events in order. If one is deferred, the later ones of its sender wait too, and those of others are stored.
/// # Errors
/// A temporary failure: the platform must deliver the events again.
pub async fn store_all(app: &Data<App>, account: &LiveAccount, events: Vec<InboundEvent>) -> Result<(), Error> {
    let host = NodeHost(app.clone());
    let client = account.client(&host);
    let (mut result, mut waiting) = (Ok(()), BTreeSet::new());
    for mut event in events {
        let user = event.from.user.clone();
        if waiting.contains(&user) {
            continue;
        }
        channels::names::add(&host, &client, &account.names, &mut event).await;
        match inbound::store(&host, &client, event).await {
            Ok(outcome) => {
                // Return an error so that the message does not appear accepted, even though the platform may not retry.
                if let Outcome::LeftOut(LeftOut { code: Reason::NotHeld, reason, .. }) = &outcome {
                    result = Err(Error::new(503, reason.as_str()));
                }
                Box::pin(record(app, account, outcome)).await?;
            }
            Err(error) if error.is_outage() => return Err(error),
            Err(error) => {
                report_deferred(app, account, &error);
                waiting.insert(user);
                result = Err(error);
            }
        }
    }
    result
}

pub fn report_deferred(app: &Data<App>, account: &LiveAccount, error: &Error) {
    status::report_error(app, account, &format!("a message must be delivered again: {}", error.detail));
}

/// Updates the status and metrics for a stored event, and sends the away text if it is due.
pub async fn record(app: &Data<App>, account: &LiveAccount, outcome: Outcome) -> Result<(), Error> {
    let result = match outcome {
        Outcome::Stored(session) => {
            status::report_received(app, account);
            Box::pin(send_away_text(app, account, session)).await.or_else(ignore_refusal)?;
            "stored"
        }
        Outcome::StoredWithoutReply => {
            status::report_received(app, account);
            "stored"
        }
        Outcome::Duplicate => "duplicate",
        // A held message is counted when it is released.
        Outcome::Applied | Outcome::Held => return Ok(()),
        Outcome::Undelivered { session, seq, detail } => {
            status::add_failure(app, account, session, seq, detail).await;
            count(account, "out", "failed");
            return Ok(());
        }
        Outcome::LeftOut(left_out) => {
            tracing::info!(site = %account.site, channel = account.name, reason = left_out.reason, "left out a message");
            // If the entry cannot be stored for any reason, return 503 so that the message does not appear accepted.
            let listed = Box::pin(status::add_left_out(app, account, left_out)).await;
            listed.map_err(|problem| Error::new(503, problem.detail))?;
            "refused"
        }
        Outcome::Refused(reason) => {
            tracing::info!(site = %account.site, channel = account.name, reason, "refused an event of a channel");
            "refused"
        }
    };
    count(account, "in", result);
    Ok(())
}

pub fn count(account: &LiveAccount, direction: &'static str, result: &'static str) {
    messages(account.platform.spec().name, direction, result).increment(1);
}

/// Registers every series of the metrics, so that they exist before the first message.
pub fn register_metrics() {
    let series = [("in", "stored"), ("in", "duplicate"), ("in", "refused"), ("out", "sent"), ("out", "failed")];
    for platform in channels::platforms::ALL {
        refusals::counter(platform.spec().name).absolute(0);
        for (direction, result) in series {
            messages(platform.spec().name, direction, result).absolute(0);
        }
    }
}

fn messages(kind: &'static str, direction: &'static str, result: &'static str) -> metrics::Counter {
    metrics::counter!("chat_channel_messages_total", &[("kind", kind), ("direction", direction), ("result", result)])
}

fn ignore_refusal(error: Error) -> Result<(), Error> {
    if error.is_temporary() { Err(error) } else { Ok(()) }
}

/// Answers a visitor who waits in the queue outside business hours, once until the site opens again.
#[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
async fn send_away_text(app: &Data<App>, account: &LiveAccount, session: SessionId) -> Result<(), Error> {
    let (host, site, text) = (NodeHost(app.clone()), account.site, account.settings.away_text.as_str());
    if text.is_empty() {
        return Ok(());
    }
    let hours = host.call(Target::Desk(site), ShardCall::Hours { site }).await?;
    let ShardReply::Hours { closed: Some(opens_ms) } = hours else { return Ok(()) };
    let view = sessions::read_session(app, Reader::system(None), session).await?;
    // The sender of an unverified email may be forged.
    // A rating opens no conversation, so nobody is waiting.
    if view.conversation.is_none() || view.bot.is_some() || view.agent.is_some() || !view.identified {
        return Ok(());
    }
    let (from, device, cid) =
        (Party::System, chat::AWAY_DEVICE.into(), format!("{}-{opens_ms}", view.conversations).into());
    let send =
        Command::Send { session, from, device, n: 0, cid, text: text.into(), reply_to: None, attachments: vec![] };
    host.call(Target::Session(session), ShardCall::Propose(send)).await.map(drop)
}
