//! Acts as a visitor: writes, reads, leaves, and returns on another device. Invariant: the visitor keeps one session for the whole run, on all devices.

use std::sync::Arc;
use std::time::Duration;

use proto::client::Party;
use proto::client::http::VisitorCreated;

use super::client::Client;
use super::deeds::Deeds;
use super::recording::name;
use super::ways::{Answer, Ways, node};
use super::{Dice, Room, bot};
use crate::history::Who;

/// Most sends that may be without an ack. The next one waits for them.
const UNDER_WAY_MAX: usize = 4;
/// Pause before the next attempt to create the visitor.
const COME_AGAIN_AFTER: Duration = Duration::from_millis(300);

pub(super) async fn run<W: Ways>(room: Arc<Room<W>>, number: usize) -> anyhow::Result<()> {
    let mut dice = Dice::new(room.shape.seed, 1_000 + number as u64);
    let Some(me) = come(&room, number).await else { return Ok(()) };
    let session = me.session;
    room.tokens.lock().insert(session, me.token.clone());
    room.visitors.lock().insert(session, me.visitor);
    let mut deeds = Deeds::default();
    room.sessions.lock().push(session);
    for device in 0.. {
        let who = Who::Visitor(name(session));
        let mut client = Client::start(
            room.clone(),
            number + device,
            who,
            Party::Visitor(me.visitor),
            me.token.clone(),
            Some(session),
        );
        loop {
            tokio::time::sleep(dice.pause(room.shape.pace)).await;
            while let Ok(event) = client.unseen.try_recv() {
                deeds.saw(&event, Party::Visitor(me.visitor));
                if event.bot.is_some() {
                    *room.answered_last.lock() = Some(session);
                }
            }
            if room.is_erased(session) {
                client.die().await;
                return Ok(());
            }
            if room.is_over() {
                client.finish().await;
                return Ok(());
            }
            if client.under_way() >= UNDER_WAY_MAX {
                continue;
            }
            match dice.below(400) {
                0..160 if room.shape.has_bot => client.send_text(session, Some(bot::known_question(&mut dice))).await,
                0..270 => client.send(session).await,
                270..300 => {
                    if let Some(deed) = deeds.choose(session, &mut dice) {
                        client.act(session, deed).await;
                    }
                }
                300..340 => {
                    let head = client.head(session);
                    client.cursor(session, Some(head), dice.once_in(2).then_some(head));
                }
                340..370 => {
                    let back = dice.below(30) as u64;
                    client.history(session, client.head(session).saturating_sub(back), 100);
                }
                370..378 => client.close(session),
                378..395 => client.hop().await,
                395..398 => break,
                _ => tokio::time::sleep(room.shape.pace * 10).await,
            }
        }
        client.die().await;
    }
    Ok(())
}

/// Creates a visitor, with as many attempts as needed.
async fn come<W: Ways>(room: &Room<W>, number: usize) -> Option<VisitorCreated> {
    for turn in number.. {
        if room.is_over() {
            break;
        }
        // If a creation gets no answer, its token is lost, and another visitor is created.
        if let Answer::Ok(created) = room.ways.create_visitor(node(&room.ways, turn)).await {
            return Some(created);
        }
        tokio::time::sleep(COME_AGAIN_AFTER).await;
    }
    None
}
