//! The body and seeds of the fuzz target `crawled_page`.

use super::robots::Robots;
use super::scope::{self, Scope};
use crate::sources::SourceSettings;
use url::Url;

/// Reads the bytes as a website's `robots.txt`, and as a page with links.
/// # Panics
/// Line endings change the rules, the longest rule does not decide, or a link leads to another origin.
pub fn run(bytes: &[u8]) {
    let root = Url::parse("https://shop.example/help/").expect("the URL is valid");
    check_robots(bytes, &root);

    let found = knowledge::page_links(bytes, None);
    let mut source = Scope::new(root.clone(), &SourceSettings { discover: true, ..SourceSettings::default() });
    source.limit_to_folder(&root, &found);
    let base = root.join(&found.base).unwrap_or_else(|_| root.clone());
    for url in found.links.iter().filter_map(|link| source.resolve(&base, &link.href)) {
        assert_eq!((url.origin(), url.fragment()), (root.origin(), None));
        let _ = (source.contains(&url), scope::query_names_page(&url), scope::without_tracking(url));
    }
}

fn check_robots(bytes: &[u8], root: &Url) {
    let url = |path: &str| root.join(path).expect("the path is valid");
    // Longer than this, the added rule could be beyond the part of the file that is read.
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(16 << 10)]);
    let robots = Robots::parse(text.as_bytes());
    let with_crlf = Robots::parse(text.replace('\n', "\r\n").as_bytes());
    for page in ["/", "/help/a.pdf", "/帮助/a%2Fb?s=1"].map(url) {
        assert_eq!(robots.allows(&page), with_crlf.allows(&page));
    }
    let longest = format!("/{}", "a".repeat(text.len()));
    let extended = Robots::parse(format!("{text}\nUser-agent: everdesk\nDisallow: {longest}").as_bytes());
    assert!(!extended.allows(&url(&longest)));
}

pub fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "\u{feff}User-agent: * # all\nDisallow: /*.pdf$\nAllow: /help/\nSitemap: https://shop.example/map.xml\n",
        "User-agent: other\nUser-agent: Everdesk/1.0\r\nDisallow: /%E5%B8%AE%E5%8A%A9/*%2f*?s=\nAllow:\n",
        "<html><base href=/help/faq/><meta http-equiv=refresh content='0; url=a.html'><nav><a href='../cart#top'>购物车</a>\
         </nav><a href='http://www.shop.example/help/?id=1&utm_source=a'>b</a><iframe src=//other.example/></iframe>",
        "<meta charset=gbk><meta name=robots content='noindex, follow'><area href=index.php?route=account/login>",
    ];
    seeds.map(Vec::from).into()
}
