//! Tests of what an erasure leaves in the rows, and of the keys that checkpoints report for scrubbing.

use super::attachments::{chunk, done, send, upload_small, with_session};
use super::world::*;
use crate::state::kinds::Kind;
use crate::{Rejection, Reply};
use proto::ids::{AttachmentId, SiteId, WebhookId};
use proto::log::command::{Command, Mail, Party, SecretBytes};
use proto::model::action::Act;
use proto::model::attachment::CHUNK_BYTES_MAX;
use proto::model::channel::ChannelChange;
use proto::model::desk::About;
use proto::model::email::EmailChange;
use proto::model::experiment::{Assignment, ExperimentStep};
use proto::model::expiry::ExpiryKind;
use proto::model::resources::ItemKind;
use proto::model::webhook::{AbandonedDelivery, SessionBacklog, WebhookChange, WebhookStep};

fn at_version(version: u16) -> World {
    let mut world = with_session();
    world.apply(Command::SetShardVersion { version });
    world
}

fn erase(upto: u64, forget: bool) -> Command {
    Command::Erase { session: session(1), upto, forget }
}

/// Writes a checkpoint, and returns the urgent prefixes and the others.
fn checkpoint(world: &mut World, written: bool) -> [Vec<Vec<u8>>; 2] {
    let changes = world.shard.begin_checkpoint();
    let prefixes = [true, false].map(|is_urgent| world.shard.erased_prefixes(is_urgent));
    if written {
        world.rows.write(changes);
    }
    world.shard.end_checkpoint(written);
    prefixes
}

/// The keys of the rows that contain `secret`.
fn keys_with_secret(world: &World) -> Vec<Vec<u8>> {
    let has_secret = |value: &[u8]| value.windows(6).any(|window| window == b"secret");
    world.rows.map.iter().filter(|(_, value)| has_secret(value)).map(|(key, _)| key.clone()).collect()
}

#[test]
fn erasing_a_visitor_deletes_their_unsent_uploads_from_version_5() {
    for (version, is_evicted, files_left) in [(4, false, 3), (5, false, 1), (5, true, 1)] {
        let mut world = at_version(version);
        upload_small(&mut world, 1, 7, Party::Visitor);
        world.apply(chunk(1, 8, Party::Visitor, 0, vec![1; 30]));
        upload_small(&mut world, 2, 9, Party::Visitor);
        if is_evicted {
            world.checkpoint_and_evict();
        }
        world.apply(erase(0, true));
        world.checkpoint_and_evict();
        assert_eq!([world.rows.count(b'M'), world.rows.count(b'N')], [files_left; 2]);
        assert_eq!(world.shard.attachment_usage(&world.rows, SITE).unwrap().0, files_left as u64);
    }
}

#[test]
fn an_upload_in_progress_cannot_finish_after_an_erasure() {
    let mut world = at_version(5);
    let agent = Party::Agent(proto::ids::AgentId(4));
    assert_eq!(world.reply(chunk(1, 7, agent, 0, vec![1; CHUNK_BYTES_MAX])), Reply::Done);
    world.apply(erase(0, true));
    let invalid = Reply::Rejected(Rejection::AttachmentInvalid);
    assert_eq!(world.reply(chunk(1, 7, agent, 1, vec![1; 9])), invalid);
    assert_eq!(world.reply(done(1, 7, agent, CHUNK_BYTES_MAX as u64 + 9)), invalid);
    assert_eq!(world.reply(chunk(1, 8, Party::Visitor, 0, vec![1; 9])), Reply::Rejected(Rejection::UnknownSession));
    world.checkpoint();
    assert_eq!([world.rows.count(b'M'), world.rows.count(b'N')], [0, 0]);
}

#[test]
fn erasing_old_messages_keeps_the_files_of_later_ones() {
    let mut world = at_version(5);
    for (id, cid) in [(7, "old"), (8, "new")] {
        upload_small(&mut world, 1, id, Party::Visitor);
        world.apply(send(1, Party::Visitor, cid, cid, &[id]));
        world.apply(close(1, Party::Visitor));
    }
    world.apply(erase(2, true));
    let exists = |id| world.shard.attachment(&world.rows, session(1), AttachmentId(id)).unwrap().is_some();
    assert_eq!([exists(7), exists(8)], [false, true]);
}

#[test]
fn checkpoints_report_every_row_whose_content_was_erased() {
    let (site, name, from) = (SITE, "hello".to_owned(), Party::Visitor);
    let canned = |text| Command::PutResource { site, kind: ItemKind::Canned, name: name.clone(), text };
    let act = Act::Recall { seq: 1 };
    let recall = Command::Act { session: session(1), site: None, from, device: "d".into(), n: 0, cid: "r".into(), act };
    let message = || send(1, from, "m", "secret", &[7]);
    for (before, command, is_urgent) in [
        (vec![message(), close(1, from)], erase(9, true), true),
        (vec![message(), close(1, from)], erase(9, false), false),
        (vec![message()], recall, false),
        (vec![canned(Some("secret".to_owned()))], canned(None), true),
    ] {
        let mut world = at_version(5);
        upload_small(&mut world, 1, 7, from);
        for command in before {
            world.apply(command);
        }
        assert!(checkpoint(&mut world, true).iter().all(Vec::is_empty));
        let keys = keys_with_secret(&world);
        world.apply(command.clone());
        let failed = checkpoint(&mut world, false);
        let prefixes = checkpoint(&mut world, true);
        assert_eq!(failed, prefixes, "a failed checkpoint is repeated");
        let (own, other) = (&prefixes[usize::from(!is_urgent)], &prefixes[usize::from(is_urgent)]);
        let is_covered = |key: &Vec<u8>| own.iter().any(|prefix| key.starts_with(prefix));
        assert!(!keys.is_empty() && keys.iter().all(is_covered) && other.is_empty(), "{command:?}: {prefixes:?}");
        assert!(keys_with_secret(&world).is_empty(), "{command:?}");
        assert!(checkpoint(&mut world, true).iter().all(Vec::is_empty));
    }
}

#[test]
fn the_desk_scrubs_the_routing_requests_of_an_erased_visitor() {
    for (version, is_notified) in [(4, false), (5, true)] {
        let mut world = at_version(version);
        world.apply(say(1, Party::Visitor, 1, "hello"));
        world.apply(close(1, Party::Visitor));
        world.deliver_all();
        world.apply(erase(9, true));
        let mail = Mail::Erased { site: SITE, session: session(1), is_urgent: true };
        assert_eq!(waiting_mails(&world, ONE).contains(&mail), is_notified);
        world.checkpoint();
        world.deliver_all();
        assert_eq!(checkpoint(&mut world, true)[0].is_empty(), !is_notified);
    }
}

/// A visitor with a secret in a form answer and in a closed conversation. No mail was delivered.
fn with_secrets() -> World {
    let mut world = at_version(5);
    let about = About { facts: vec![("topic".into(), "secret".into())], ..About::default() };
    world.apply(Command::SetVisitorInfo { session: session(1), about });
    world.apply(say(1, Party::Visitor, 1, "secret"));
    world.apply(close(1, Party::Visitor));
    world
}

#[test]
fn routing_requests_that_outlast_an_erasure_are_scrubbed_after_delivery() {
    let mut world = with_secrets();
    world.apply(erase(9, true));
    world.checkpoint();
    // The shard restarts while the desk's shard is unavailable.
    world.shard = crate::Shard::open(ONE, 1, &world.rows).unwrap();
    let keys = keys_with_secret(&world);
    assert!(!keys.is_empty() && keys.iter().all(|key| Kind::of(key) == Some(Kind::Outbox)), "{keys:?}");
    world.apply(Command::OutboxAcked { to: ONE, upto: 99 });
    let [urgent, _] = checkpoint(&mut world, true);
    assert!(keys.iter().all(|key| urgent.iter().any(|prefix| key.starts_with(prefix))));
    assert!(keys_with_secret(&world).is_empty());
}

#[test]
fn experiment_and_last_use_rows_hold_no_visitor_text_and_are_erased() {
    let mut world = with_secrets();
    let assignment = Assignment { label: Some("greeting:new".into()), ..Assignment::default() };
    world.apply(Command::Experiment { session: session(1), step: Box::new(ExperimentStep::Enroll(assignment)) });
    world.apply(Command::RecordUse { session: session(1), at_ms: 5 });
    world.checkpoint_and_evict();
    let kinds = [Kind::Experiments as u8, Kind::LastUse as u8];
    assert_eq!(kinds.map(|kind| world.rows.count(kind)), [1, 1]);
    assert!(keys_with_secret(&world).iter().all(|key| !kinds.contains(&key[0])));
    world.apply(erase(9, true));
    let [urgent, _] = checkpoint(&mut world, true);
    assert_eq!(kinds.map(|kind| world.rows.count(kind)), [0, 0]);
    assert!(kinds.iter().all(|kind| urgent.iter().any(|prefix| prefix[0] == *kind)));
}

#[test]
fn late_commands_for_an_erased_session_are_scrubbed_from_the_log() {
    let retry = say(1, Party::Visitor, 1, "secret");
    for late in [retry, say(1, Party::Visitor, 9, "secret"), chunk(1, 8, Party::Visitor, 0, b"secret".to_vec())] {
        let mut world = with_secrets();
        world.apply(late.clone());
        assert!(checkpoint(&mut world, true)[0].is_empty(), "nothing is erased yet: {late:?}");
        world.apply(erase(9, true));
        world.checkpoint_and_evict();
        world.apply(late.clone());
        assert!(!checkpoint(&mut world, true)[0].is_empty(), "{late:?}");
    }
}

#[test]
fn late_commands_for_a_deleted_session_are_scrubbed_urgently_if_they_have_content() {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 5 });
    world.apply(open(1));
    world.apply(Command::RecordUse { session: session(1), at_ms: 5 });
    world.apply(erase(0, true));
    world.apply(Command::RecordUse { session: session(1), at_ms: 5 });
    world.apply(Command::Expire { session: session(1), kind: ExpiryKind::EmptySession, before_ms: 900 });
    world.checkpoint_and_evict();
    assert!(world.shard.session(&world.rows, session(1)).unwrap().is_none());
    let only_the_log = [vec![vec![Kind::Webhook as u8]], Vec::new()];
    let about = About { facts: vec![("topic".into(), "secret".into())], ..About::default() };
    let form = Command::SetVisitorInfo { session: session(1), about };
    for late in [form, say(1, Party::Visitor, 1, "secret"), chunk(1, 8, Party::Visitor, 0, b"secret".to_vec())] {
        world.apply(late.clone());
        assert_eq!(checkpoint(&mut world, true), only_the_log, "{late:?}");
    }
    for id in 1..100 {
        world.apply(say(id, Party::Visitor, 1, "secret"));
    }
    assert_eq!(checkpoint(&mut world, true), only_the_log, "more sessions cause no more work");
}

#[test]
fn commands_that_need_no_valid_token_schedule_no_scrub() {
    let mut world = with_secrets();
    world.apply(erase(9, true));
    world.checkpoint();
    for id in [session(1), session(99)] {
        let change = EmailChange::Unsubscribe { session: id, secret: SecretBytes(vec![1; 16]) };
        let merge = Command::Merge { session: id, token: [8; 32], into: session(2) };
        let read = Box::new(ChannelChange::Receipt { seq: 1, is_read: true });
        let receipt = Command::Channel { session: id, site: SiteId(1), account: "shop".into(), change: read };
        for command in [Command::Logout { session: id, token: [8; 32] }, Command::Email { change }, merge, receipt] {
            world.apply(command.clone());
            assert!(checkpoint(&mut world, true).iter().all(Vec::is_empty), "{command:?}");
        }
    }
}

const PLUGIN: WebhookId = WebhookId(1);

/// A step with a backlog for each of two sessions. The first step also gives each a dead letter.
fn failed_step(version: u64, tries: u32, reasons: [&str; 2]) -> Command {
    let (mut lags, mut given_up) = (Vec::new(), Vec::new());
    for (id, reason) in [session(1), session(2)].into_iter().zip(reasons) {
        lags.push(SessionBacklog { session: id, next: 2, upto: 2, tries, since_ms: 1, reason: reason.to_owned() });
        if version == 0 {
            given_up.push(AbandonedDelivery { session: id, seq: 1, reason: reason.to_owned() });
        }
    }
    let step = WebhookStep { version, after: 0, lags, given_up, again: Vec::new(), missed: 0 };
    Command::Webhook { webhook: PLUGIN, change: WebhookChange::Step(Box::new(step)) }
}

/// A shard at version 4 with a plug-in whose errors quote the first visitor.
fn with_failed_deliveries() -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 4 });
    world.apply(Command::Webhook { webhook: PLUGIN, change: WebhookChange::Begin });
    for command in [open(1), open(2), say(1, Party::Visitor, 1, "hello"), close(1, Party::Visitor)] {
        world.apply(command);
    }
    assert_eq!(world.reply(failed_step(0, 1, ["secret", "other"])), Reply::Done);
    world
}

/// The reasons of the backlogs, and then those of the dead letters.
fn reasons(world: &World) -> Vec<String> {
    let state = world.shard.webhook(&world.rows, PLUGIN).unwrap().0.unwrap();
    state.lags.into_iter().map(|lag| lag.reason).chain(state.dead.into_iter().map(|letter| letter.reason)).collect()
}

#[test]
fn reasons_of_failed_deliveries_are_erased_from_version_5() {
    let upgrade = Command::SetShardVersion { version: 5 };
    for [first, second] in [[upgrade.clone(), erase(9, true)], [erase(9, true), upgrade]] {
        for is_evicted in [false, true] {
            let mut world = with_failed_deliveries();
            world.apply(first.clone());
            if is_evicted {
                world.checkpoint_and_evict();
            }
            assert_eq!(reasons(&world), ["secret", "other", "secret", "other"], "{first:?}");
            world.apply(second.clone());
            assert_eq!(reasons(&world), ["", "other", "", "other"], "{second:?}");
            let [urgent, _] = checkpoint(&mut world, true);
            assert!(urgent.contains(&vec![Kind::Webhook as u8]) && keys_with_secret(&world).is_empty());
        }
    }
}

#[test]
fn a_step_that_began_before_an_erasure_does_not_restore_the_reason() {
    let mut world = with_failed_deliveries();
    world.apply(Command::SetShardVersion { version: 5 });
    world.apply(erase(9, true));
    world.checkpoint();
    assert_eq!(world.reply(failed_step(1, 1, ["secret", "other"])), Reply::Done);
    assert_eq!(reasons(&world), ["", "other", "", "other"]);
    assert!(!checkpoint(&mut world, true)[0].is_empty(), "the step must leave the log");
    assert_eq!(world.reply(failed_step(2, 2, ["status 500", "other"])), Reply::Done);
    assert_eq!(reasons(&world)[0], "status 500", "a new attempt has its own reason");
}

#[test]
fn a_stale_step_is_scrubbed_if_it_repeats_the_reason_of_an_erased_session() {
    let mut world = with_failed_deliveries();
    world.apply(Command::SetShardVersion { version: 5 });
    assert!(!checkpoint(&mut world, true)[0].is_empty(), "the steps before the upgrade must leave the log");
    world.apply(erase(9, true));
    assert_eq!(world.reply(failed_step(1, 2, ["status 500", "other"])), Reply::Done);
    world.checkpoint();
    for (reason, is_scrubbed) in [("", false), ("secret", true)] {
        assert_eq!(world.reply(failed_step(1, 1, [reason, "other"])), Reply::Rejected(Rejection::Changed));
        assert_eq!(checkpoint(&mut world, true)[0].is_empty(), !is_scrubbed, "{reason}");
    }
}

#[test]
fn only_the_first_erasure_reads_the_webhooks_of_other_sessions() {
    let reads = [0, 50].map(|others| {
        let mut world = with_failed_deliveries();
        world.apply(Command::SetShardVersion { version: 5 });
        for number in 0..others {
            world.apply(Command::Webhook { webhook: WebhookId(2 + number), change: WebhookChange::Begin });
        }
        world.apply(erase(9, true));
        world.apply(failed_step(1, 2, ["status 500", "other"]));
        world.checkpoint_and_evict();
        let before = world.rows.reads.get();
        world.apply(erase(9, true));
        let reads = world.rows.reads.get() - before;
        assert_eq!(reasons(&world), ["", "other", "", "other"], "a later reason is found too");
        reads
    });
    assert_eq!(reads[0], reads[1]);
}
