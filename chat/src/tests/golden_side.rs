//! Sample values of the rows in `side_rows`, for the tests in `golden`.

use super::golden::{AGENT, AGENT_PARTY, SESSION};
use crate::reports::rollup::RollupKey;
use crate::state::keys;
use crate::state::rows::*;
use proto::codec::encode;
use proto::ids::{AttachmentId, BotId, SiteId, TeamId};
use proto::log::command::{Party, SecretBytes};
use proto::model::agent::Login;
use proto::model::archive::{ArchivedObject, ArchivedRange, FileObject};
use proto::model::attachment::{Attachment, UrlSecret, Variant};
use proto::model::audit::{AuditAction, AuditEntry, AuditLine, AuditPhase, ChainPosition};
use proto::model::bot::BotParameters;
use proto::model::desk::{Channel, SeatState};
use proto::model::email::{Email, EmailKind, EmailStage};
use proto::model::resources::ItemKind;
use proto::model::webhook::{DeadLetter, SessionBacklog, WebhookState};
use proto::peer::report::{Metrics, ReportKind};
use proto::peer::search::Standing;

pub(super) fn rollup_row() -> RollupRow {
    let mut metrics = Metrics { opened: 3, scores: [0, 0, -1, 0, 300], online_ms: 3_600_000, ..Metrics::default() };
    (metrics.concurrent_max, metrics.from_system) = (4, 2);
    [250, 90_000, 90_001].into_iter().for_each(|ms| metrics.wait.add_coarse(ms));
    RollupRow { metrics, label: "refund".into(), labels: 2 }
}

pub(super) fn agent_time_row() -> AgentTimeRow {
    let (since_ms, due_ms) = (1_763_700_000_000, 1_764_304_800_000);
    AgentTimeRow { site: SiteId(7), since_ms, due_ms, state: SeatState::Busy, held: 3 }
}

pub(super) fn stats_row() -> StatsRow {
    let (team, agent) = (Some(TeamId(2)), Some(AGENT));
    StatsRow {
        opened_ms: 1_763_700_000_000,
        first_ms: 1_763_700_000_000,
        unanswered_since_ms: 1_763_700_000_001,
        waiting_since_ms: 1_763_700_000_002,
        team,
        agent,
        first_response_ms: Some(9_000),
        waits: DurationsRow { count: 1, sum_ms: 9_000, max_ms: 9_000 },
        responses: DurationsRow { count: 2, sum_ms: 300, max_ms: 251 },
        from_visitors: 3,
        from_agents: 2,
        rated: Some(RatedRow { score: 4, team, agent }),
    }
}

pub(super) fn chain_row() -> AuditChainRow {
    let (head, cut) = (ChainPosition { seq: 300, hash: [8; 32] }, ChainPosition { seq: 9, hash: [9; 32] });
    AuditChainRow {
        head,
        cut,
        ts_ms: 1_763_700_000_000,
        seen: vec![AuditDedupRow { act: 1 << 100, is_end: true, seq: 300 }],
    }
}

pub(super) fn archived_row() -> ArchivedRow {
    let object = ArchivedObject { name: "c/1/s/1-2-h".into(), sha256: [8; 32], bytes: 300, plain_bytes: 70_000 };
    let files = vec![(2, AttachmentId(300))];
    let range = ArchivedRange { first: 1, last: 2, object: Some(object), marks: vec![3_527_400_000_001, 2_000], files };
    let erased = ArchivedRange { first: 3, last: 3, object: None, marks: vec![7], files: Vec::new() };
    ArchivedRow { ranges: vec![range, erased] }
}

pub(super) fn audit_row() -> AuditRow {
    let act = AuditAction {
        act: 1 << 100,
        phase: AuditPhase::Done { begun: 299, status: 204 },
        who: "key:crm".into(),
        role: "key".into(),
        address: "192.0.2.7".into(),
        node: "n3".into(),
        method: "DELETE".into(),
        route: "/v1/teams/{team}".into(),
        target: "/v1/teams/t2".into(),
        body: Some([7; 32]),
    };
    AuditRow { line: AuditLine { entry: AuditEntry { seq: 300, ts_ms: 1_763_700_000_000, act }, hash: [8; 32] } }
}

pub(super) fn attachment() -> Attachment {
    Attachment {
        id: AttachmentId(300),
        name: "grüße.png".into(),
        media: "image/png".into(),
        bytes: 65_536,
        width: 251,
        height: 1,
        thumbnail: 250,
        secret: UrlSecret([7; 16]),
    }
}

pub(super) fn attachment_row() -> AttachmentRow {
    let pieces = vec![PieceRow { variant: Variant::Thumbnail, number: 0, bytes: 250, hash: u64::MAX }];
    let done = Some(CompletedUploadRow { attachment: attachment(), source: [1; 32], sha256: [2; 32] });
    let (site, by, created_at_ms) = (SiteId(7), AGENT_PARTY, 1_763_700_000_000);
    let objects = vec![FileObject { name: "c/1/s/f-1-h".into(), bytes: 300, parts: vec![[8; 32]] }];
    AttachmentRow { site, by, created_at_ms, pieces, done, seq: Some(300), sent_ms: 1_763_700_000_000, objects }
}

pub(super) fn outreach_row() -> OutreachRow {
    let (trigger, ms) = ("hello".to_owned(), 1_763_700_000_000);
    OutreachRow {
        prompts: vec![PromptRow { trigger: trigger.clone(), ms, visit: 3 }],
        last_prompt: Some(LastPromptRow { trigger, ms, seq: 251, team: Some(TeamId(2)) }),
        invite: Some(InviteRow { agent: AGENT, seq: 300, until_ms: ms }),
        invited_ms: vec![ms],
        declined_ms: ms,
    }
}

/// The rows of the archive.
pub(super) fn archive_lines() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        ("archived key", keys::archived(SESSION)),
        ("archived", encode(&archived_row())),
        ("object key", keys::object((SESSION, 300))),
        ("object", encode(&ObjectRow { name: "c/1/s/1-2-h".into(), since_ms: 300, is_dropped: true })),
    ]
}

/// A sample email with a distinct value in each numeric field.
pub(super) fn email() -> Email {
    let (kind, stage) = (EmailKind::Form, EmailStage::Dead);
    let (to, reason) = ("a@b.example".to_owned(), "550".to_owned());
    let (number, first, upto, due_ms, since_ms, tries) = (300, 250, 251, 252, 253, 2);
    Email { site: SiteId(7), session: SESSION, kind, number, first, upto, to, due_ms, since_ms, tries, reason, stage }
}

pub(super) fn email_preferences() -> EmailPreferencesRow {
    EmailPreferencesRow { unsubscribed: true, secret: SecretBytes(vec![7; 3]), asked: vec![(300, 9)] }
}

pub(super) fn email_lines() -> Vec<(&'static str, Vec<u8>)> {
    let progress = EmailProgressRow { version: 300, after: 70_000, numbers: 251, missed: 9 };
    vec![
        ("email key", keys::email((SESSION, EmailKind::Form, 300))),
        ("email", encode(&EmailRow { email: email() })),
        ("email stand key", keys::email_preferences(SESSION)),
        ("email stand", encode(&email_preferences())),
        (
            "email key row",
            encode(&EmailKeyRowV4 { preferences: email_preferences(), key: Some(SecretBytes(vec![8; 2])) }),
        ),
        ("legacy email key", keys::EMAIL_LEGACY.to_vec()),
        ("legacy email", encode(&LegacyEmailRow { until_ms: 300 })),
        ("email course key", keys::EMAIL_PROGRESS.to_vec()),
        ("email course", encode(&progress)),
    ]
}

pub(super) fn former_email_key_lines() -> Vec<(&'static str, Vec<u8>)> {
    let row = EmailKeyRow { preferences: email_preferences(), key: None, former_keys: vec![SecretBytes(vec![8; 2])] };
    vec![("former email key row", encode(&row))]
}

pub(super) fn attachment_lines() -> Vec<(&'static str, Vec<u8>)> {
    let key = (SESSION, AttachmentId(300));
    vec![
        ("due unsent", encode(&TimerRow::UploadExpired { session: SESSION })),
        ("attachment key", keys::attachment(key)),
        ("attachment", encode(&attachment_row())),
        ("attachment chunk key", keys::attachment_chunk((key.0, key.1, Variant::Thumbnail, 258))),
        ("attachment chunk", encode(&ChunkRow { bytes: vec![0, 255] })),
        ("attachment day key", keys::attachment_day(SESSION)),
        ("attachment day", encode(&DailyUsageRow { day: 20_413, files: 9, bytes: 300 })),
        ("attachment usage key", keys::attachment_usage(SiteId(7))),
        ("attachment usage", encode(&UsageRow { files: 9, bytes: 300, moved: 4 })),
        ("here key", keys::local_file((SiteId(7), 300, SESSION, AttachmentId(300)))),
        ("here", encode(&StoredFileRow { bytes: 300 })),
    ]
}

/// The rows of reports.
pub(super) fn report_lines() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        ("due sweep", encode(&TimerRow::Sweep)),
        ("due stint", encode(&TimerRow::AgentTime)),
        ("rollup key", keys::rollup(RollupKey { site: SiteId(7), kind: ReportKind::Agent, hour: 489_916, id: 300 })),
        ("rollup", encode(&rollup_row())),
        ("stint key", keys::agent_time(AGENT)),
        ("stint", encode(&agent_time_row())),
        ("talk key", keys::stats(SESSION)),
        ("talk", encode(&stats_row())),
    ]
}

pub(super) fn webhook_state() -> WebhookState {
    let reason = String::from("status 500");
    let lag = SessionBacklog { session: SESSION, next: 250, upto: 300, tries: 3, since_ms: 9, reason: reason.clone() };
    let letter = DeadLetter { number: 9, session: SESSION, seq: 248, at_ms: 10, reason, again: true };
    let (version, after, letters, dropped, missed) = (8, 70_000, 9, 2, 250);
    WebhookState { version, after, lags: vec![lag], dead: vec![letter], letters, dropped, missed }
}

pub(super) fn outreach_lines() -> [(&'static str, Vec<u8>); 2] {
    [("reach key", keys::outreach(SESSION)), ("reach", encode(&outreach_row()))]
}

pub(super) fn quarters_row() -> QuarterHoursRow {
    QuarterHoursRow { row: rollup_row(), later: vec![(2, Metrics { opened: 1, ..Metrics::default() })] }
}

pub(super) fn bot_row() -> BotRow {
    let (bot, team) = (BotId(300), Some(TeamId(2)));
    BotRow {
        terms: BotParameters { bot, name: "Ada".into(), answer_ms: 30_000, idle_ms: 900_000, team },
        is_active: true,
        team: Some(TeamId(3)),
        asked_seq: 251,
        answered_seq: 250,
        due_ms: 1_763_700_000_000,
        has_answered: false,
        missed: vec![9],
        entries: vec!["Returns".into()],
    }
}

/// The rows and keys of bots, which were introduced with version 4.
pub(super) fn bot_lines() -> Vec<(&'static str, Vec<u8>)> {
    let rollup = |kind| keys::rollup(RollupKey { site: SiteId(7), kind, hour: 489_916, id: 300 });
    let usage = |kind| keys::resource_usage(SiteId(7), kind);
    vec![
        ("bot key", keys::bot(SESSION)),
        ("bot", encode(&bot_row())),
        ("due bot", encode(&TimerRow::Bot { bot: BotId(300), has_question: true })),
        ("due bot restored", encode(&TimerRow::BotRestored)),
        ("bot device key", keys::device(SESSION, Party::Bot(BotId(300)), "d")),
        ("bot rollup key", rollup(ReportKind::Bot)),
        ("entry rollup key", rollup(ReportKind::Entry)),
        ("knowledge usage key", usage(ItemKind::Knowledge)),
        ("token count usage key", usage(ItemKind::TokenCount)),
    ]
}

/// The rows that were introduced with version 3.
pub(super) fn version_3_lines() -> Vec<(&'static str, Vec<u8>)> {
    vec![("quarters", encode(&quarters_row()))]
}

/// The rows that were introduced with version 2.
pub(super) fn version_2_lines() -> Vec<(&'static str, Vec<u8>)> {
    let (created_at_ms, seen_ms) = (1_763_700_000_000, 1_763_700_000_300);
    let login = Login { token: [7; 32], created_at_ms, seen_ms, device: "Firefox".into() };
    let access = AgentAccessRow { is_access_revoked: true, is_unreachable: false, logins: vec![login] };
    let inbox = InboxRow {
        last_ms: 1_763_700_000_300,
        waiting_since_ms: 251,
        standing: Standing::Open,
        agent: Some(AGENT),
        team: Some(TeamId(2)),
        labels: vec!["refund".into()],
        channel: Channel(1),
        score: 4,
        search_text: "lin\nlin@example.com".into(),
    };
    vec![
        ("agent access key", keys::agent_access(AGENT)),
        ("agent access", encode(&access)),
        ("inbox open key", keys::inbox_open(SiteId(7), SESSION)),
        ("inbox closed key", keys::inbox_dated(SiteId(7), keys::Dated::Closed, 1_763_700_000_000, SESSION)),
        ("inbox", encode(&inbox)),
    ]
}
