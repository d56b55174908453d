//! Tests that a reply loses no line other than our own text.

use super::*;

const SESSION: &str = "5e551000000000000000000000000001";
const KEY: &str = "07ab07ab07ab07ab07ab07ab07ab07ab";
const OURS: [&str; 3] = ["You were away when this was written:", "Is it the green or the blue one?", "Unsubscribe:"];

fn link() -> String {
    format!("https://chat.example/v1/unsubscribe/{SESSION}?key={KEY}")
}

fn extract(text: &str) -> ReplyText {
    let sent = SentText {
        address: "desk@shop.example".into(),
        name: "Shop".into(),
        session: SESSION.into(),
        paragraphs: OURS.map(String::from).to_vec(),
        subjects: vec!["New messages".into()],
    };
    extract_reply_text(text, &sent)
}

#[test]
fn link_to_the_visitors_page_is_recognized_without_a_session() {
    let sent =
        SentText { session: SESSION.into(), paragraphs: vec!["View conversation:".into()], ..SentText::default() };
    for url in ["https://shop.example/?everdesk_chat=open", "https://shop.example/?q=1&everdesk_chat=open#/cart"] {
        let found = extract_reply_text(&format!("Thanks\n\nView conversation: {url}"), &sent);
        assert_eq!(found, ReplyText { text: "Thanks".into(), ..ReplyText::default() });
    }
}

#[test]
fn attribution_with_only_a_name_is_recognized_above_a_mailboxs_email() {
    let ours = "How would you rate our help?";
    let sent = SentText { address: "desk@shop.example".into(), paragraphs: vec![ours.into()], ..SentText::default() };
    let sent = SentText { session: SESSION.into(), ..sent };
    let text = |above: &str, quoted: &str| extract_reply_text(&format!("5\n\n{above}\n\n> {quoted}"), &sent).text;
    for attribution in ["On Jan 3, 2027, at 10:18 AM, Shop wrote:", "在 2027/1/3 10:18, Shop 写道:"] {
        assert_eq!(text(attribution, ours), "5");
        assert!(text(attribution, "Another email").contains(attribution));
    }
    assert!(text("On 3 May you asked:", ours).contains("you asked"));
}

#[test]
fn words_that_look_like_part_of_an_attribution_are_trimmed() {
    for attribution in [
        "From: Shop <desk@shop.example>\nDate: 3 May please\nTo: ada@example.org\nSubject: New messages",
        "avboka den Den mån 3 nov. 2025 kl 09:04 skrev Shop <desk@shop.example>:",
    ] {
        let found = extract(&format!("Hi\n\n{attribution}\n\n{}\nUnsubscribe: {}", OURS[0], link()));
        assert_eq!(found, ReplyText { text: "Hi".into(), left_out: String::new(), trimmed: attribution.into() });
    }
}

#[test]
fn additions_to_our_lines_are_trimmed_without_our_links() {
    let (link, attribution) = (link(), "On 3 Nov, Shop <desk@shop.example> wrote:");
    let with_target = format!("{} <https://photos.example/1>", OURS[1]);
    for (quoted, trimmed) in [
        (with_target.clone(), with_target.as_str()),
        (format!("Unsubscribe: {link}请取消"), "Unsubscribe: [link]请取消"),
        (format!("{link}cancel"), "[link]cancel"),
        (format!("<https://chat.example/v1/files/{SESSION}/1?until=9&sign={KEY}这个>"), "<[link]这个>"),
        (format!("{link}\n4410a4410"), "4410a4410"),
        (format!("{}\n4410a4410", link.replace(KEY, &KEY[4..])), "4410a4410"),
        (format!("Unsubscribe: <{link}>"), ""),
        (format!("{link}<{}", link.replace("?key=07", "?key=07\n")), ""),
        (link.replace("?key=07", "?key=07\n"), ""),
    ] {
        let found = extract(&format!("Hi\n\n{attribution}\n{}\n{quoted}", OURS[0]));
        assert_eq!((found.text.as_str(), found.trimmed.as_str()), ("Hi", format!("{attribution}\n{trimmed}").trim()));
    }
}

#[test]
fn inline_answers_keep_their_questions() {
    let ours = "Hello Ada,\n\nHow many do you need?\n\nWhich color would\nyou like?\n\nKind regards";
    let sent = SentText { address: "desk@shop.example".into(), paragraphs: vec![ours.into()], ..SentText::default() };
    let sent = SentText { session: SESSION.into(), ..sent };
    let attribution = "On 3 Nov, Shop <desk@shop.example> wrote:";
    for marker in ["> ", ""] {
        let quoted: String = ours.lines().flat_map(|line| [marker, line, "\n"]).collect();
        let one = format!("{attribution}\n{}", quoted.replace("need?\n", "need?\nFour\n"));
        let found = extract_reply_text(&one, &sent);
        assert_eq!((found.text.as_str(), found.trimmed), ("Four", format!("{attribution}\nHow many do you need?")));
        let both = extract_reply_text(&one.replace("like?\n", "like?\nGreen\n"), &sent);
        assert_eq!(both.text, "> How many do you need?\nFour\n\n> Which color would\n> you like?\nGreen");
    }
}

#[test]
fn every_line_of_a_generated_reply_is_returned_or_is_our_own_text() {
    let link = link();
    let own = [OURS[0], OURS[1], link.as_str(), ""];
    // `#` becomes a marker that is unique in the reply.
    let others = [
        "Thanks #",
        "On 3 Nov # Shop <desk@shop.example> wrote:",
        "avboka # 3 nov. skrev Shop <desk@shop.example>:",
        "From: Shop # <desk@shop.example>",
        "Date: #",
        "To: #@example.org",
        "Subject: New messages #",
        "| 发件人 | Shop # |",
        "--- # ---",
        "Is it the green or the blue one? <https://photos.example/#>",
        "Sent from my iPhone <tel:#>",
        "LINK#",
        "LINK取消#",
        "LINK #",
    ];
    for seed in 0..2_000_u64 {
        let mut state = seed;
        let mut pick = |count: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % count
        };
        let (mut reply, mut markers) = (String::new(), Vec::new());
        for number in 0..=pick(14) {
            reply.push_str(["", "", "> "][pick(3)]);
            match pick(12) {
                0 => reply.push_str("-- "),
                1..=4 => reply.push_str(own[pick(own.len())]),
                _ => {
                    let marker = format!("m{number}m");
                    reply.push_str(&others[pick(others.len())].replace('#', &marker).replace("LINK", &link));
                    markers.push(marker);
                }
            }
            reply.push('\n');
        }
        let ReplyText { text, left_out, trimmed } = extract(&reply);
        let returned = format!("{text}\n{left_out}\n{trimmed}");
        assert!(markers.iter().all(|marker| returned.contains(marker)), "seed {seed}:\n{reply}\n{returned}");
        assert!(!trimmed.contains(KEY), "seed {seed}: {trimmed}");
    }
}
