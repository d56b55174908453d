//! Tests of one index: what searches find, what is removed, and what is left after a crash.

use super::collect::Candidate;
use super::index::{Index, IndexError, Progress, Search, Writer};
use super::query::ParsedQuery;
use super::schema::IndexedMessage;
use proto::ids::{SessionId, SiteId};
use proto::peer::search::{SaidBy, SearchPosition};
use rustix::io::Errno;
use std::path::Path;
use tantivy::TantivyError;
use tantivy::directory::error::OpenReadError;

pub(super) const SITE: SiteId = SiteId(1);
const OTHER: SiteId = SiteId(17);
const OF: &str = "cluster/g1/r1";
const DONE: Progress = Progress::Feed { after: 9, again: 0 };

fn message(site: SiteId, session: u128, seq: u64, text: &str) -> IndexedMessage<'_> {
    let place = SearchPosition { ts_ms: 1_000 * seq, session: SessionId(session << 100), seq };
    IndexedMessage { site, place, text_seq: seq, by: SaidBy::Visitor, text: text.into(), email_body: String::new() }
}

fn search<'a>(wanted: Option<&'a ParsedQuery>, site: SiteId) -> Search<'a> {
    Search { site, wanted, by: None, from_ms: None, to_ms: None, after: None, sessions: None, limit: 100 }
}

/// The seqs of the results, newest first.
pub(super) fn found(index: &Index, site: SiteId, text: &str) -> Vec<u64> {
    let wanted = ParsedQuery::read(text).unwrap();
    index.search(&search(wanted.as_ref(), site)).unwrap().iter().map(|found| found.place.seq).collect()
}

fn commit(index: &Index, writer: &mut Writer, progress: Progress) {
    writer.commit(progress).unwrap();
    index.reload().unwrap();
}

fn index_of(dir: &Path, all: &[IndexedMessage<'_>]) -> (Index, Writer) {
    let (index, progress) = Index::open(dir, OF).unwrap();
    assert_eq!(progress, None);
    let mut writer = index.writer().unwrap();
    all.iter().for_each(|message| writer.put(message, false).unwrap());
    commit(&index, &mut writer, DONE);
    (index, writer)
}

#[test]
fn site_finds_only_its_own_messages() {
    let dir = tempfile::tempdir().unwrap();
    let all = [
        message(SITE, 1, 1, "我想申请退款，订单号是Ａ１２３"),
        message(SITE, 1, 2, "Your refunds were sent on Monday"),
        message(SITE, 2, 3, "退款已经申请了, refund done"),
        message(OTHER, 3, 4, "退款 refund secret"),
    ];
    let (index, _writer) = index_of(dir.path(), &all);
    for (text, seqs) in [
        ("退款", vec![3, 1]),
        ("申请退款", vec![3, 1]),
        ("\"申请退款\"", vec![1]),
        ("refund", vec![3, 2]),
        ("REFUNDED 退", vec![3]),
        ("\"were sent\"", vec![2]),
        ("\"sent were\"", vec![]),
        ("a123", vec![1]),
        ("订单号", vec![1]),
        ("secret", vec![]),
        ("nothing", vec![]),
        ("", vec![3, 2, 1]),
    ] {
        assert_eq!(found(&index, SITE, text), seqs, "{text}");
    }
    assert_eq!(found(&index, OTHER, "退款"), [4]);
    // A text that looks like another site's word finds nothing.
    assert_eq!(found(&index, SiteId(1), "11:secret"), [0; 0]);
    assert_eq!(found(&index, SiteId(2), ""), [0; 0]);
    assert_eq!(index.documents(), 4);
}

#[test]
fn search_ignores_case_accents_and_number_grouping() {
    let dir = tempfile::tempdir().unwrap();
    let all = [
        message(SITE, 1, 1, "Das Café hat zu"),
        message(SITE, 1, 2, "is the CAFE open?"),
        message(SITE, 1, 3, "my number is +49 170 123-4567, order 2024 12"),
        message(SITE, 1, 4, "01701234567 wants order 202412 in ２０２４"),
    ];
    let (index, _writer) = index_of(dir.path(), &all);
    for (text, seqs) in [
        ("cafe", vec![2, 1]),
        ("café", vec![2, 1]),
        ("ＣＡＦＥ", vec![2, 1]),
        ("1701234567", vec![4, 3]),
        ("170 1234567", vec![4, 3]),
        ("0170-123 45 67", vec![4, 3]),
        ("\"123 4567\"", vec![3]),
        ("order 2024-12", vec![4, 3]),
        ("12 2024", vec![3]),
        ("2024", vec![4, 3]),
    ] {
        assert_eq!(found(&index, SITE, text), seqs, "{text}");
    }
}

#[test]
fn identifiers_are_found_however_they_are_typed() {
    let cases = [
        ("order AB-10442 is late", &["AB10442", "ab 10442", "#ＡＢ－１０４４２", "late ab10442"][..]),
        ("order ORD77812", &["ORD-77812", "ord 77812", "77812", "\"ORD-77812\""]),
        ("parcel 1Z999AA10123456784", &["1Z 999 AA1 01 2345 6784"]),
        ("parcel RR 123 456 785 GB", &["RR123456785GB"]),
        ("call +44 20 7946 0148", &["020 7946 0148", "00442079460148", "+44 (0)20 7946 0148"]),
        ("call 0170 7654321", &["+491707654321", "call +49 170 765 43 21"]),
        ("电话13800138000", &["+86 138 0013 8000", "１３８－００１３－８０００"]),
        ("call (202) 555-0147", &["+1 202 555 0147", "2025550147"]),
        ("to FR14 2004 1010 0505 0001 3M02 606", &["FR1420041010050500013M02606"]),
        ("I am O’Brien", &["obrien", "O'Brien"]),
        ("ask Annemarie", &["Anne-Marie"]),
        ("order #000731", &["731", "#0731"]),
        ("see 2024_5581", &["20245581"]),
    ];
    let dir = tempfile::tempdir().unwrap();
    let all: Vec<_> = (1..).zip(cases).map(|(seq, (text, _))| message(SITE, 1, seq, text)).collect();
    let (index, _writer) = index_of(dir.path(), &all);
    for (seq, (text, typed)) in (1_u64..).zip(cases) {
        for typed in typed {
            assert_eq!(found(&index, SITE, typed), [seq], "{typed}");
            assert!(
                ParsedQuery::read(typed).unwrap().unwrap().has_words_in(&crate::words::words_of_text(text)),
                "{typed}"
            );
        }
    }
    for other in ["XY10442", "ORD-7781", "+86 139 0013 8000"] {
        assert_eq!(found(&index, SITE, other), [0; 0], "{other}");
    }
}

#[test]
fn numbers_are_found_by_their_last_digits() {
    let cases = [
        ("电话13800138000", &["8000", "38000", "0013 8000", "００１３８０００", "电话 8000"][..]),
        ("call +44 20 7946 0148 today", &["0148", "60148", "946 0148", "460148"]),
        ("order SO-20481, 3 boxes", &["20481", "0481", "SO20481"]),
        ("order SO30592", &["30592", "0592", "SO-30592"]),
        ("parcel RR123456785GB", &["6785", "3456785"]),
        ("parcel 9400111899223197428490", &["8490", "899223197428490"]),
    ];
    let dir = tempfile::tempdir().unwrap();
    let mut all: Vec<_> = (1..).zip(cases).map(|(seq, (text, _))| message(SITE, 1, seq, text)).collect();
    all.push(message(OTHER, 2, 9, "13900138000"));
    let (index, _writer) = index_of(dir.path(), &all);
    for (seq, (text, typed)) in (1_u64..).zip(cases) {
        for typed in typed {
            assert_eq!(found(&index, SITE, typed), [seq], "{typed}");
            assert!(crate::snippet::snippet(text, ParsedQuery::read(typed).unwrap().as_ref()).is_some(), "{typed}");
        }
    }
    for other in ["490", "1380", "48000", "08000", "\"8000\""] {
        assert_eq!(found(&index, SITE, other), [0; 0], "{other}");
    }
}

#[test]
fn search_filters_by_author_and_time() {
    let dir = tempfile::tempdir().unwrap();
    let all: Vec<IndexedMessage<'_>> = [SaidBy::Visitor, SaidBy::Agent, SaidBy::System, SaidBy::Note]
        .into_iter()
        .zip(1..)
        .map(|(by, seq)| IndexedMessage { by, ..message(SITE, 1, seq, "hello") })
        .collect();
    let (index, _writer) = index_of(dir.path(), &all);
    let wanted = ParsedQuery::read("hello").unwrap();
    let seqs = |filtered: Search<'_>| -> Vec<(u64, SaidBy)> {
        index.search(&filtered).unwrap().iter().map(|found| (found.place.seq, found.by)).collect()
    };
    let base = || search(wanted.as_ref(), SITE);
    assert_eq!(seqs(Search { by: Some(SaidBy::Note), ..base() }), [(4, SaidBy::Note)]);
    let from = Search { from_ms: Some(2_000), to_ms: Some(3_000), ..base() };
    assert_eq!(seqs(from), [(2, SaidBy::Agent)], "from is inclusive, to is exclusive");
    assert_eq!(seqs(Search { to_ms: Some(0), ..base() }), []);
    assert_eq!(seqs(Search { from_ms: Some(u64::MAX), ..base() }), []);
    assert_eq!(seqs(Search { to_ms: Some(u64::MAX), limit: 1, ..base() }), [(4, SaidBy::Note)]);
}

#[test]
fn search_in_sessions_equals_their_part_of_the_whole_search() {
    let dir = tempfile::tempdir().unwrap();
    let text = |seq: u64| if seq % 7 < 2 { "other words" } else { "late parcel" };
    let all: Vec<_> = (1..=400_u64).map(|seq| message(SITE, u128::from(seq % 100), seq, text(seq))).collect();
    let (index, _writer) = index_of(dir.path(), &all);
    for words in ["parcel", "late parcel", "\"late parcel\"", ""] {
        let wanted = ParsedQuery::read(words).unwrap();
        let whole = index.search(&Search { limit: 400, ..search(wanted.as_ref(), SITE) }).unwrap();
        for count in [0, 1, 5, 45_u128] {
            let sessions: Vec<SessionId> = (0..count).map(|n| SessionId((2 * n) << 100)).collect();
            let expected: Vec<Candidate> =
                whole.iter().filter(|hit| sessions.contains(&hit.place.session)).copied().collect();
            let mut read: Vec<Candidate> = Vec::new();
            loop {
                let after = read.last().map(|hit| hit.place);
                let base = search(wanted.as_ref(), SITE);
                let page =
                    index.search(&Search { sessions: Some(sessions.as_slice()), after, limit: 7, ..base }).unwrap();
                if page.is_empty() {
                    break;
                }
                read.extend(page);
            }
            assert_eq!(read, expected, "{words} in {count} sessions");
        }
    }
}

#[test]
fn pages_return_each_match_once_newest_first() {
    let dir = tempfile::tempdir().unwrap();
    let (index, mut writer) = index_of(dir.path(), &[]);
    // Many messages in one millisecond, as an import writes them, in several segments.
    let mut all: Vec<SearchPosition> = (0..900_u64)
        .map(|n| SearchPosition { ts_ms: 10 + n / 300, session: SessionId(u128::from(n % 3) << 100), seq: n })
        .collect();
    for part in all.chunks(250) {
        for place in part {
            writer
                .put(&IndexedMessage { place: *place, by: SaidBy::Agent, ..message(SITE, 1, 1, "x") }, false)
                .unwrap();
        }
        commit(&index, &mut writer, DONE);
    }
    let wanted = ParsedQuery::read("x").unwrap();
    let (mut read, mut after) = (Vec::new(), None);
    loop {
        let page: Vec<Candidate> = index.search(&Search { after, limit: 7, ..search(wanted.as_ref(), SITE) }).unwrap();
        assert!(page.len() <= 7);
        let Some(last) = page.last() else { break };
        after = Some(last.place);
        read.extend(page.iter().map(|found| found.place));
    }
    all.sort_unstable_by(|one, other| other.cmp(one));
    assert_eq!(read, all);
}

#[test]
fn edited_recalled_and_erased_text_is_purged_from_the_index() {
    let dir = tempfile::tempdir().unwrap();
    let all = [
        message(SITE, 1, 1, "firstdraft"),
        message(SITE, 1, 2, "recalledsecret"),
        message(SITE, 2, 3, "erasedvisitor"),
        message(SITE, 3, 4, "bystander"),
    ];
    let (index, mut writer) = index_of(dir.path(), &all);
    writer.put(&IndexedMessage { text_seq: 5, text: "secondversion".into(), ..message(SITE, 1, 1, "") }, true).unwrap();
    writer.remove(SessionId(1 << 100), 2);
    writer.remove_session(SessionId(2 << 100));
    commit(&index, &mut writer, DONE);
    for (word, seqs) in [
        ("firstdraft", vec![]),
        ("secondversion", vec![1]),
        ("recalledsecret", vec![]),
        ("erasedvisitor", vec![]),
        ("bystander", vec![4]),
    ] {
        assert_eq!(found(&index, SITE, word), seqs, "{word}");
    }
    assert!(index.holds(SITE, "recalledsecret"), "a removed text is still in the file of its segment");
    let segments = index.segments_to_purge().unwrap();
    assert!(!segments.is_empty());
    writer.purge(&segments).unwrap();
    index.reload().unwrap();
    for word in ["firstdraft", "recalledsecret", "erasedvisitor"] {
        assert!(!index.holds(SITE, word), "{word}");
    }
    assert!(index.holds(SITE, "secondversion") && index.holds(SITE, "bystander"));
    assert!(index.segments_to_purge().unwrap().is_empty());
    // The old files are removed, too.
    let files_with_secret = std::fs::read_dir(dir.path()).unwrap().flatten().filter(|file| {
        let bytes = std::fs::read(file.path()).unwrap();
        bytes.windows(14).any(|part| part == b"recalledsecret")
    });
    assert_eq!(files_with_secret.count(), 0);
    drop(writer);
    let (_, progress) = Index::open(dir.path(), OF).unwrap();
    assert_eq!(progress, Some(DONE), "the purge keeps the progress");
}

#[test]
fn crash_discards_uncommitted_documents_and_progress() {
    let dir = tempfile::tempdir().unwrap();
    {
        let (_index, mut writer) = index_of(dir.path(), &[message(SITE, 1, 1, "kept")]);
        writer.put(&message(SITE, 1, 2, "lost"), false).unwrap();
        writer.remove(SessionId(1 << 100), 1);
        // Simulate a crash during a commit: the files are written, but not yet referenced.
        drop(writer.prepare(Progress::Feed { after: 11, again: 0 }));
    }
    let (index, progress) = Index::open(dir.path(), OF).unwrap();
    assert_eq!(progress, Some(DONE));
    assert_eq!((found(&index, SITE, "kept"), found(&index, SITE, "lost")), (vec![1], vec![]));
    // Writing continues from there.
    let mut writer = index.writer().unwrap();
    writer.put(&message(SITE, 1, 2, "lost"), false).unwrap();
    commit(&index, &mut writer, Progress::Feed { after: 10, again: 0 });
    assert_eq!((found(&index, SITE, "kept"), found(&index, SITE, "lost")), (vec![1], vec![2]));
}

#[test]
fn damaged_foreign_or_outdated_index_is_detected() {
    let dir = tempfile::tempdir().unwrap();
    drop(index_of(dir.path(), &[message(SITE, 1, 1, "hello")]));
    let is_damaged = |of| matches!(Index::open(dir.path(), of).map(drop), Err(IndexError::Damaged(_)));
    assert!(!is_damaged(OF));
    assert!(is_damaged("cluster/g1/r2"), "the index belongs to another replica");
    let files: Vec<_> = std::fs::read_dir(dir.path()).unwrap().flatten().map(|file| file.path()).collect();
    let ends_with = |end: &str| files.iter().find(|path| path.to_string_lossy().ends_with(end)).unwrap();
    let term_file = ends_with(".term");
    let whole = std::fs::read(term_file).unwrap();
    let mut corrupted = whole.clone();
    corrupted[2] ^= 1;
    std::fs::write(term_file, &corrupted).unwrap();
    assert!(is_damaged(OF), "a bit is flipped");
    for length in [0, whole.len() / 2] {
        std::fs::write(term_file, &whole[..length]).unwrap();
        assert!(is_damaged(OF), "a file is truncated to {length}");
    }
    std::fs::remove_file(term_file).unwrap();
    assert!(is_damaged(OF), "a file is missing");
    std::fs::write(term_file, &whole).unwrap();
    assert!(!is_damaged(OF));
    let meta = ends_with("meta.json");
    let text = std::fs::read_to_string(meta).unwrap();
    std::fs::write(meta, text.replace(&format!("\\\"form\\\":{},", crate::schema::FORMAT_VERSION), "\\\"form\\\":0,"))
        .unwrap();
    assert!(is_damaged(OF), "the format version differs");
    std::fs::write(meta, "{").unwrap();
    assert!(is_damaged(OF), "the metadata is malformed");
}

#[test]
fn lack_of_space_memory_or_file_descriptors_is_not_damage() {
    let is_damage = |error: TantivyError| matches!(IndexError::from(error), IndexError::Damaged(_));
    assert!(!is_damage(std::io::Error::from(Errno::NOSPC).into()));
    for (errno, expected) in [(Errno::NOMEM, false), (Errno::NFILE, false), (Errno::MFILE, false), (Errno::IO, true)] {
        let error = OpenReadError::wrap_io_error(errno.into(), "a.term".into());
        assert_eq!(is_damage(error.into()), expected, "{errno}");
    }
}
