//! Tests with e-mails as common clients and providers send them.

use super::*;
use crate::email::SentText;
use crate::email::reply_body::Content;
use proto::client::limits::TEXT_BYTES_MAX;
use proto::ids::SessionId;

const SESSION: &str = "00000000000000000000000000000000";
const ATTRIBUTION: &str = "On Mon, Nov 3, 2025 at 9:04 AM Shop <desk@shop.example> wrote:";

/// Our e-mail, as plain text.
fn sent_email_text() -> String {
    let link = format!("https://chat.example/v1/unsubscribe/{SESSION}?key={}", "07".repeat(16));
    format!(
        "You were away when this was written:\n\nShop, 3 November 2025, 09:04\nGreen or blue?\nSize?\n\nNo more e-mails: {link}\n"
    )
}

fn with_quote_markers(text: &str) -> String {
    text.lines().map(|line| format!("> {line}\n")).collect()
}

fn email(rest: impl AsRef<[u8]>) -> Vec<u8> {
    let zero = "a".repeat(26);
    let header =
        format!("From: Ada <ada@example.org>\r\nTo: <r+{zero}.{zero}@shop.example>\r\nMessage-ID: <1@example.org>\r\n");
    [header.as_bytes(), rest.as_ref()].concat()
}

fn reply(raw: Vec<u8>, wrapping: &Wrapping) -> Reply {
    match read(raw.into(), wrapping) {
        Ok(Received::Reply(reply)) => reply,
        other => panic!("{other:?}"),
    }
}

fn try_content(rest: impl AsRef<[u8]>) -> Result<Content, LimitExceeded> {
    let paragraphs = [
        "You were away when this was written:",
        "Shop 3 November 2025, 09:04\nGreen or blue?\nSize?",
        "No more e-mails:",
    ];
    let (address, paragraphs) = ("desk@shop.example".into(), paragraphs.map(String::from).to_vec());
    reply(email(rest), &Wrapping::None).content(&SentText {
        address,
        name: "Shop".into(),
        session: SESSION.into(),
        paragraphs,
        subjects: vec!["New messages from Shop".into()],
    })
}

fn content(rest: impl AsRef<[u8]>) -> Content {
    try_content(rest).unwrap()
}

fn plain(text: &str) -> Content {
    content(format!("\n{text}").replace('\n', "\r\n"))
}

fn html(html: &str) -> String {
    content(format!("Content-Type: text/html\n\n{html}")).text
}

#[test]
fn quoted_email_is_stripped_in_any_language() {
    for attribution in [
        ATTRIBUTION,
        "On Mon, Nov 3, 2025 at 9:04 AM Shop <\ndesk@shop.example> wrote:",
        "On Mon, Nov 3, 2025 at 9:04 AM Shop <desk@shop.example>\nwrote:",
        "Shop <desk@shop.example> schrieb am Mo., 3. Nov. 2025, 09:04:",
        "2025年11月3日(月) 9:04 Shop <desk@shop.example>:",
        "пн, 3 нояб. 2025 г. в 09:04, Shop <desk@shop.example>:",
        "在 2025-11-03 09:04:00，\"Shop\" <desk@shop.example> 写道：",
        "W dniu 3.11.2025 o 09:04, Shop pisze:",
        "---- On Mon, 03 Nov 2025 09:04 Shop <desk@shop.example> wrote ----",
        "Sent from my iPhone\n\n> On 3 Nov 2025, at 09:04, Shop <desk@shop.example> wrote:",
        "________\nVan: Shop <desk@shop.example>\nVerzonden: maandag\nAan: ada@example.org",
        "差出人: Shop <desk@shop.example>\n送信日時: 2025年11月3日",
        "De : Shop <desk@shop.example>\nEnvoyé le : lundi",
        "-----Original Message-----\nFrom: Shop\nSent: Monday",
        "原始邮件\n\n发件人：Shop <desk@shop.example>\n发件时间：2025年11月3日",
    ] {
        let wrapped = sent_email_text().replace("when this", "when\nthis").replace("?key=", "?k\ney=");
        for quoted in [sent_email_text(), with_quote_markers(&sent_email_text()), with_quote_markers(&wrapped), wrapped]
        {
            let found = plain(&format!("Blue.\n\n\nAt 5?\n\n{attribution}\n\n{quoted}"));
            assert_eq!((found.text.as_str(), found.omissions), ("Blue.\n\nAt 5?", vec![]), "{attribution}\n{quoted}");
        }
    }
}

/// The text and the notes of a reply to a mailbox that has sent `ours`.
fn mailbox_reply(ours: &str, text: &str) -> (String, Vec<String>) {
    let (address, paragraphs) = ("desk@shop.example".into(), vec![ours.to_owned()]);
    let sent = SentText { address, session: SESSION.into(), paragraphs, ..SentText::default() };
    let found = reply(email(format!("\r\n{text}")), &Wrapping::None).content(&sent).unwrap();
    (found.text, found.omissions)
}

#[test]
fn a_quoted_reply_that_begins_with_a_greeting_needs_no_note() {
    for header in [
        "From: Shop <desk@shop.example>\nSent: Monday\nTo: Ada\nSubject: Re: Order\n",
        "--- 原始邮件 ---\n发件人: Shop <desk@shop.example>;\n发送时间: 星期一\n收件人: Ada\n主题: 订单\n",
        "发件人： Shop\n发送时间： 2025-11-03 09:04\n收件人： Ada\n抄送： Bo\n主题： 订单",
        "From: Shop\nDate: 2025-11-03 09:04\nTo: Ada\nSubject: Re: Order",
        "--- 原始邮件 ---\n发件人: Shop <desk@shop.example>;\n发送时间: 星期一\n收件人: Ada\n\n主题: 订单\n",
    ] {
        for ours in ["Hi Ada,\n\nIs the address still right?\n\nAnn", "您好，\n地址对吗？"] {
            let found = mailbox_reply(ours, &format!("Yes\n\n{header}\n{ours}"));
            assert_eq!(found, ("Yes".to_owned(), vec![]), "{header}\n{ours}");
        }
    }
}

#[test]
fn own_greetings_and_headers_of_others_are_kept() {
    let ours = "Hello,\n\nIs the address still right?";
    for text in [
        format!("{ATTRIBUTION}\n{}\nHello,\n\nIt is.", with_quote_markers(ours)),
        "From: Bank\nDate: Monday\nTo: Ada\nSubject: Receipt\nHello,\n\nIt is.".to_owned(),
        format!("From: Paris\nTo: Rome\n{ours}"),
    ] {
        let own = text.rsplit("right?\n\n").next().unwrap();
        assert_eq!(mailbox_reply(ours, &text), (own.to_owned(), vec![]));
    }
}

#[test]
fn forwarded_and_pasted_emails_of_others_are_kept() {
    for text in [
        "Here it is.\n\n---------- Forwarded message ---------\nFrom: Parcel Co <news@parcel.example>\nDate: Monday\n\nParcel 77-1234",
        "From: Parcel Co <news@parcel.example>\nTo: Shop <desk@shop.example>\nDate: Monday\n\nParcel 77-1234",
        "Begin forwarded message:\n\n> From: Shop <orders@shop.example>\n> Date: Monday\n\n> Order 4410",
        "On Monday, Bo <bo@example.org> wrote:\n> It is broken",
        "Two sizes\n--\nXL and S\nSent from my warehouse",
        "Green or blue?",
        "Begin forwarded message:\n\n> From: Bank <no@bank.example>\n\n> Green or blue?\n> Order 2",
        "I wrote to desk@shop.example on 3 May about this:\nThe lid is cracked",
        "https://drive.example/v1/files/report",
    ] {
        assert_eq!(plain(text).text, text);
        assert_eq!(plain(&format!("{text}\n\n{ATTRIBUTION}\n{}", with_quote_markers(&sent_email_text()))).text, text);
    }
}

#[test]
fn a_last_line_with_our_address_is_kept() {
    let text = "Hi\nEmails to desk@shop.example bounce, call 555-1234";
    assert_eq!(plain(&format!("{text}\n{ATTRIBUTION}\n{}", with_quote_markers(&sent_email_text()))).text, text);
}

#[test]
fn lines_that_only_resemble_an_attribution_reach_the_agent() {
    let quotation = format!("\n\n{ATTRIBUTION}\n{}", with_quote_markers(&sent_email_text()));
    for own in ["Email: desk@shop.example\nOrder: 5512\nReason: wrong size", "I sent it to <desk@shop.example>:"] {
        for below in ["", "\n\nThanks", quotation.as_str()] {
            let found = plain(&format!("Please help\n{own}{below}"));
            let shown = format!("{}\n{}", found.text, found.omissions.join("\n"));
            assert!(own.lines().all(|line| shown.contains(line)) && !shown.contains(ATTRIBUTION), "{shown}");
        }
    }
}

#[test]
fn own_fields_next_to_a_quoted_header_reach_the_agent() {
    let header = "*From:* Shop <desk@shop.example>\nSent: Monday\nTo: ada@example.org\nSubject: New messages from Shop";
    for (above, below) in [("", "Order: 5512\nSize: XL"), ("", "Date: 3 May"), ("Contact: desk@shop.example", "")] {
        let found = plain(&format!("See below\n\n{above}\n{header}\n{below}\n\n{}", sent_email_text()));
        assert_eq!((found.text, found.omissions), (format!("See below\n\n{above}{below}"), vec![]));
    }
}

#[test]
fn fields_that_a_quoted_header_lacks_reach_the_agent() {
    let text = |rest: &str| {
        plain(&format!("Hi\n\nFrom: Shop <desk@shop.example>\nSent: Monday\n{rest}\n\n{}", sent_email_text())).text
    };
    for own in ["Cc: Bob", "Reply-To: bob@example.org", "To: my office", "Subject: a refund\nCc: bob@example.org"] {
        assert_eq!(text(own), format!("Hi\n\n{own}"));
    }
    assert_eq!(text("To: Ada\nCc: Bob\nSubject: New messages from Shop"), "Hi");
}

#[test]
fn typed_fields_that_touch_a_quoted_header_stay_in_the_text() {
    let header = "From: Shop <desk@shop.example>\nTo: ada@example.org\nSubject: New messages from Shop\n";
    for header in [header.to_owned(), with_quote_markers(header)] {
        for own in ["Date: 3 May", "To: desk@shop.example", "Reply-To: desk@shop.example", "Subject: a refund"] {
            for block in [format!("{own}\n{header}"), format!("{header}{own}\n")] {
                assert_eq!(
                    plain(&format!("Hi\n\n{block}\n{}", sent_email_text())).text,
                    format!("Hi\n\n{own}"),
                    "{block}"
                );
            }
        }
    }
}

#[test]
fn only_the_header_of_a_mail_client_is_removed_silently() {
    let (from, subject) = ("Shop <desk@shop.example>", "New messages from Shop");
    let outlook = format!("From: {from}\nSent: Monday 9:04\nTo: Ada\nSubject: {subject}");
    let qq = format!("发件人: {from};\n发送时间: 2025年11月3日 9:04\n收件人: <ada@example.org>;\n主题: {subject}");
    let table =
        format!("| 发件人 | {from} |\n| 日期 | 11月3日 |\n| 收件人 | Ada |\n| 抄送至 | |\n| 主题 | {subject} |");
    let netease = format!("在 2025-11-03 09:04:00，{from} 写道：");
    let (typed_english, typed_chinese) = (format!("Cancel it. {ATTRIBUTION}"), format!("取消{netease}"));
    let swedish = format!("Den mån 3 nov. 2025 kl 09:04 skrev {from}:");
    let typed_swedish = format!("Avboka den. {swedish}");
    for (case, header, kept) in [
        ("Gmail", ATTRIBUTION.to_owned(), ""),
        ("Gmail in Swedish", swedish, ""),
        ("same line in Swedish", typed_swedish.clone(), typed_swedish.as_str()),
        ("Outlook", format!("________\n{outlook}"), ""),
        ("Outlook for Mac", outlook.replace("Sent:", "Reply-To: <r@shop.example>\nDate:"), ""),
        ("Apple Mail", format!("> On 3 Nov 2025, at 09:04, {from} wrote:"), ""),
        ("QQ Mail", format!("------ 原始邮件 ------\n{qq}"), ""),
        ("NetEase", netease, ""),
        ("NetEase Mail Master", format!("---- 回复的原邮件 ----\n{table}"), ""),
        ("empty field", format!("{qq}\n抄送："), ""),
        ("above", format!("Date: 3 May\n{outlook}"), "Date: 3 May"),
        ("below", format!("{outlook}\nDate: 3 May"), "Date: 3 May"),
        ("twice", outlook.replace("Sent:", "Date: 3 May\nSent:"), "Date: 3 May\nSent: Monday 9:04"),
        ("below a rule", format!("________\nDate: 3 May\n{outlook}"), "Date: 3 May\nSent: Monday 9:04"),
        ("same line", typed_english.clone(), typed_english.as_str()),
        ("same line in Chinese", typed_chinese.clone(), typed_chinese.as_str()),
    ] {
        for quoted in [sent_email_text(), with_quote_markers(&sent_email_text())] {
            let found = plain(&format!("Hi\n\n{header}\n\n{quoted}"));
            assert_eq!(found.text, format!("Hi\n\n{kept}").trim_end(), "{case}");
            assert!(found.omissions.is_empty() && found.original.is_none(), "{case}: {found:?}");
        }
    }
}

#[test]
fn unclosed_tags_are_reported_and_keep_the_original() {
    for start in ["<script>", "<style>", "<title>", "<!--", "<a href='"] {
        let found = content(format!("Content-Type: text/html\n\nOne {start} two"));
        assert_eq!(found.omissions, ["An unclosed tag hides the end of the HTML."], "{start}");
        assert!(String::from_utf8(found.original.unwrap()).unwrap().contains(" two"));
    }
}

#[test]
fn self_closing_tags_hide_no_text() {
    assert_eq!(html("<title/>One <script src='a'/><b>two</b><script>x</script> <style />three"), "One two three");
}

#[test]
fn numbered_lists_keep_their_numbers() {
    let lists = "<ol start=3><li>a<ul><li>b</ul><li>c<li value=9>d</ol><ol><li>e</ol><li>f";
    assert_eq!(html(lists), "3. a\n- b\n4. c\n9. d\n1. e\n- f");
}

#[test]
fn unnamed_parts_of_other_types_become_files() {
    for (kind, name) in [("X-BE2; 12", "file"), ("text/x-odd", "file"), ("text/Calendar; method=REQUEST", "invite.ics")]
    {
        let part = format!("Content-Type: {kind}\n\nData");
        let both = format!("Content-Type: multipart/alternative; boundary=b\n\n--b\n\nHi\n--b\n{part}\n--b--\n");
        for found in [content(part), content(both)] {
            assert_eq!((found.files[0].name.as_str(), found.files[0].bytes.as_slice()), (name, &b"Data"[..]), "{kind}");
        }
    }
}

#[test]
fn a_changed_subject_is_shown() {
    let notes = |subject: &str| content(format!("Subject: {subject}\r\n\r\nHello")).omissions;
    for prefix in ["Re: ", "AW: Re[2]: ", "回复：", "[EXTERNAL] RE : ", "【外部邮件】答复: "] {
        assert_eq!(notes(&format!("{prefix}New messages from Shop")), [""; 0], "{prefix}");
    }
    for subject in ["Cancel order 88", "Re: New messages from Shop - urgent", "退款"] {
        assert_eq!(notes(subject), [format!("The subject is: {subject}")]);
    }
}

#[test]
fn html_is_used_when_the_plain_text_is_a_placeholder() {
    let both = |plain: &str| {
        content(format!(
            "Content-Type: multipart/alternative; boundary=b\n\n--b\n\n{plain}\n\
             --b\nContent-Type: text/html\n\n<p>Cancel <b>order</b> 88</p>\n--b--\n"
        ))
    };
    let found = both("This message needs an HTML viewer.");
    assert_eq!((found.text.as_str(), found.original.is_some()), ("Cancel order 88", true));
    let found = both("Cancel *order*\n88");
    assert_eq!((found.text.as_str(), found.omissions), ("Cancel *order*\n88", vec![]));
}

#[test]
fn chinese_text_labeled_as_latin_1_is_decoded() {
    let latin_1 = |body: &[u8]| content([b"Content-Type: text/plain; charset=iso-8859-1\n\n", body].concat());
    let found = latin_1(b"\xc4\xe3\xba\xc3\xa3\xac\xce\xd2\xd2\xaa\xcd\xcb\xbf\xee\xa3\xac\xd0\xbb\xd0\xbb");
    assert_eq!((found.text.as_str(), found.original.is_some()), ("你好，我要退款，谢谢", true));
    let found = latin_1(b"Gr\xfc\xdfe");
    assert_eq!((found.text.as_str(), found.omissions), ("Grüße", vec![]));
}

#[test]
fn bytes_that_the_charset_lacks_are_reported() {
    let found = content(&b"Content-Type: text/plain; charset=utf-8\n\nM\xfcnchen"[..]);
    assert_eq!((found.text.as_str(), found.original.is_some()), ("M\u{fffd}nchen", true));
    assert!(found.omissions.iter().any(|reason| reason.contains("character encoding")), "{:?}", found.omissions);
}

#[test]
fn unencoded_headers_are_read_in_the_charset_of_the_body() {
    let raw = b"From: \xc0\xee\xc4\xc8 <li@example.org>\r\nSubject: \xcd\xcb\xbf\xee\r\n\
        Content-Type: text/csv; charset=gbk; name=\"\xb7\xa2\xc6\xb1.csv\"\r\n\r\n1";
    let headers = Part::parse_email_header(raw).unwrap().headers;
    let from = headers.from().unwrap().first().unwrap();
    assert_eq!((from.name(), from.address()), (Some("李娜"), Some("li@example.org")));
    assert_eq!((headers.subject(), headers.attachment_name()), (Some("退款"), Some("发票.csv")));
}

#[test]
fn uuencoded_files_are_decoded() {
    let header = "Content-Type: application/pdf; name=a.pdf\nContent-Transfer-Encoding: X-UUencode\n\n";
    let file = |body: &str| content(format!("{header}{body}")).files.remove(0).bytes;
    assert_eq!(file("begin 644 a.pdf\r\n$0V%T<P``\r\n`\r\nend\r\n"), b"Cats");
    assert_eq!(file("#0V%T\n"), b"Cat");
    assert_eq!(file("Not encoded"), b"Not encoded");
}

#[test]
fn empty_attachment_is_reported() {
    let found = content(
        "Content-Type: multipart/mixed; boundary=b\n\n--b\n\nHere\n--b\nContent-Type: application/pdf; name=bill.pdf\n\n\n--b--\n",
    );
    assert_eq!(found.omissions, ["The file \"bill.pdf\" was not stored: it is empty."]);
}

#[test]
fn answers_inside_or_below_the_quotation_are_kept() {
    assert_eq!(plain(&format!("{ATTRIBUTION}\n\nGreen, in XL.")).text, "Green, in XL.");
    let header = "From: Shop <desk@shop.example>\nSent: Monday\n";
    let inside = sent_email_text().replace("blue?\n", "blue?\nGreen\n").replace("Size?", "Size? 👍");
    assert_eq!(plain(&format!("See below\n\n{header}\n{inside}")).text, "See below\n\nGreen\nSize? 👍");
    let between = with_quote_markers(&sent_email_text()).replace("> Size?", "Green\n> Size?");
    assert_eq!(plain(&format!("{ATTRIBUTION}\n{between}4410a4410")).text, "Green\n\n4410a4410");
    let found = html("<p>Hello,</p><blockquote type=\"cite\">Colour?</blockquote><p>Green</p>");
    assert_eq!(found, "Hello,\n\n> Colour?\nGreen");
}

#[test]
fn removed_text_is_reported_and_stored_without_credentials() {
    let typed = with_quote_markers(&sent_email_text().replace("Size?", "Size? XL"));
    let found = plain(&format!("Yes\n-- \nAda, 555 0147\n\n{ATTRIBUTION}\n{typed}"));
    assert_eq!(found.text, "Yes");
    assert!(found.trimmed.ends_with("-- \nAda, 555 0147") && found.omissions[0].contains("Size? XL"), "{found:?}");
    let original = String::from_utf8(found.original.unwrap()).unwrap();
    assert!(original.contains("Size? XL") && original.starts_with("From: Ada"), "{original}");
    assert!(!original.contains("0707") && !original.contains("aaaaaaaa"), "{original}");
    let long = plain(&format!("{}end", "好".repeat(6_000)));
    assert!(
        long.text.len() > TEXT_BYTES_MAX - 3 && String::from_utf8(long.original.unwrap()).unwrap().contains("好end")
    );
    assert!(plain(&with_quote_markers(&sent_email_text())).original.is_some(), "the answer may be in the subject");
}

#[test]
fn the_original_has_no_signature_of_a_quoted_file_link() {
    let link = format!("https://chat.example/v1/files/{SESSION}/{}?until=1800000000&sign=", "ab".repeat(16));
    let quoted = with_quote_markers(&format!("{}{link}{}", sent_email_text(), "5e".repeat(16)));
    let found = plain(&format!("Yes\n\n{ATTRIBUTION}\n> Not our line\n{quoted}"));
    assert_eq!(found.text, "Yes");
    assert!(String::from_utf8(found.original.unwrap()).unwrap().contains(&format!("{link}{}", "x".repeat(32))));
}

#[test]
fn html_conversion_separates_cells_and_preserves_links() {
    assert_eq!(html("<table><tr><td>4410</td><td>2</td></tr><tr><td>7</td></tr></table>"), "4410 | 2\n7");
    assert_eq!(
        html("<a title='a>b' href=\"https://files.example/s?a&amp;b\">here</a>"),
        "here <https://files.example/s?a&b>"
    );
    assert_eq!(
        html("<style>p{}</style><div>1 < 2 &amp; <s>3</s><br><a href=\"mailto:a@b.example\">a@b.example</a>"),
        "1 < 2 & ~~3~~\na@b.example"
    );
}

#[test]
fn qq_mail_html_entities_are_decoded() {
    assert_eq!(content("X-Mailer: QQMail 2.x\n\na&nbsp;&gt;&nbsp;b").text, "a > b");
    let both = "Content-Type: multipart/alternative; boundary=a\n\n--a\n\n*Blue*\n--a\nContent-Type: text/html\n\nBlue\n--a--\n";
    assert_eq!(content(both).text, "*Blue*");
    assert_eq!(content(format!("X-Mailer: QQMail 2.x\n{both}")).text, "Blue");
}

#[test]
fn text_is_decoded_for_any_charset_label() {
    for (parameters, bytes, text) in [
        ("charset=gb18030", &b"\xd0\xbb\xd0\xbb"[..], "谢谢"),
        ("charset=gb2312", b"\xd2\x8a\xb7e", "見積"),
        ("charset=us-ascii", "Grüße".as_bytes(), "Grüße"),
        ("charset=us-ascii", b"Viele Gr\xfc\xdfe aus M\xfcnchen", "Viele Grüße aus München"),
        ("x=y", b"\xc4\xe3\xba\xc3\xa3\xac\xce\xd2\xb5\xc4\xb6\xa9\xb5\xa5", "你好，我的订单"),
        ("charset=utf-16le", b"H\0i\0", "Hi"),
        ("format=flowed", b"A long \nline.", "A long line."),
    ] {
        assert_eq!(
            content([format!("Content-Type: text/plain; {parameters}\n\n").as_bytes(), bytes].concat()).text,
            text
        );
    }
}

#[test]
fn attached_text_files_keep_their_bytes() {
    for (header, body, bytes) in [
        ("Content-Type: text/csv", &b"M\xfctze;12 \x80"[..], &b"M\xfctze;12 \x80"[..]),
        (
            "Content-Type: text/plain; name=a.txt\r\nContent-Transfer-Encoding: quoted-printable",
            b"M=FC=\r\ntze",
            b"M\xfctze",
        ),
        (
            "Content-Type: text/csv; charset=UTF-16LE\r\nContent-Transfer-Encoding: BASE64",
            b"//5h\r\nAA",
            b"\xff\xfea\0",
        ),
        ("Content-Type: message/rfc822", b"Subject: a\r\n\r\n\xfc", b"Subject: a\r\n\r\n\xfc"),
    ] {
        let start =
            format!("Content-Type: multipart/mixed; boundary=m\r\n\r\n--m\r\n\r\nHi\r\n--m\r\n{header}\r\n\r\n");
        let found = content([start.as_bytes(), body, b"\r\n--m--\r\n"].concat());
        assert_eq!((found.text.as_str(), found.files[0].bytes.as_slice()), ("Hi", bytes), "{header}");
    }
}

#[test]
fn nesting_parts_and_headers_are_limited() {
    let nested = |depth| {
        (0..depth).map(|n| format!("Content-Type: multipart/mixed; boundary={n}\n\n--{n}\n")).collect::<String>()
            + "\nHi"
    };
    assert_eq!(content(nested(16)).text, "Hi");
    assert_eq!(try_content(nested(17)).unwrap_err(), LimitExceeded::Depth);
    let parts = |count| format!("Content-Type: multipart/mixed; boundary=m\n\n{}", "--m\n\nHi\n".repeat(count));
    assert_eq!(content(parts(256)).text.lines().count(), 256);
    assert_eq!(try_content(parts(257)).unwrap_err(), LimitExceeded::Parts);
    assert_eq!(content("Content-Type: message/rfc822\n\n".repeat(40_000)).files.len(), 1);
    assert_eq!(read(email("a: b\n".repeat(30_000)).into(), &Wrapping::None).unwrap_err().status, 422);
    let form = Wrapping::Multipart { boundary: "m".into() };
    assert_eq!(read(parts(257).into(), &form).unwrap_err().status, 422);
    for markup in ["<blockquote>", "<a href=x>y", "<!--a-->", "<a b ", "&", "<script><!--<script>"] {
        assert!(html(&format!("Hi {}", markup.repeat(60_000))).starts_with("Hi"), "{markup}");
    }
}

#[test]
fn automatic_emails_are_not_replies() {
    for header in [
        "Auto-Submitted: auto-generated (vacation)",
        "X-Autoreply: yes",
        "X-QQ-AUTO-REPLY: true",
        "Precedence: bulk",
        "Return-Path: <>",
        "Content-Type: multipart/report; boundary=r",
    ] {
        let found = read(email(format!("{header}\n\nI am away.\n")).into(), &Wrapping::None);
        assert!(matches!(found, Ok(Received::Automatic(..))), "{header}: {found:?}");
    }
    assert_eq!(content("Auto-Submitted: no\nReturn-Path: <ada@example.org>\nPrecedence: normal\n\nHere").text, "Here");
}

#[test]
fn the_sender_and_reply_address_come_from_the_header() {
    let refusal = |raw: &'static str| read(raw.into(), &Wrapping::None).unwrap_err().detail;
    assert!(refusal("From: ada@example.org\nTo: reply@shop.example\n\nHello\n").contains("no recipient"));
    assert!(refusal("To: reply@shop.example\n\nHello\n").contains("a sender") && refusal("").contains("a sender"));
    let address = format!("<r+{0}.{0}@shop.example>\n\nHello", "a".repeat(26));
    let found = reply([b"From: ada@example.org\nDelivered-To: \xfc ", address.as_bytes()].concat(), &Wrapping::None);
    assert_eq!((found.from.as_str(), found.to.session, found.id.len()), ("ada@example.org", SessionId(0), 64));
}

#[test]
fn email_is_extracted_from_provider_form_bodies() {
    let raw = String::from_utf8(email("\r\nhttps://shop.example/?a=1&email=2 100% +1\r\n")).unwrap();
    let part =
        |name: &str, value: &str| format!("--x\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n");
    let form = |name| {
        (Wrapping::Multipart { boundary: "x".into() }, format!("{}{}--x--\r\n", part("to", "r"), part(name, &raw)))
    };
    let encoded = url::form_urlencoded::Serializer::new(String::new())
        .append_pair("to", "r")
        .append_pair("body-mime", &raw)
        .finish();
    for (wrapping, body) in [
        (Wrapping::UrlEncoded, raw.clone()),
        (Wrapping::UrlEncoded, encoded),
        form("email"),
        form("body-mime"),
        form("mail\"; filename=\"a.eml"),
    ] {
        let found = reply(body.into_bytes(), &wrapping);
        assert_eq!((&found.raw[..], found.id.as_str()), (raw.as_bytes(), "1@example.org"), "{wrapping:?}");
    }
}
