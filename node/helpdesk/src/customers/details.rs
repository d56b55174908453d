//! Checks a customer's contact details, and derives the visitor that they identify.

use chat::text;
use node_base::http::problem::Problem;
use node_base::util::secrets;
use node_channels::mailer::address;
use proto::client::limits::ATTRIBUTE_BYTES_MAX;
use proto::ids::{SiteId, VisitorId};
use serde_json::Value;

/// Short internal numbers have three digits, and E.164 allows 15 plus an extension.
const PHONE_DIGITS: std::ops::RangeInclusive<usize> = 3..=24;

/// An attribute's name and its text; `None` removes the attribute.
pub type Detail = (String, Option<String>);

/// The visitor who has this user ID, email address or phone number. It is the same on every node.
pub fn derive_visitor_id(site: SiteId, kind: &str, value: &str) -> VisitorId {
    let hash = secrets::hash_token(&format!("{site} {kind} {value}"));
    VisitorId(u128::from_be_bytes(hash[..16].try_into().expect("a SHA-256 hash has 32 bytes")))
}

/// Derives the visitor from the first available of user ID, email address and phone number. The last two are normalized
/// first. People share phones, so the name is part of a number's identity.
pub fn visitor_of(site: SiteId, details: &[Detail]) -> Option<VisitorId> {
    ["user", "email", "phone"].into_iter().find_map(|kind| {
        let value = value_of(details, kind)?;
        let key = match kind {
            "email" => value.to_lowercase(),
            "phone" => match value_of(details, "name") {
                Some(name) => format!("{} {}", digits(value), comparable_name(name)),
                None => digits(value),
            },
            _ => value.to_owned(),
        };
        Some(derive_visitor_id(site, kind, &key))
    })
}

pub fn value_of<'a>(details: &'a [Detail], name: &str) -> Option<&'a str> {
    details.iter().find(|(known, _)| known == name)?.1.as_deref()
}

/// A person's name without case, accents and spaces.
pub fn comparable_name(name: &str) -> String {
    text::folded(name).split_whitespace().collect()
}

pub fn digits(phone: &str) -> String {
    text::folded(phone).chars().filter(char::is_ascii_digit).collect()
}

/// Validates the value of `user` or of a contact detail. Null and blank strings have no text.
pub fn checked_detail(name: &str, value: &Value) -> Result<Detail, Problem> {
    let refused = |reason: &str| Problem::refused(format!("{name}: {reason}"));
    let value = match value {
        Value::Null => "",
        Value::String(text) => text.trim(),
        _ => return Err(refused("must be a string")),
    };
    match name {
        _ if value.is_empty() => Ok((name.to_owned(), None)),
        _ if value.len() > ATTRIBUTE_BYTES_MAX || value.chars().any(char::is_control) => {
            Err(refused("must be one line of at most 256 bytes"))
        }
        "email" if address(value).is_none() => Err(refused("must be an email address, such as ada@example.com")),
        // Spreadsheets save long numbers in a form like 1.38E+10, which loses digits.
        "phone" if !PHONE_DIGITS.contains(&digits(value).len()) || value.to_lowercase().contains("e+") => {
            Err(refused("must be a phone number, such as +1 202 555 0147"))
        }
        _ => Ok((name.to_owned(), Some(value.to_owned()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn spellings_of_one_address_or_number_identify_one_visitor() {
        let visitor = |name: &str, value: &str| visitor_of(SiteId(1), &[checked_detail(name, &json!(value)).unwrap()]);
        assert_eq!(visitor("email", " Ada@Example.com "), visitor("email", "ada@example.com"));
        assert_eq!(visitor("phone", "+1 (202) 555-0147"), visitor("phone", "１２０２５５５０１４７"));
        assert_ne!(visitor("user", "123"), visitor("phone", "123"));
        assert_eq!(visitor("name", "Ada"), None);
    }

    #[test]
    fn people_with_one_phone_differ_by_name() {
        let visitor = |name: &str| {
            let details = [("name", name), ("phone", "555 0100")];
            visitor_of(SiteId(1), &details.map(|(name, value)| checked_detail(name, &json!(value)).unwrap()))
        };
        assert_eq!(visitor("Zoë  Lee"), visitor("zoe lee"));
        assert_ne!(visitor("Zoe Lee"), visitor("Tom Lee"));
    }

    #[test]
    fn an_invalid_detail_is_refused_with_its_name() {
        let long = json!("x".repeat(257));
        for (name, value) in [
            ("email", json!("ada@")),
            ("phone", json!("1.38E+10")),
            ("phone", json!("none")),
            ("name", json!("a\nb")),
            ("name", long),
            ("name", json!(7)),
        ] {
            assert!(checked_detail(name, &value).unwrap_err().detail.starts_with(name), "{value}");
        }
    }
}
