//! Converts the variables of a canned reply. Chatwoot's editor lists them in `constants/messages.js`, and its server
//! fills more of them as Liquid templates (`app/drops`).
//! Invariant: a converted text has only variables that Everdesk fills.

use super::convert::attribute_name;
use crate::check::DETAILS;
use proto::variables::TICKET_NUMBER;

/// Everdesk has only whole names.
const VARIABLES: [(&str, &[&str]); 6] = [
    ("visitor.name", &["contact.name", "contact.first_name", "contact.last_name", "conversation.contact_name"]),
    ("visitor.email", &["contact.email"]),
    ("visitor.phone", &["contact.phone", "contact.phone_number"]),
    ("agent.name", &["agent.name", "agent.first_name", "agent.last_name", "agent.available_name"]),
    (TICKET_NUMBER, &["conversation.id", "conversation.display_id"]),
    ("site", &["account.name"]),
];

/// # Errors
/// The variables and Liquid tags that Everdesk has no equivalent for.
pub fn convert(source: &str) -> Result<String, Vec<&str>> {
    let mut unknown: Vec<&str> = enclosed(source, "{%", "%}").map(|(_, tag)| tag).collect();
    let mut text = String::new();
    let mut done = 0;
    let mut previous = String::new();
    for (start, theirs) in enclosed(source, "{{", "}}") {
        let between = &source[done..start];
        let ours = variable(&theirs[2..theirs.len() - 2]).unwrap_or_default();
        if ours.is_empty() {
            unknown.push(theirs);
        }
        // A first name and a last name make one whole name.
        let is_same_name = ours.split('|').next() == previous.split('|').next() && ours.contains(".name");
        if !(is_same_name && between.trim_matches([' ', ',']).is_empty()) {
            text.extend([between, "{{", &ours, "}}"]);
        }
        done = start + theirs.len();
        previous = ours;
    }
    if unknown.is_empty() { Ok(text + &source[done..]) } else { Err(unknown) }
}

/// Returns each part from `open` to `close` inclusive, with its offset.
fn enclosed<'a>(text: &'a str, open: &'a str, close: &'a str) -> impl Iterator<Item = (usize, &'a str)> {
    let mut offset = 0;
    text.split_inclusive(close).filter_map(move |part| {
        let part_start = offset;
        offset += part.len();
        let start = part.strip_suffix(close)?.rfind(open)?;
        Some((part_start + start, &part[start..]))
    })
}

/// Converts `name`, `name | default: 'text'` or the older `name || 'text'`.
fn variable(theirs: &str) -> Option<String> {
    let (name, filter) = theirs.split_once('|').unwrap_or((theirs, ""));
    let name = match name.trim().strip_prefix("contact.custom_attribute.") {
        Some(attribute) => format!("visitor.{}", attribute_name(attribute, &DETAILS)),
        None => VARIABLES.iter().find(|(_, names)| names.contains(&name.trim()))?.0.to_owned(),
    };
    if filter.is_empty() {
        return Some(name);
    }
    let quoted = filter.strip_prefix('|').or(filter.trim().strip_prefix("default:"))?.trim();
    let fallback = ['\'', '"'].into_iter().find_map(|quote| quoted.strip_prefix(quote)?.strip_suffix(quote))?;
    (!fallback.contains(['|', '{', '}'])).then(|| format!("{name}|{fallback}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_with_an_equivalent_are_converted() {
        for (source, expected) in [
            ("#{{conversation.id}} for {{ contact.name }}", "#{{ticket.number}} for {{visitor.name}}"),
            ("Dear {{contact.first_name}} {{contact.last_name}},", "Dear {{visitor.name}},"),
            ("{{agent.last_name}}{{agent.first_name}}, {{account.name}}", "{{agent.name}}, {{site}}"),
            ("{{contact.last_name}} {{agent.name}}", "{{visitor.name}} {{agent.name}}"),
            ("{{contact.email}} {{contact.phone}}", "{{visitor.email}} {{visitor.phone}}"),
            ("{{contact.first_name | default: 'there'}}", "{{visitor.name|there}}"),
            ("{{contact.name || \"you\"}}", "{{visitor.name|you}}"),
            ("{{contact.custom_attribute.plan}}", "{{visitor.plan}}"),
            ("{{contact.custom_attribute.user}}", "{{visitor.chatwoot_user}}"),
            ("}} 好 {%} {{", "}} 好 {%} {{"),
        ] {
            assert_eq!(convert(source).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn other_variables_filters_and_tags_are_returned() {
        let unknown = ["{% if a %}", "{{contact.id}}", "{{agent.email}}", "{{contact.name | upcase}}", "{{}}"];
        assert_eq!(convert(&unknown.join(" {{contact.name}} ")), Err(unknown.to_vec()));
    }
}
