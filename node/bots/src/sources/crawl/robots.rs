//! Reads a `robots.txt` file. Section numbers refer to RFC 9309.

use super::scope;
use url::Url;

/// The rest of a file is ignored. This is the least that section 2.5 allows.
const ROBOTS_BYTES_MAX: usize = 500 << 10;
/// The name in the node's `User-Agent` header.
const PRODUCT_TOKEN: &str = "everdesk";

/// The rules that apply to Everdesk. The default allows everything.
#[derive(Debug, Default)]
pub struct Robots {
    rules: Vec<Rule>,
    pub sitemaps: Vec<String>,
}

#[derive(Debug, Clone)]
struct Rule {
    /// The length of the pattern. The longest that matches decides.
    bytes: usize,
    allows: bool,
    /// The decoded text between the wildcards.
    pieces: Vec<String>,
    is_anchored: bool,
}

/// Whom the current group addresses.
#[derive(Default)]
struct Group {
    is_own: bool,
    is_general: bool,
    has_rules: bool,
}

impl Robots {
    pub fn parse(bytes: &[u8]) -> Robots {
        let text = String::from_utf8_lossy(&bytes[..bytes.len().min(ROBOTS_BYTES_MAX)]);
        let mut sitemaps = Vec::new();
        let mut own: Option<Vec<Rule>> = None;
        let mut general = Vec::new();
        let mut group = Group::default();
        for line in text.trim_start_matches('\u{feff}').split(['\n', '\r']) {
            let Some((name, value)) = line.split('#').next().and_then(|line| line.split_once(':')) else { continue };
            let value = value.trim();
            match name.trim().to_ascii_lowercase().as_str() {
                "sitemap" => sitemaps.push(value.to_owned()),
                "user-agent" => {
                    if group.has_rules {
                        group = Group::default();
                    }
                    let token = value.split(['/', ' ']).next().unwrap_or_default();
                    group.is_general |= token == "*";
                    group.is_own |= token.eq_ignore_ascii_case(PRODUCT_TOKEN);
                    own = own.or(group.is_own.then(Vec::new));
                }
                name @ ("allow" | "disallow") => {
                    group.has_rules = true;
                    let rule = (!value.is_empty()).then(|| Rule::new(value, name == "allow"));
                    general.extend(rule.clone().filter(|_| group.is_general));
                    own.iter_mut().filter(|_| group.is_own).for_each(|own| own.extend(rule.clone()));
                }
                _ => {}
            }
        }
        // The groups for a crawler replace those for `*` (section 2.2.1).
        Robots { rules: own.unwrap_or(general), sitemaps }
    }

    /// Of two equally long rules, the one that allows wins (section 2.2.2).
    pub fn allows(&self, url: &Url) -> bool {
        let path = decode(&url[url::Position::BeforePath..url::Position::AfterQuery]);
        let matching = self.rules.iter().filter(|rule| rule.matches(&path));
        matching.max_by_key(|rule| (rule.bytes, rule.allows)).is_none_or(|rule| rule.allows)
    }
}

impl Rule {
    fn new(pattern: &str, allows: bool) -> Rule {
        let pieces = pattern.strip_suffix('$').unwrap_or(pattern).split('*').map(decode).collect();
        Rule { bytes: decode(pattern).len(), allows, pieces, is_anchored: pattern.ends_with('$') }
    }

    /// Takes the first occurrence of each piece, which never needs backtracking.
    fn matches(&self, path: &str) -> bool {
        let Some((first, others)) = self.pieces.split_first() else { return false };
        let Some(rest) = path.strip_prefix(first.as_str()) else { return false };
        let Some((last, middle)) = others.split_last() else { return !self.is_anchored || rest.is_empty() };
        let rest = middle.iter().try_fold(rest, |rest, piece| Some(rest.split_once(piece.as_str())?.1));
        rest.is_some_and(|rest| if self.is_anchored { rest.ends_with(last) } else { rest.contains(last) })
    }
}

/// An escaped slash is not a slash.
fn decode(text: &str) -> String {
    scope::decode(&text.replace("%2f", "%2F").replace("%2F", "%252F"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the paths that the file allows.
    fn allowed(file: &str, paths: &str) -> String {
        let robots = Robots::parse(file.as_bytes());
        let allows = |path: &&str| robots.allows(&Url::parse(&format!("https://a.example{path}")).unwrap());
        paths.split(' ').filter(allows).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn longest_rule_decides_and_allow_wins_a_tie() {
        let file = "\u{feff}User-Agent: * # all\r\nAllow: /a/b\rdisallow : /a\nDisallow: /c\nAllow: /c\nDisallow:";
        assert_eq!(allowed(file, "/ /a /about /a/b/c /A /c"), "/ /a/b/c /A /c");
    }

    #[test]
    fn own_groups_replace_the_general_ones() {
        let general = "Disallow: /x\nUser-agent: *\nDisallow: /a\nUser-agent: EverdeskOther\nDisallow: /x\n";
        assert_eq!(allowed(general, "/a /b /x"), "/b /x");
        let own = "User-agent: EVERDESK/1.0\n\nUser-agent: other\nDisallow: /b\nUser-agent: everdesk\nDisallow: /c";
        assert_eq!(allowed(&format!("{general}{own}"), "/a /b /c /x"), "/a /x");
        assert_eq!(allowed(&format!("{general}User-agent: Everdesk"), "/a"), "/a");
    }

    #[test]
    fn patterns_have_wildcards_anchors_and_escapes() {
        let rules = ["*.pdf$", "/*/x*?s=", "/end$", "/帮助", "/%62az", "/star%2A", "/a%2fb"];
        let file = format!("User-agent: *\nDisallow: {}", rules.join("\nDisallow: "));
        assert_eq!(allowed(&file, "/a.pdf.pdf /a/xy?s=1 /end /%E5%B8%AE%E5%8A%A9/1 /baz /star* /a%2Fb"), "");
        let others = "/a.pdf?b /x?s=1 /ends /stars /a/b";
        assert_eq!(allowed(&file, others), others);
    }

    #[test]
    fn only_the_start_of_a_long_file_is_read() {
        let file = format!("User-agent: *\nDisallow: /a\n{}\nDisallow: /b", "#".repeat(ROBOTS_BYTES_MAX));
        assert_eq!(allowed(&file, "/a /b"), "/b");
    }
}
