//! Checks that the stored bytes and the state hash never change. Changing an expected value here would make the data of
//! running clusters unreadable, so add a new type instead.

use super::golden_side::*;
use super::world::*;
use crate::Reply;
use crate::session::log::encrypted::EncryptedSessionRow;
use crate::session::log::event_log::encode_block;
use crate::state::keys;
use crate::state::rows::*;
use proptest::collection::vec;
use proptest::prelude::*;
use proto::codec::{Frozen, decode, encode};
use proto::ids::{AgentId, SessionId, ShardId, SiteId, TeamId, VisitorId, WebhookId};
use proto::log::command::{Command, Event, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::desk::{
    About, Channel, Condition, Hours, Predicate, Route, SeatRules, SeatState, SiteRules, TeamRules, TimeRange, Weekday,
};
use proto::model::email::Email;
use proto::model::resources::{Item, ItemKind};
use proto::model::webhook::WebhookState;
use std::fmt::Debug;
use std::sync::Arc;

pub(super) const SESSION: SessionId = SessionId(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10);
pub(super) const AGENT: AgentId = AgentId(300);
pub(super) const AGENT_PARTY: Party = Party::Agent(AGENT);

fn session_row() -> SessionRow {
    SessionRow {
        site: SiteId(7),
        visitor: VisitorId(u128::MAX - 1),
        tokens: vec![[1; 32], [2; 32]],
        head: 70_000,
        block_first: 69_990,
        conversations: 3,
        open: Some(OpenRow {
            number: 3,
            first_seq: 69_000,
            agent: Some(AGENT),
            is_requeued: false,
            part: 1,
            snoozed: None,
            team: Some(TeamId(2)),
        }),
        last_agent: Some(AGENT),
        closed_ms: 1_763_700_000_000,
        visitor_cursor: CursorRow { received: 69_999, read: 69_998 },
        agent_cursor: CursorRow { received: 251, read: 250 },
        devices: 2,
        about: About { team: Some(TeamId(2)), facts: vec![("page".into(), "/shop".into())], channel: Channel(1) },
        labels: vec!["refund".into()],
        last_part: 2,
        attributes: vec![AttributeRow { whose: Whose::Visitor, name: "plan".into(), value: "pro".into() }],
        rating: Some(RatingRow { conversation: 2, score: 4 }),
        blocked_ms: Some(1_763_700_000_000),
        erased: 251,
        proofs: vec![ProofRow { proof: [3; 32], used_ms: 1_763_700_000_000, until_ms: 1_763_700_600_000 }],
        merged: vec![SessionId(300)],
        merged_into: Some(SessionId(251)),
    }
}

fn block_row() -> BlockRow {
    let message = EventBody::Message {
        from: AGENT_PARTY,
        device: "d".into(),
        n: 9,
        cid: "c".into(),
        text: "grüß dich".into(),
        reply_to: None,
        attachments: vec![attachment()],
    };
    let bodies = [
        message,
        EventBody::Assigned { agent: AGENT, conversation: 2 },
        EventBody::Closed { by: Party::Visitor, conversation: 2, reason: "sold".into() },
        EventBody::Act { from: AGENT_PARTY, device: "d".into(), n: 0, cid: "c".into(), act: Act::Recall { seq: 9 } },
    ];
    let event = |(body, seq)| Arc::new(Event { seq, ts_ms: 1_763_700_000_000 + seq, body });
    BlockRow { events: bodies.into_iter().zip(9..).map(event).collect() }
}

fn seat_row() -> SeatRow {
    let rules = SeatRules {
        capacity: 5,
        channels: vec![(Channel(3), 2)],
        teams: vec![TeamId(2)],
        skills: vec!["en".into(), "zh".into()],
    };
    let (channels, offers) = (vec![(Channel(3), 1)], vec![SESSION]);
    SeatRow { state: SeatState::Online, open: 1, channels, last_turn: 40, rules, offers, offline_since_ms: 9 }
}

fn team_row() -> TeamRow {
    TeamRow { rules: TeamRules { name: "sales".into(), accept_ms: 30_000, helps: true, hashed: false } }
}

fn desk_row() -> DeskRow {
    let tests = [
        Predicate::Is(vec!["de".into(), "fr".into()]),
        Predicate::StartsWith("/shop".into()),
        Predicate::Contains("x".into()),
    ];
    let when = tests.map(|test| Condition { fact: "page".into(), test }).to_vec();
    let hours = Hours { zone: "UTC".into(), week: vec![(Weekday(0), TimeRange { from: 1, to: 2 })], days: Vec::new() };
    let route = Route { when, team: Some(TeamId(2)), skills: vec!["zh".into()], priority: 1 };
    let rules = SiteRules { routes: vec![route], sticky_ms: 86_400_000, requeue_ms: 180_000, hours: Some(hours) };
    let drain_rates = vec![DrainRateRow { team: TeamId(2), last_ms: 1_763_700_000_000, every_ms: 9_000 }];
    DeskRow {
        rules,
        aside: 2,
        turn: 41,
        next_ticket: 1_000,
        scan_pending: true,
        needs_rescan: false,
        drain_rates,
        closed: Some(9),
    }
}

fn golden_text() -> String {
    let sent = SentRow { seq: 300, ts_ms: 1_763_700_000_001 };
    let lane = MailsRow { to: ShardId(2), acked: 5, head: 900 };
    let header =
        HeaderRow { clock_ms: 1, state_hash: u64::MAX, outbox: vec![lane], inbox: vec![(ShardId(3), 4)], feed: 300 };
    let agent = AgentRow {
        site: SiteId(7),
        name: "Ada".into(),
        tokens: vec![[3; 32]],
        online: true,
        state: SeatState::Busy,
        version: 8,
        open: vec![(SESSION, 3)],
        offers: vec![(SESSION, 4, 1_763_700_000_000)],
        mentions: vec![(SESSION, 251)],
    };
    let need = RequirementsRow { team: TeamId(2), priority: 1, channel: Channel(3), skills: vec!["zh".into()] };
    let want =
        |place| encode(&RequestRow { conversation: 3, need: need.clone(), ticket: 990, since_ms: 9, part: 1, place });
    let lines = [
        ("header key", keys::HEADER.to_vec()),
        ("header", encode(&header)),
        ("feed key", keys::feed(258)),
        ("feed", encode(&FeedBlockRow { entries: vec![FeedEntryRow { site: SiteId(7), session: SESSION, seq: 300 }] })),
        ("session key", keys::session(SESSION)),
        ("session", encode(&session_row())),
        ("block key", keys::block(SESSION, 9)),
        ("block", encode(&block_row())),
        ("device key", keys::device(SESSION, AGENT_PARTY, "d")),
        ("device", encode(&DeviceRow { last_n: 33, cids: 1, page: vec![sent] })),
        ("page key", keys::page(SESSION, Party::System, "d", 258)),
        ("page", encode(&PageRow { sent: vec![sent; 2] })),
        ("cid key", keys::cid(SESSION, Party::Visitor, "d", "c")),
        ("cid", encode(&sent)),
        ("agent key", keys::agent(AGENT)),
        ("agent", encode(&agent)),
        ("desk key", keys::desk(SiteId(7))),
        ("desk", encode(&desk_row())),
        ("seat key", keys::seat(SiteId(7), AGENT)),
        ("seat", encode(&seat_row())),
        ("team key", keys::team(SiteId(7), TeamId(2))),
        ("team", encode(&team_row())),
        ("lane key", keys::lane_row(SiteId(7), 5)),
        ("lane", encode(&LaneRow { need: need.clone(), front: 990, queued: 6, buckets: vec![(3, 6)] })),
        ("queued key", keys::queued(SiteId(7), 5, 990)),
        ("queued", encode(&QueuedRow { session: SESSION, conversation: 3, since_ms: 9, part: 1 })),
        ("want key", keys::request(SiteId(7), SESSION)),
        ("want queued", want(RequestStateRow::Queued { lane: 5 })),
        ("want aside", want(RequestStateRow::Deferred { until_ms: 1_763_700_000_000 })),
        ("want offered", want(RequestStateRow::Offered { agent: AGENT, offer: 41, until_ms: 1_763_700_000_000 })),
        ("want assigned", want(RequestStateRow::Assigned { agent: AGENT, offer: 41, turn: 42 })),
        ("due key", keys::timer(1_763_700_000_000, SiteId(7), SESSION)),
        ("due missed", encode(&TimerRow::OfferExpired { offer: 41 })),
        ("due again", encode(&TimerRow::RetryOffer)),
        ("due absent", encode(&TimerRow::OfflineTimeout { since_ms: 9 })),
        ("due wake", encode(&TimerRow::Wake { conversation: 3, part: 2 })),
        ("mail key", keys::mail(ShardId(2), 6)),
        ("item key", keys::item((SiteId(7), ItemKind::Macro, 300))),
        ("item", encode(&ItemRow { item: Item { name: "hello".into(), text: "{}".into() } })),
        ("shelf key", keys::resource_usage(SiteId(7), ItemKind::Macro)),
        ("shelf", encode(&ResourceUsageRow { items: 9, bytes: 300 })),
        ("chain key", keys::chain(SiteId(7))),
        ("chain", encode(&chain_row())),
        ("audit key", keys::audit(SiteId(7), 300)),
        ("audit", encode(&audit_row())),
        ("webhook key", keys::webhook(WebhookId(300))),
        ("webhook", encode(&WebhookRow { state: webhook_state() })),
        ("version key", keys::VERSION.to_vec()),
        ("version", encode(&VersionRow { version: 300 })),
    ];
    lines.into_iter().chain(later_lines()).map(|(name, bytes)| format!("{name}: {}\n", hex::encode(bytes))).collect()
}

/// The rows of features and format versions that were added after the first ones, in the order of the golden file.
fn later_lines() -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    let features = attachment_lines().into_iter().chain(report_lines()).chain(archive_lines()).chain(email_lines());
    let versions = features.chain(outreach_lines()).chain(version_2_lines()).chain(version_3_lines());
    versions
        .chain(bot_lines())
        .chain(super::reports_sla::golden_lines())
        .chain(super::tickets::golden_lines())
        .chain(super::channels::golden_lines())
        .chain(super::experiments::golden_lines())
        .chain([("encrypted session", proto::codec::encode(&EncryptedSessionRow { session: session_row() }))])
        .chain(super::expiry::golden_lines())
        .chain(super::identity::golden_lines())
        .chain(super::inherited::golden_lines())
        .chain(super::claims::golden_lines())
        .chain(super::directory::golden_lines())
        .chain([super::channels::thread_line()])
        .chain(super::reports_tenure::golden_lines())
        .chain(super::reports_drilldown::golden_lines())
        .chain(super::past_conversations::golden_lines())
        .chain(super::ownership::golden_lines())
        .chain(super::customers::golden_lines())
        .chain(super::golden_side::former_email_key_lines())
        .chain([super::ownership::open_thread_line()])
        .chain(super::outbox::golden_lines())
}

#[test]
fn rows_are_stored_as_the_golden_bytes() {
    let found = golden_text();
    assert!(found == include_str!("../../golden/rows.txt"), "the rows of this build:\n{found}");
}

#[test]
fn the_state_hash_of_a_known_history_stays_the_same() {
    let mut world = World::single_shard();
    let agent = Party::Agent(AgentId(4));
    for command in [open(1), open(2), login(4), presence(4, true), say(1, Party::Visitor, 1, "hello")] {
        world.apply(command);
    }
    world.deliver_all();
    let cursor = Command::Cursor { session: session(1), party: Party::Visitor, received: 2, read: 1 };
    let unassigned = send_with_cid(2, Party::Visitor, "c", "wait for me");
    for command in
        [say(1, agent, 1, "good day"), cursor, say(1, agent, 1, "again"), say(1, agent, 3, "gap"), unassigned]
    {
        world.apply(command);
    }
    let act = Act::Note { text: "calls back".into(), mentions: vec![AgentId(4)] };
    let (device, cid) = ("d".into(), "note".into());
    let site = Some(SITE);
    world.apply(Command::Act { session: session(1), site, from: agent, device, n: 0, cid, act });
    world.apply(presence(4, false));
    world.deliver_all();
    world.apply(say(2, Party::System, 1, "bot"));
    assert!(matches!(world.reply(close(1, Party::Visitor)), Reply::Closed { seq: Some(5) }));
    world.deliver_all();
    assert_eq!(world.shard.state_hash(), 0x4f0d_d607_aa57_d016, "{:#x}", world.shard.state_hash());
}

fn round_trips<T: Frozen + PartialEq + Debug>(row: &T) {
    let bytes = encode(row);
    assert_eq!(decode::<T>(&bytes).as_ref(), Ok(row));
    // Truncated or oversized input must fail to decode, and never decode to another value.
    assert!(decode::<T>(&bytes[..bytes.len() - 1]).is_err());
    assert!(decode::<T>(&[bytes, vec![0]].concat()).is_err());
}

fn cursors() -> impl Strategy<Value = CursorRow> {
    any::<(u64, u64)>().prop_map(|(received, read)| CursorRow { received, read })
}

fn sent_rows() -> impl Strategy<Value = Vec<SentRow>> {
    vec(any::<(u64, u64)>().prop_map(|(seq, ts_ms)| SentRow { seq, ts_ms }), 0..33)
}

fn agents() -> impl Strategy<Value = Option<AgentId>> {
    prop::option::of(any::<u64>().prop_map(AgentId))
}

fn parties() -> impl Strategy<Value = Party> {
    prop_oneof![Just(Party::Visitor), any::<u64>().prop_map(|id| Party::Agent(AgentId(id))), Just(Party::System)]
}

fn bodies() -> impl Strategy<Value = EventBody> {
    let message = (parties(), ".{0,9}", any::<u64>(), ".{0,9}", ".{0,99}");
    prop_oneof![
        message.prop_map(|(from, device, n, cid, text)| EventBody::Message {
            from,
            device: device.into(),
            n,
            cid: cid.into(),
            text: text.into(),
            reply_to: n.checked_sub(9),
            attachments: vec![attachment(); n as usize % 3]
        }),
        any::<(u64, u64)>()
            .prop_map(|(agent, conversation)| EventBody::Assigned { agent: AgentId(agent), conversation }),
        (parties(), any::<u64>(), ".{0,9}").prop_map(|(by, conversation, reason)| EventBody::Closed {
            by,
            conversation,
            reason
        }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn session_rows_round_trip(
        (site, visitor, head, conversations, devices) in any::<(u32, u128, u64, u64, u32)>(),
        tokens in vec(any::<[u8; 32]>(), 0..17),
        open in prop::option::of((any::<(u64, u64)>(), agents())),
        (last_agent, visitor_cursor, agent_cursor) in (agents(), cursors(), cursors()),
    ) {
        let open = open.map(|((number, first_seq), agent)| OpenRow { number, first_seq, agent, is_requeued: number % 2 == 0, part: number,
            snoozed: (number % 3 == 0).then_some(SnoozeRow { agent: AgentId(number), until_ms: first_seq }), team: (number % 2 == 0).then_some(TeamId(3)) });
        round_trips(&SessionRow {
            site: SiteId(site), visitor: VisitorId(visitor), tokens, head, block_first: head / 2, conversations, open,
            last_agent, closed_ms: head / 3, visitor_cursor, agent_cursor, devices, about: About::default(), labels: vec!["l".into(); devices as usize % 3], last_part: head,
            attributes: vec![AttributeRow { whose: Whose::Conversation, name: "n".into(), value: "v".into() }; devices as usize % 2],
            rating: (head % 2 == 0).then_some(RatingRow { conversation: head, score: 5 }), blocked_ms: Some(head), erased: head, proofs: Vec::new(),
            merged: vec![SessionId(visitor); devices as usize % 3], merged_into: (head % 2 == 0).then_some(SessionId(visitor)),
        });
    }

    #[test]
    fn block_rows_round_trip(events in vec((any::<(u64, u64)>(), bodies()), 0..65)) {
        let event = |((seq, ts_ms), body)| Arc::new(Event { seq, ts_ms, body });
        let row = BlockRow { events: events.into_iter().map(event).collect() };
        round_trips(&row);
        assert_eq!(encode_block(&row.events.iter().collect::<Vec<_>>()), encode(&row));
    }

    #[test]
    fn device_rows_round_trip(last_n: u64, cids: u64, page in sent_rows()) {
        page.iter().for_each(round_trips);
        round_trips(&PageRow { sent: page.clone() });
        round_trips(&DeviceRow { last_n, cids, page });
    }

    #[test]
    fn agent_rows_round_trip(
        (site, online, version) in any::<(u32, bool, u64)>(), name in ".{0,40}",
        tokens in vec(any::<[u8; 32]>(), 0..17), open in vec(any::<(u128, u64)>(), 0..40),
    ) {
        let offers = open.iter().map(|(session, number)| (SessionId(*session), *number, version)).collect();
        let open = open.into_iter().map(|(session, conversation)| (SessionId(session), conversation)).collect();
        let state = if online { SeatState::Away } else { SeatState::Online };
        round_trips(&AgentRow { site: SiteId(site), name, tokens, online, state, version, mentions: Vec::new(), open, offers });
    }

    #[test]
    fn desk_rows_round_trip(
        seats in vec(any::<(u64, bool, u32, u64)>(), 0..40),
        (turn, next_ticket, front, queued, scan_pending) in any::<(u64, u64, u64, u64, bool)>(),
        (session, conversation, place, assigned) in any::<(u128, u64, u32, bool)>(),
        skills in vec(".{0,9}", 0..4),
    ) {
        let need = RequirementsRow { team: TeamId(place), priority: 3, channel: Channel(1), skills };
        let seat = |(agent, busy, open, last_turn)| {
            let state = if busy { SeatState::Busy } else { SeatState::Online };
            SeatRow { state, open, last_turn, offers: vec![SessionId(agent)], ..seat_row() }
        };
        seats.into_iter().map(|(agent, busy, open, turn): (u64, bool, u32, u64)| seat((agent.into(), busy, open, turn)))
            .for_each(|row| round_trips(&row));
        round_trips(&LaneRow { need: need.clone(), front, queued, buckets: vec![(front, 7), (queued, 1)] });
        round_trips(&team_row());
        round_trips(&DeskRow { turn, next_ticket, scan_pending, ..desk_row() });
        round_trips(&QueuedRow { session: SessionId(session), conversation, since_ms: queued, part: turn });
        let agent = AgentId(u64::from(place));
        let place = if assigned { RequestStateRow::Assigned { agent, offer: turn, turn: front } } else { RequestStateRow::Queued { lane: place } };
        round_trips(&RequestRow { conversation, need, ticket: front, since_ms: queued, part: turn, place });
        round_trips(&TimerRow::OfferExpired { offer: turn });
        round_trips(&BotRow { asked_seq: turn, due_ms: front, missed: vec![front; queued as usize % 3], ..bot_row() });
        round_trips(&ItemRow { item: Item { name: "n".repeat(turn as usize % 9), text: "t".into() } });
        round_trips(&ResourceUsageRow { items: turn, bytes: front });
        round_trips(&AuditChainRow { ts_ms: turn, seen: vec![AuditDedupRow { act: front.into(), is_end: scan_pending, seq: turn }; queued as usize % 9], ..chain_row() });
        round_trips(&audit_row());
        round_trips(&archived_row());
        round_trips(&ObjectRow { name: "n".repeat(turn as usize % 9), since_ms: front, is_dropped: scan_pending });
        round_trips(&AttachmentRow { created_at_ms: turn, seq: None, sent_ms: front, ..attachment_row() });
        round_trips(&StoredFileRow { bytes: front });
        round_trips(&ChunkRow { bytes: vec![7; turn as usize % 300] });
        round_trips(&DailyUsageRow { day: turn, files: front, bytes: queued });
        round_trips(&UsageRow { files: front, bytes: queued, moved: turn });
        round_trips(&RollupRow { labels: turn, ..rollup_row() });
        round_trips(&QuarterHoursRow { later: vec![(3, rollup_row().metrics); turn as usize % 3], ..quarters_row() });
        round_trips(&AgentTimeRow { since_ms: turn, held: front, ..agent_time_row() });
        round_trips(&StatsRow { unanswered_since_ms: turn, waiting_since_ms: front, team: None, ..stats_row() });
        round_trips(&EmailRow { email: Email { number: turn, due_ms: front, ..email() } });
        round_trips(&EmailPreferencesRow { asked: vec![(turn, front.into()); queued as usize % 9], ..email_preferences() });
        round_trips(&EmailProgressRow { version: turn, after: front, numbers: queued, missed: turn });
        round_trips(&WebhookRow { state: WebhookState { version: turn, after: front, ..webhook_state() } });
    }

    #[test]
    fn header_rows_round_trip(
        (clock_ms, state_hash) in any::<(u64, u64)>(), lanes in vec(any::<(u32, u64, u64)>(), 0..9),
        inbox in vec(any::<(u32, u64)>(), 0..9),
    ) {
        let outbox = lanes.into_iter().map(|(to, acked, head)| MailsRow { to: ShardId(to), acked, head }).collect();
        let inbox = inbox.into_iter().map(|(from, seen)| (ShardId(from), seen)).collect();
        round_trips(&HeaderRow { clock_ms, state_hash, outbox, inbox, feed: clock_ms / 2 });
        let entry = |session: u128| FeedEntryRow { site: SiteId(7), session: SessionId(session), seq: clock_ms };
        round_trips(&FeedBlockRow { entries: (0..clock_ms % 300).map(|session| entry(session.into())).collect() });
    }
}
