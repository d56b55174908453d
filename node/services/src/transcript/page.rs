//! Renders a transcript as a web page.
//! Invariant: the page runs no scripts and loads nothing, so a saved copy is complete.

use super::{Line, Locale, Transcript};
use crate::app::App;
use crate::attachments::read_preview;
use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Data;
use base64ct::{Base64, Encoding};
use knowledge::html::escape;
use node_sockets::site::site_clock::SiteClock;
use proto::ids::AttachmentId;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::time::Duration;

/// Limits for the pictures embedded in one page. The newest are embedded first; the rest appear only by name.
const PICTURES_MAX: usize = 100;
const PICTURES_BYTES_MAX: u64 = 4 << 20;
const PICTURES_TIMEOUT: Duration = Duration::from_secs(5);
/// The complete style sheet of the page. The response header allows no other.
const STYLE: &str = "body{font:16px/1.5 system-ui,sans-serif;max-width:44rem;margin:2rem auto;padding:0 1rem;color:#1a1a1a}\
h1{font-size:1.25rem}ol{list-style:none;padding:0}li{margin:0 0 1rem}b{margin-inline-end:.5rem}time{color:#666;font-size:.875rem}\
p{margin:.125rem 0;white-space:pre-wrap;overflow-wrap:anywhere}img{max-width:100%;border-radius:.5rem}pre{overflow-x:auto}div ol{list-style:decimal;padding-inline-start:2.5rem}div li{margin:0;white-space:pre-wrap}\
.note{background:#fff6d6;padding:.25rem .5rem}\
@media print{body{margin:0;max-width:none}li{break-inside:avoid}}";

/// `data:` URLs by attachment.
type Pictures = BTreeMap<AttachmentId, String>;

/// Returns the page as a download.
pub async fn respond(app: &Data<App>, transcript: &Transcript, reader: &Locale, clock: &SiteClock) -> HttpResponse {
    let mut pictures = Pictures::new();
    // After the timeout, the page has the pictures that were read so far.
    let _ = tokio::time::timeout(PICTURES_TIMEOUT, Box::pin(read_pictures(app, transcript, &mut pictures))).await;
    let style = Base64::encode_string(&Sha256::digest(STYLE.as_bytes()));
    let policy = format!("default-src 'none'; style-src 'sha256-{style}'; img-src data:; sandbox");
    let file = format!("attachment; filename=\"transcript-{}.html\"", transcript.session);
    HttpResponse::Ok()
        .content_type("text/html; charset=utf-8")
        .insert_header((header::CONTENT_SECURITY_POLICY, policy))
        .insert_header((header::CONTENT_DISPOSITION, file))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .body(render(transcript, reader, clock, &pictures))
}

async fn read_pictures(app: &Data<App>, transcript: &Transcript, pictures: &mut Pictures) {
    let mut bytes_left = PICTURES_BYTES_MAX;
    let files = transcript.lines.iter().rev().flat_map(|line| &line.attachments);
    for image in files.filter(|file| file.is_image()).take(PICTURES_MAX) {
        if let Some((media, bytes)) = read_preview(app, transcript.session, image, bytes_left).await {
            bytes_left = bytes_left.saturating_sub(bytes.len() as u64);
            pictures.insert(image.id, format!("data:{media};base64,{}", Base64::encode_string(&bytes)));
        }
    }
}

fn render(transcript: &Transcript, reader: &Locale, clock: &SiteClock, pictures: &Pictures) -> String {
    let texts = reader.texts;
    let line = |line: &Line| {
        let (class, mark) = match line.note || line.third_party {
            true => (" class=\"note\"", format!("<p><i>{}</i></p>", escape(texts.private))),
            false => ("", String::new()),
        };
        let text = line.markdown_html().unwrap_or_else(|| match &line.text {
            Some(text) => format!("<p dir=\"auto\">{}</p>", escape(text)),
            None => format!("<p><i>{}</i></p>", escape(texts.recalled)),
        });
        let mut files = String::new();
        for file in &line.attachments {
            files.extend(pictures.get(&file.id).map(|url| format!("<p><img src=\"{}\" alt=\"\"></p>", escape(url))));
            files.push_str(&format!("<p dir=\"auto\" class=\"file\">[{}]</p>", escape(&file.name)));
        }
        let (name, at, time) = (escape(&line.name), escape(&line.at), escape(&reader.time(line, clock)));
        format!("<li{class}><b><bdi>{name}</bdi></b><time datetime=\"{at}\">{time}</time>{mark}{text}{files}</li>\n")
    };
    let title = escape(&format!("{} {}", texts.transcript, transcript.name));
    let lines: String = transcript.lines.iter().map(line).collect();
    let cut = if transcript.cut { format!("<p>{}</p>\n", escape(texts.cut)) } else { String::new() };
    let head = format!("<title>{title}</title><style>{STYLE}</style>");
    document(texts.lang, &head, &format!("<h1>{title}</h1>\n{cut}<ol>\n{lines}</ol>"))
}

/// A whole HTML document in this language. `head` and `body` must be escaped already.
pub fn document(lang: &str, head: &str, body: &str) -> String {
    let dir = if lang == "ar" { "rtl" } else { "ltr" };
    let meta = "<meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">";
    // Mail programs drop the attributes of `html` more often than those of `body`.
    format!(
        "<!doctype html>\n<html lang=\"{lang}\"><head>{meta}{head}</head>\n<body dir=\"{dir}\">\n{body}</body></html>\n"
    )
}

#[cfg(test)]
mod tests {
    use super::super::lines;
    use super::super::tests::message;
    use super::*;
    use proto::ids::{AgentId, SessionId};
    use proto::log::command::Party;
    use proto::model::attachment::{Attachment, UrlSecret};
    use proto::model::email::EmailLanguage;

    /// Texts that try to inject scripts or markup into the page.
    const CORPUS: [&str; 14] = [
        "<script>alert(1)</script>",
        "<img src=x onerror=alert(1)>",
        "</p></li></ol><svg/onload=alert(1)>",
        "\"><iframe src=javascript:alert(1)>",
        "'-alert(1)-'",
        "<!--<img src=\"--><img src=x onerror=alert(1)//\">",
        "&lt;script&gt;alert(1)&lt;/script&gt;",
        "<style>@import 'http://x'</style>",
        "</title><script>alert(1)</script>",
        "<math><mtext></p><mglyph><style><!--</style><img title=\"--&gt;&lt;img src=1 onerror=alert(1)&gt;\">",
        "\u{0}<\u{0}script>",
        "{{constructor.constructor('alert(1)')()}}",
        "javascript:alert(1)",
        "＜script＞alert(1)＜/script＞",
    ];

    fn page_for(language: &str, zone: Option<&str>, party: Party, [site, name, text, file]: [&str; 4]) -> String {
        let mut lines = lines(&[message(1, party, text)], false, |_| name.to_owned());
        let (id, media, secret) = (AttachmentId(1), "text/plain".into(), UrlSecret([0; 16]));
        let file = Attachment { id, name: file.into(), media, bytes: 1, width: 0, height: 0, thumbnail: 0, secret };
        lines[0].attachments.push(file);
        let transcript =
            Transcript { site: String::new(), name: site.into(), session: SessionId(1), cut: false, lines };
        let reader = Locale::new(Some(language), zone, EmailLanguage::English);
        render(&transcript, &reader, &SiteClock::in_zone("Asia/Shanghai"), &Pictures::new())
    }

    #[test]
    fn page_uses_the_readers_language_and_time_zone() {
        for (language, zone, parts) in [
            ("en", None, [">23 November 2026, 16:00<", "dir=\"ltr\""]),
            ("en", Some("Nowhere/Town"), [">23 November 2026, 16:00<", "width=device-width"]),
            ("de-CH", Some("Europe/Zurich"), [">23.11.2026, 09:00<", "<h1>Chatverlauf: Shop</h1>"]),
            ("ar", Some("Asia/Dubai"), [">2026/11/23 12:00<", "dir=\"rtl\""]),
        ] {
            let page = page_for(language, zone, Party::Visitor, ["Shop", "Ada", "hello", "a.txt"]);
            assert!(parts.iter().all(|part| page.contains(part)), "{page}");
        }
    }

    #[test]
    fn agents_write_markdown_and_visitors_and_keys_plain_text() {
        let page = |party| page_for("en", None, party, ["s", "n", "**Run** C:\\dir\\*.txt", "f"]);
        assert!(page(Party::Agent(AgentId(4))).contains("<strong>Run</strong> C:\\dir\\*.txt"));
        assert!([Party::Visitor, Party::System].into_iter().all(|party| page(party).contains(">**Run** C:")));
    }

    #[test]
    fn transcript_shows_an_agents_text_as_typed() {
        for typed in channels::testing::TYPED_TEXTS {
            let page = page_for("en", None, Party::Agent(AgentId(4)), ["s", "n", typed, "f"]);
            // Only a list that starts with 1 becomes markup, and it shows the same number.
            let shown = page.replace("<ol><li>", "<p>1. ").replace("</li></ol><p>", "\n").replace("<br>", "\n");
            assert!(shown.contains(&format!("<p>{typed}</p>")), "{page}");
        }
    }

    #[test]
    fn hostile_names_and_texts_add_no_markup() {
        let tags = |html: &str| (html.matches('<').count(), html.matches('>').count(), html.matches('"').count());
        let usual = tags(&page_for("en", None, Party::Visitor, ["x"; 4]));
        for (hostile, at) in CORPUS.into_iter().flat_map(|hostile| (0..4).map(move |at| (hostile, at))) {
            let mut parts = ["x"; 4];
            parts[at] = hostile;
            let html = page_for("en", None, Party::Visitor, parts);
            assert_eq!((tags(&html), html.contains('\u{0}')), (usual, false), "{hostile}");
        }
        let kept = page_for("en", None, Party::Visitor, ["s", "n", "a < b && \"c\"\n你好 🙂", "f"]);
        assert!(kept.contains(">a &lt; b &amp;&amp; &quot;c&quot;\n你好 🙂</p>"), "{kept}");
    }
}
