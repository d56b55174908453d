//! Tests where the cursors of a mailbox start, and how they move.

use super::*;

#[test]
fn cursor_of_version_5_is_that_of_the_inbox() {
    let stored = r#"{"inbox":"imap user 7","uid":9,"since_s":5,"retries":[8],"retry_at_ms":6,"backlog":[1,2]}"#;
    let state: State = serde_json::from_str(stored).unwrap();
    assert_eq!((state.main.uid, state.main.backlog), (9, Some((1, 2))));
    assert_eq!(serde_json::to_string(&state).unwrap(), stored);
}

#[test]
fn every_deferred_email_of_a_flood_is_retried() {
    let (mut cursor, mut retried) = (Cursor::default(), Vec::new());
    for uid in 1..=250 {
        cursor.defer(uid);
    }
    for _ in 0..3 {
        cursor.refill();
        assert!(cursor.retries.len() <= RETRIES_MAX);
        retried.extend(std::mem::take(&mut cursor.retries));
    }
    assert_eq!((retried, cursor.backlog), ((1..=250).collect::<Vec<u32>>(), None));
}

const FRIDAY_MS: u64 = 100 * RECENT_MS;
const MONDAY_MS: u64 = 103 * RECENT_MS;

fn mailbox(folders: &str) -> Account {
    let mut settings = channels::Settings::new(&Mailbox, FRIDAY_MS);
    settings.fields.insert("folders".into(), folders.into());
    let site = proto::ids::SiteId(1);
    Account { site, name: "support".into(), platform: &Mailbox, settings, secrets: BTreeMap::new() }
}

fn in_use() -> State {
    State { main: Cursor { inbox: "imap user 7".into(), since_s: 5, ..Cursor::default() }, ..State::default() }
}

fn listed(emails: impl IntoIterator<Item = (u32, i64)>) -> Listed {
    emails.into_iter().map(|(uid, received_s)| (uid, MessageInfo { bytes: 1, received_s })).collect()
}

#[test]
fn first_poll_reads_every_folder_from_the_creation() {
    let mut state = State::default();
    for kind in [Kind::Junk, Kind::Sent, Kind::Inbox] {
        assert_eq!(state.start_s(kind, FRIDAY_MS, MONDAY_MS), seconds(FRIDAY_MS));
    }
    assert_eq!(state.late_before_s, Some(seconds(MONDAY_MS - RECENT_MS)));
}

#[test]
fn mailbox_in_use_keeps_its_position_and_reads_a_day_of_a_new_folder() {
    let mut state = in_use();
    assert_eq!(state.start_s(Kind::Inbox, FRIDAY_MS, MONDAY_MS), 5);
    assert_eq!(state.start_s(Kind::Sent, FRIDAY_MS, MONDAY_MS), seconds(MONDAY_MS - RECENT_MS));
    assert_eq!(state.late_before_s, None);
}

#[test]
fn mailbox_without_folders_reads_junk_from_its_first_look() {
    let mut state = in_use();
    // The server creates the folder later.
    for now_ms in [MONDAY_MS, MONDAY_MS + 60_000] {
        state.follow_setting(&mailbox(""), now_ms);
    }
    assert_eq!(state.start_s(Kind::Junk, FRIDAY_MS, MONDAY_MS + 60_000), seconds(MONDAY_MS));
    assert_eq!((&state.sent, state.found), (&None, None));
    state.follow_setting(&mailbox("off"), MONDAY_MS);
    assert_eq!(state, in_use());
}

#[test]
fn first_poll_skips_no_new_email_in_a_long_or_reordered_folder() {
    let start = |newest: &Listed, new: &Listed| {
        let cursor = Cursor::at_start(String::new(), 10, newest, new);
        (cursor.uid, Vec::from_iter(cursor.retries))
    };
    let since = |first: u32| listed((first..=3_000).map(|uid| (uid, 10)));
    assert_eq!(start(&since(2_001), &since(500)), (499, vec![]));
    assert_eq!(start(&listed([(1, 5), (2, 11), (3, 5), (4, 12)]), &listed([(2, 11), (4, 12)])), (3, vec![2]));
    assert_eq!(start(&listed([(1, 5)]), &Listed::new()), (1, vec![]));
}
