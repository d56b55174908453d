//! Disarms links that the prompt did not supply. Injected instructions could otherwise put private data in a URL.
//! An unknown `[label](url)` becomes `[label] (url)`, which shows the address. An unknown web address also loses
//! its scheme, so it is displayed as text.

use std::collections::HashSet;

pub(super) struct LinkFilter {
    known: HashSet<String>,
    /// Dify and Coze cite their own knowledge, so their addresses stay clickable once they are visible.
    keeps_schemes: bool,
}

impl LinkFilter {
    pub fn new(link_source_text: &str, keeps_schemes: bool) -> Self {
        // Brackets may surround a URL or be part of it, so both readings are kept.
        let words =
            link_source_text.split(|c| !is_url_char(c)).chain(link_source_text.split(|c: char| !c.is_ascii_graphic()));
        // Email addresses and phone numbers count too, for `mailto:` and `tel:` links.
        let words = words.filter(|word| word.contains(|c: char| c == ':' || c == '@' || c.is_ascii_digit()));
        let bare = words.map(|word| trim(&word[find_scheme(word).map_or(0, |(start, _)| start)..]));
        let labeled = link_source_text.split("](").skip(1).filter_map(destination).map(|url| url.trim_end_matches('/'));
        Self { known: bare.chain(labeled).map(str::to_owned).collect(), keeps_schemes }
    }

    pub fn check(&self, word: &str) -> String {
        let mut parts = word.split("](");
        let mut checked = self.check_bare(parts.next().unwrap_or_default());
        for part in parts {
            match destination(part).filter(|url| self.is_known(url)) {
                Some(url) => checked.extend(["](", url, &self.check_bare(&part[url.len()..])]),
                None => checked.extend(["] (", &self.check_bare(part)]),
            }
        }
        checked
    }

    fn is_known(&self, url: &str) -> bool {
        let address = url.strip_prefix("mailto:").or(url.strip_prefix("tel:")).unwrap_or(url);
        self.known.contains(url.trim_end_matches('/')) || self.known.contains(address)
    }

    fn check_bare(&self, text: &str) -> String {
        if self.keeps_schemes {
            return text.to_owned();
        }
        let mut checked = String::new();
        // Brackets do not end a URL here, because a renderer may include them and what follows.
        let is_known = |url: &str| self.known.contains(trim(url));
        let mut rest = text;
        if find_scheme(text).is_some_and(|(start, _)| !is_known(&text[start..])) {
            while let Some((start, end)) = find_scheme(rest) {
                checked.push_str(&rest[..start]);
                // A space keeps the text on both sides from joining into a new link.
                if !checked.is_empty() && !checked.ends_with(['(', '[', '<', '"', '*', '`']) {
                    checked.push(' ');
                }
                rest = &rest[end..];
            }
        }
        checked + rest
    }
}

/// The URL in the text after `](`. Renderers disagree on where a URL with `(`, `\` or a space ends, so that is refused.
fn destination(text: &str) -> Option<&str> {
    let end = text.find(|c: char| "()\\".contains(c) || c.is_whitespace())?;
    text[end..].starts_with(')').then(|| &text[..end])
}

/// The start and end of the first `http://` or `https://`, in any case.
fn find_scheme(text: &str) -> Option<(usize, usize)> {
    text.match_indices("://").find_map(|(at, _)| {
        let start_of = |scheme: &str| {
            at.checked_sub(scheme.len())
                .filter(|&start| text.as_bytes()[start..at].eq_ignore_ascii_case(scheme.as_bytes()))
        };
        Some((start_of("https").or(start_of("http"))?, at + 3))
    })
}

fn is_url_char(c: char) -> bool {
    c.is_ascii_graphic() && !"<>\"`()[]".contains(c)
}

/// Removes the punctuation of the surrounding sentence, and a trailing slash.
fn trim(url: &str) -> &str {
    url.trim_end_matches(|c| !is_url_char(c) || ".,;:!?*'/".contains(c))
}
