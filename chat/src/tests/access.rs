//! Tests the decision about who may read a conversation, and that lists and feeds apply it.

use super::inbox::ALL;
use super::world::{SITE, World, open, say, session};
use crate::{Guarded, InboxFilter, InboxOrder};
use proto::ids::{AgentId, SiteId, WebhookId};
use proto::log::command::{Command, Party};
use proto::model::reader::Reader;
use proto::peer::Refused;

const OTHER_SITE: SiteId = SiteId(SITE.0 + 1);

#[expect(clippy::disallowed_methods, reason = "the system is one of the readers under test")]
fn system(site: Option<SiteId>) -> Reader {
    Reader::system(site)
}

fn readers_of(site: SiteId) -> [Reader; 5] {
    let webhook = Reader::webhook(site, WebhookId(1));
    [site.into(), Reader::agent(site, AgentId(1)), Reader::key(site, &[7; 32]), webhook, system(Some(site))]
}

fn with_a_message() -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 2 });
    world.checkpoint();
    world.apply(open(1));
    world.apply(say(1, Party::Visitor, 1, "hello"));
    world
}

#[test]
fn listed_entry_opens_only_for_readers_of_its_site() {
    let entry = Guarded::listed(SITE, 7);
    for reader in readers_of(SITE).into_iter().chain([system(None)]) {
        assert_eq!(entry.open(&reader), Some(7), "{reader:?}");
    }
    for reader in readers_of(OTHER_SITE).into_iter().chain([Reader::default(), Reader::visitor(session(1))]) {
        assert_eq!(entry.open(&reader), None, "{reader:?}");
    }
}

#[test]
fn visitor_sees_only_their_own_session() {
    let world = with_a_message();
    let sees = |own| world.shard.seen_by(Reader::visitor(session(own))).session(&world.rows, session(1)).unwrap();
    assert!(sees(1).is_some());
    assert!(sees(2).is_none());
}

#[test]
fn every_read_of_another_site_finds_nothing() {
    let mut world = with_a_message();
    for _ in 0..2 {
        for (site, is_seen) in [(SITE, true), (OTHER_SITE, false)] {
            for reader in readers_of(site) {
                let World { shard, rows, .. } = &world;
                let id = session(1);
                let filter = InboxFilter { reader, ..ALL };
                let page = shard.inbox_reader(site).page(rows, &filter, InboxOrder::Activity, None, 9).unwrap();
                let found = [
                    shard.seen_by(reader).session(rows, id).unwrap().is_some(),
                    shard.seen_by(reader).event(rows, id, 1).unwrap().is_some(),
                    shard.seen_by(reader).inbox_summary(rows, id).unwrap().is_some(),
                    shard.ticket(rows, reader, id).unwrap().is_some(),
                    shard.session_summary(rows, reader, id).unwrap().is_some(),
                    !shard.feed(rows, reader, 0, 9, usize::MAX).unwrap().items.is_empty(),
                    !page.positions.is_empty(),
                ];
                assert_eq!(found, [is_seen; 7], "{reader:?}");
            }
        }
        world.checkpoint_and_evict();
    }
}

#[test]
fn only_another_site_learns_that_a_hidden_session_exists() {
    let world = with_a_message();
    let refusal = |reader, id| world.shard.seen_by(reader).refusal(&world.rows, session(id)).unwrap();
    assert_eq!(refusal(OTHER_SITE.into(), 1), Refused::NotYours);
    assert_eq!(refusal(OTHER_SITE.into(), 2), Refused::UnknownSession);
    assert_eq!(refusal(Reader::visitor(session(2)), 1), Refused::UnknownSession);
}
