//! What a crawler learns from a fetched file, apart from its entries.

use crate::read_fetched;
use knowledge::{Content, ImportOptions, gunzip, page_links};
use std::io::Write;

fn refusal(html: &str) -> String {
    let options = ImportOptions { headings: true, is_fetched: true, ..ImportOptions::default() };
    knowledge::parse(&options, html.as_bytes()).err().map(|error| error.to_string()).unwrap_or_default()
}

#[test]
fn links_come_from_the_whole_page_but_not_from_scripts() {
    let html = "<html><base href=/en/><meta http-equiv=Refresh content='0; URL=new'><nav><A HREF='a?b=1&amp;c'> Help <b>center</b></a>\
        </nav>Text<a href=#top>Up</a><script>'<a href=no>'</script><!-- <a href=no> --><footer><a href=/terms>条款</a>";
    let found = page_links(html.as_bytes(), None);
    let links: Vec<_> = found.links.iter().map(|link| [link.href.as_str(), link.text.as_str()]).collect();
    assert_eq!(links, [["new", ""], ["a?b=1&c", "Help center"], ["/terms", "条款"]]);
    assert_eq!(found.base, "/en/");
    assert_eq!(page_links("<a href=a>".repeat(6_000).as_bytes(), None).links.len(), 5_000);
}

#[test]
fn http_charset_precedes_the_meta_element() {
    for (http, meta) in [(Some("gbk"), "big5"), (None, "gb2312")] {
        let html = format!("<html><meta charset={meta}><h2>Open?</h2>发票<footer><a href=a>发票</a>");
        let bytes = encoding_rs::GBK.encode(&html).0;
        let options = ImportOptions { is_fetched: true, charset: http.map(Into::into), ..ImportOptions::default() };
        let imported = knowledge::parse(&options, &bytes).unwrap().imported;
        assert_eq!(imported.entries[0].1.answer, "发票");
        assert_eq!(page_links(&bytes, http).links[0].text, "发票");
    }
}

#[test]
fn robots_none_means_noindex_and_nofollow() {
    for (content, is_forbidden) in [("NONE", true), ("noarchive, none", true), ("max-image-preview:none", false)] {
        let html = format!("<html><meta name=robots content='{content}'><h2>Open?</h2>Yes<a href=a></a>");
        assert_eq!(read_fetched(&html).0 == Content::Unindexed, is_forbidden, "{content}");
        assert_eq!(page_links(html.as_bytes(), None).links.is_empty(), is_forbidden, "{content}");
    }
}

#[test]
fn a_page_without_content_is_refused_with_the_cause() {
    for body in
        ["<div id=app></div>", "<nav>Home</nav>Loading…", "<h1>Sorry</h1>Please turn on JavaScript to see the shop."]
    {
        let message = refusal(&format!("<html><title>Shop</title>{body}<script src=app.js></script>"));
        assert!(message.contains("needs JavaScript"), "{body}: {message}");
    }
    assert_eq!(refusal("<html><img src=a.png>"), "the page has no text to import");
    for body in ["<h2>Shipping</h2>3 days", "<h2>Do I need JavaScript?</h2>No"] {
        assert_eq!(refusal(&format!("<html>{body}<script src=app.js></script>")), "");
    }
}

#[test]
fn a_text_sitemap_has_nothing_but_addresses() {
    let addresses = vec!["https://a.example/a".to_owned(), "http://a.example/b".to_owned()];
    let text = format!("\u{feff}{}\r\n\r\n", addresses.join("\r\n"));
    assert_eq!(read_fetched(&text).0, Content::Sitemap { addresses, is_index: false });
    assert_eq!(read_fetched(text + "# Open?\nYes").0, Content::Document);
    assert!(refusal(&"https://a.example/\n".repeat(50_001)).contains("50000 addresses"));
}

#[test]
fn unpacking_stops_at_the_limit() {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(&[b'a'; 1_000]).unwrap();
    let packed = packed.finish().unwrap();
    assert_eq!(gunzip(&packed, 1_000).unwrap().len(), 1_000);
    assert!(gunzip(&packed, 999).is_err() && gunzip(&packed[..20], 1_000).is_err());
}
