//! Samples and strategies for the types of bots, which came with version 4.
//! Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::{NOW_MS, SESSION, SITE};
use super::{desk, report, resources, search};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use proto::ids::{AttachmentId, BotId, TeamId};
use proto::log::command::{Command, Event, EventBody, Mail, MetaCommand, Party, SecretBytes};
use proto::model::action::Act;
use proto::model::bot::*;
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::desk::{Condition, Predicate};
use proto::model::resources::{Item, ItemKind};
use proto::peer::report::ReportKind;
use proto::peer::search::Standing;
use proto::peer::{Push, ShardCall, ShardReply};

pub const BOT: BotId = BotId(70_000);

fn record_sample() -> BotRecord {
    BotRecord {
        question_seq: 251,
        step: Some(Step::Knowledge),
        steps: vec![Step::HandoffIntent, Step::Knowledge],
        entries: vec!["Returns".into()],
        confidence: Some(Confidence(820)),
        handoff: Some(HandoffReason::Entry),
    }
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let terms =
        BotParameters { bot: BOT, name: "Ada".into(), answer_ms: 30_000, idle_ms: 900_000, team: Some(TeamId(2)) };
    let when = vec![Condition { fact: "page".into(), test: Predicate::Contains("/shop".into()) }];
    let opening = Command::SendOpening {
        session: SESSION,
        device: "d1".into(),
        n: 9,
        cid: "c-1".into(),
        text: "grüß dich".into(),
        reply_to: Some(250),
        attachments: vec![AttachmentId(300)],
        bots: [BotCandidate { when, cooldown_ms: 86_400_000, terms }].into(),
    };
    let answer = Box::new(BotAnswer {
        text: "**ja**".into(),
        choices: vec!["nein".into()],
        acts: vec![Act::Label { label: "refund".into(), on: true }],
        record: record_sample(),
        team: Some(TeamId(3)),
        close: Some("solved".into()),
        is_clarification: true,
    });
    let items = vec![("Returns".into(), Some("{}".into())), ("Hours".into(), None)];
    vec![
        ("send opening", opening),
        ("bot answer", Command::BotAnswer { session: SESSION, bot: BOT, answer }),
        ("handoff", Command::Handoff { session: SESSION, seen: 251, reason: HandoffReason::Timeout }),
        ("put resources", Command::PutResources { site: SITE, kind: ItemKind::Knowledge, items }),
        ("count tokens", Command::CountTokens { site: SITE, connector: "main".into(), tokens: 300 }),
    ]
}

/// Version 5: the command, and an event that has every kind of choice.
pub fn turn_samples() -> ((&'static str, Command), (&'static str, EventBody)) {
    use proto::model::dialog::ChoiceTarget::{Cancel, Confirm, Entry, Helped, NotHelped, Person, Value};
    use proto::model::dialog::{BotTurn, DialogRecord, DialogStep};
    let step = DialogStep::Ask { attribute: "size".into(), failures: 1 };
    let command_dialog = Box::new(DialogRecord { step, choices: Vec::new(), missed_seq: None });
    let command = Command::BotTurn { session: SESSION, bot: BOT, answer: Box::default(), dialog: command_dialog };
    let choices = vec![Entry("Returns".into()), Person, Helped, NotHelped, Cancel, Value, Confirm];
    let step = DialogStep::Action { name: "status".into(), status: Some(404) };
    let dialog = DialogRecord { step, choices, missed_seq: Some(251) };
    let turn = BotTurn { bot: BOT, name: "Ada".into(), record: record_sample(), dialog };
    (("bot turn", command), ("bot turn", EventBody::BotTurn(Box::new(turn))))
}

pub fn mail_sample() -> (&'static str, Mail) {
    ("review", Mail::Review { site: SITE, session: SESSION, question_seq: 250, closed_seq: 251 })
}

pub fn body_sample() -> (&'static str, EventBody) {
    ("bot record", EventBody::BotRecord { bot: BOT, name: "Ada".into(), record: Box::new(record_sample()) })
}

pub fn meta_samples() -> Vec<(&'static str, MetaCommand)> {
    let key = |kind| ConnectorKey { site: SITE, kind, name: "main".into() };
    let secret = Some(SecretBytes(vec![7; 3]));
    vec![
        ("put connector", MetaCommand::PutConnector { key: key(ConnectorKind::Llm), settings: "{}".into(), secret }),
        ("remove connector", MetaCommand::RemoveConnector { key: key(ConnectorKind::Bot) }),
    ]
}

pub fn push_sample() -> (&'static str, Push) {
    ("bot typing", Push::BotTyping { session: SESSION, bot: BOT, name: "Ada".into(), offset: 300, text: "grü".into() })
}

/// These calls also pin the variant numbers of the resource kinds, report kinds and state that bots added.
pub fn call_samples() -> Vec<(&'static str, ShardCall)> {
    let page = |kind| ShardCall::ResourcePage { site: SITE, kind, from: 1 << 100 };
    vec![
        ("bot desk", ShardCall::BotDesk { site: SITE }),
        ("page of knowledge", page(ItemKind::Knowledge)),
        ("page of revisions", page(ItemKind::Revision)),
        ("page of bot models", page(ItemKind::BotModel)),
        ("page of reviews", page(ItemKind::Review)),
        ("page of token counts", page(ItemKind::TokenCount)),
        ("report on bots", report::call_for(ReportKind::Bot)),
        ("report on entries", report::call_for(ReportKind::Entry)),
        ("search with bots", search::call_for(Standing::Bot)),
    ]
}

/// These replies also pin the variant numbers of `Party::Bot`, and of every step and handoff reason.
pub fn reply_samples() -> Vec<(&'static str, ShardReply)> {
    let items = vec![Item { name: "Returns".into(), text: "{}".into() }];
    let desk = BotDesk { revision: NOW_MS, is_closed: true, sticky_ms: 250, tokens: vec![("main".into(), 300)] };
    let history = |body| ShardReply::History { events: vec![Event { seq: 1, ts_ms: 2, body }], head: 3 };
    let with_record = |record| history(EventBody::BotRecord { bot: BOT, name: "".into(), record: Box::new(record) });
    let mut replies = vec![
        ("resource page", ShardReply::ResourcePage(ResourcePage { items, next: Some(1 << 100) })),
        ("bot desk", ShardReply::BotDesk(desk)),
        ("queued by a bot", history(EventBody::Queued { by: Party::Bot(BOT), conversation: 2 })),
    ];
    // A later variant needs a sample at the end of the golden file, so the counts are fixed here.
    for &step in &Step::ALL[..8] {
        replies.push((step.name(), with_record(BotRecord { step: Some(step), ..BotRecord::default() })));
    }
    for &reason in &HandoffReason::ALL[..8] {
        replies.push((reason.name(), with_record(BotRecord { handoff: Some(reason), ..BotRecord::default() })));
    }
    replies
}

/// The handoff reason that came with version 7.
pub fn needs_agent_sample() -> (&'static str, ShardReply) {
    let record = Box::new(BotRecord { handoff: Some(HandoffReason::NeedsAgent), ..BotRecord::default() });
    let body = EventBody::BotRecord { bot: BOT, name: "".into(), record };
    ("needs_agent", ShardReply::History { events: vec![Event { seq: 1, ts_ms: 2, body }], head: 3 })
}

pub fn bot() -> impl Strategy<Value = BotId> {
    any::<u64>().prop_map(BotId)
}

fn team() -> impl Strategy<Value = Option<TeamId>> {
    option::of(any::<u32>().prop_map(TeamId))
}

fn candidate() -> impl Strategy<Value = BotCandidate> {
    (desk::conditions(), any::<(u64, u32, u32)>(), bot(), word(), team()).prop_map(
        |(when, (cooldown_ms, answer_ms, idle_ms), bot, name, team)| BotCandidate {
            when,
            cooldown_ms,
            terms: BotParameters { bot, name, answer_ms, idle_ms, team },
        },
    )
}

fn record() -> impl Strategy<Value = BotRecord> {
    let steps = (option::of(select(Step::ALL)), vec(select(Step::ALL), 0..4));
    (any::<(u64, Option<u16>)>(), steps, vec(word(), 0..4), option::of(select(HandoffReason::ALL))).prop_map(
        |((question_seq, confidence), (step, steps), entries, handoff)| {
            let confidence = confidence.map(Confidence);
            BotRecord { question_seq, step, steps, entries, confidence, handoff }
        },
    )
}

fn answer() -> impl Strategy<Value = BotAnswer> {
    let content = (text(), vec(word(), 0..4), vec(desk::act(), 0..3));
    (content, record(), team(), option::of(word()), any::<bool>()).prop_map(
        |((text, choices, acts), record, team, close, is_clarification)| BotAnswer {
            text,
            choices,
            acts,
            record,
            team,
            close,
            is_clarification,
        },
    )
}

fn opening() -> impl Strategy<Value = Command> {
    let sent = (session(), word(), any::<(u64, Option<u64>)>(), word(), text(), super::attachments::ids());
    (sent, vec(candidate(), 0..3)).prop_map(|((session, device, (n, reply_to), cid, text, attachments), bots)| {
        let (device, cid, text, bots) = (device.into(), cid.into(), text.into(), bots.into());
        Command::SendOpening { session, device, n, cid, text, reply_to, attachments, bots }
    })
}

pub fn command() -> BoxedStrategy<Command> {
    let items = vec((word(), option::of(text())), 0..4);
    prop_oneof![
        opening(),
        (session(), bot(), answer().prop_map(Box::new)).prop_map(|(session, bot, answer)| Command::BotAnswer {
            session,
            bot,
            answer
        }),
        (session(), any::<u64>(), select(HandoffReason::ALL)).prop_map(|(session, seen, reason)| Command::Handoff {
            session,
            seen,
            reason
        }),
        (site(), resources::kind(), items).prop_map(|(site, kind, items)| Command::PutResources { site, kind, items }),
        (site(), word(), any::<u64>()).prop_map(|(site, connector, tokens)| Command::CountTokens {
            site,
            connector,
            tokens
        }),
    ]
    .boxed()
}

pub fn mail() -> impl Strategy<Value = Mail> {
    (site(), session(), any::<(u64, u64)>()).prop_map(|(site, session, (question_seq, closed_seq))| Mail::Review {
        site,
        session,
        question_seq,
        closed_seq,
    })
}

pub fn body() -> impl Strategy<Value = EventBody> {
    (bot(), word(), record()).prop_map(|(bot, name, record)| EventBody::BotRecord {
        bot,
        name: name.into(),
        record: Box::new(record),
    })
}

pub fn meta_command() -> impl Strategy<Value = MetaCommand> {
    let key = || {
        (site(), select(ConnectorKind::ALL.to_vec()), word()).prop_map(|(site, kind, name)| ConnectorKey {
            site,
            kind,
            name,
        })
    };
    prop_oneof![
        (key(), text(), option::of(bytes().prop_map(SecretBytes)))
            .prop_map(|(key, settings, secret)| MetaCommand::PutConnector { key, settings, secret }),
        key().prop_map(|key| MetaCommand::RemoveConnector { key }),
    ]
}

pub fn push() -> impl Strategy<Value = Push> {
    (session(), bot(), word(), any::<u32>(), text()).prop_map(|(session, bot, name, offset, text)| Push::BotTyping {
        session,
        bot,
        name,
        offset,
        text,
    })
}

pub fn shard_call() -> impl Strategy<Value = ShardCall> {
    prop_oneof![
        (site(), resources::kind(), any::<u128>()).prop_map(|(site, kind, from)| ShardCall::ResourcePage {
            site,
            kind,
            from
        }),
        site().prop_map(|site| ShardCall::BotDesk { site }),
    ]
}

pub fn shard_reply() -> impl Strategy<Value = ShardReply> {
    let items = vec((word(), text()).prop_map(|(name, text)| Item { name, text }), 0..4);
    let desk = (any::<(u64, bool, u64)>(), vec((word(), any::<u64>()), 0..4));
    prop_oneof![
        (items, any::<Option<u128>>()).prop_map(|(items, next)| ShardReply::ResourcePage(ResourcePage { items, next })),
        desk.prop_map(|((revision, is_closed, sticky_ms), tokens)| {
            ShardReply::BotDesk(BotDesk { revision, is_closed, sticky_ms, tokens })
        }),
    ]
}
