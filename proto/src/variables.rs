//! Replaces variables such as `{{visitor.name}}` and `{{agent.name|our team}}` in the texts of a site.
//! Invariant: a value is inserted as it is; variables in it are not replaced.

use std::convert::Infallible;

/// The variable for the number of a conversation.
pub const TICKET_NUMBER: &str = "ticket.number";
/// The maximum length of a variable's name with its fallback, in bytes. Anything longer is ordinary text.
const NAME_BYTES_MAX: usize = 256;

/// Replaces the variables of a text. A variable without a value is replaced by its fallback, or removed.
pub fn fill(text: &str, value: impl Fn(&str) -> Option<String>) -> String {
    fill_or(text, value, |_| None)
}

/// Like [`fill`]. A variable with neither a value nor a fallback becomes its `default`.
pub fn fill_or(text: &str, value: impl Fn(&str) -> Option<String>, default: impl Fn(&str) -> Option<String>) -> String {
    let Ok(filled) = replace(text, value, |gap| Ok::<_, Infallible>(default(gap.name).unwrap_or_default()));
    filled
}

/// Fills in a reply that a person sends. `{{agent.name}}` without a value or fallback is the value of `{{site}}`. An unknown
/// variable in code stays as it is, because it is an example.
/// # Errors
/// The name of the first variable that has no value and no fallback, not even an empty one. Do not send the text.
pub fn fill_reply(text: &str, value: impl Fn(&str) -> Option<String>) -> Result<String, &str> {
    replace(text, &value, |Gap { name, variable, is_in_code }| {
        let site = if name == "agent.name" { value("site") } else { None };
        match site {
            Some(site) => Ok(site),
            None if variable.contains('|') => Ok(String::new()),
            None if is_in_code && !is_known(name) => Ok(["{{", variable, "}}"].concat()),
            None => Err(name),
        }
    })
}

/// Whether canned replies, macros and rules fill in this variable. Page data can have any name.
pub fn is_known(name: &str) -> bool {
    matches!(name, "site" | "agent.name" | TICKET_NUMBER)
        || name.strip_prefix("visitor.").is_some_and(|rest| !rest.is_empty())
}

/// Checks the texts of a canned reply, macro or rule. The variables of its `stored` texts pass, so that it stays editable.
/// # Errors
/// A message that names the first unknown variable and the valid ones.
pub fn check(texts: &[&str], stored: &[&str]) -> Result<(), String> {
    let is_stored = |name: &str| stored.iter().any(|text| names(text).any(|known| known == name));
    let unknown = texts.iter().flat_map(|text| names(text)).find(|name| !is_known(name) && !is_stored(name));
    let valid = "{{visitor.name}}, {{visitor.ATTRIBUTE}}, {{agent.name}}, {{site}} or {{ticket.number}}";
    unknown.map_or(Ok(()), |name| Err(format!("{{{{{name}}}}} is not a variable: use {valid}")))
}

/// The names of a text's variables, so that a caller reads only the values that it needs.
pub fn names(text: &str) -> impl Iterator<Item = &str> {
    with_fallbacks(text).map(|variable| variable.split_once('|').map_or(variable, |(name, _)| name.trim_end()))
}

/// The names of the variables that have no fallback, not even an empty one.
pub fn without_fallback(text: &str) -> impl Iterator<Item = &str> {
    with_fallbacks(text).filter(|variable| !variable.contains('|'))
}

/// A variable whose value and fallback are both missing or empty.
struct Gap<'a> {
    name: &'a str,
    /// The text between its braces.
    variable: &'a str,
    is_in_code: bool,
}

/// Replaces each variable by its value, or else its fallback, or else the result of `fill_gap`.
fn replace<'a, E>(
    text: &'a str,
    value: impl Fn(&str) -> Option<String>,
    fill_gap: impl Fn(Gap<'a>) -> Result<String, E>,
) -> Result<String, E> {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    let mut backticks = 0;
    while let Some((before, variable, after)) = split_at_variable(rest) {
        out.push_str(before);
        backticks += before.matches('`').count();
        let (name, fallback) = variable.split_once('|').unwrap_or((variable, ""));
        let name = name.trim();
        match value(name).filter(|found| !found.is_empty()) {
            Some(found) => out.push_str(&found),
            None if fallback.trim().is_empty() => {
                let is_in_code = backticks % 2 == 1 && after.contains('`');
                out.push_str(&fill_gap(Gap { name, variable, is_in_code })?);
            }
            None => out.push_str(fallback.trim()),
        }
        rest = after;
    }
    out.push_str(rest);
    Ok(out)
}

fn with_fallbacks(text: &str) -> impl Iterator<Item = &str> {
    let parts = std::iter::successors(split_at_variable(text), |&(_, _, after)| split_at_variable(after));
    parts.map(|(_, variable, _)| variable.trim())
}

/// The text before the first variable, the text between its braces, and the text after it.
fn split_at_variable(text: &str) -> Option<(&str, &str, &str)> {
    text.match_indices("{{").find_map(|(start, _)| {
        let (variable, after) = text[start + 2..].split_once("}}")?;
        (variable.len() <= NAME_BYTES_MAX && !variable.contains("{{")).then_some((&text[..start], variable, after))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known(name: &str) -> Option<String> {
        match name {
            "visitor.name" => Some("Ada".into()),
            "visitor.joke" => Some("{{agent.name}}".into()),
            "visitor.empty" => Some(String::new()),
            "agent.name" => Some("ann".into()),
            _ => None,
        }
    }

    #[test]
    fn unknown_variable_is_refused_unless_it_is_stored() {
        assert_eq!(check(&["{{ site }} {{agent.name|we}}", "{{visitor.plan}} {{ticket.number}}"], &[]), Ok(()));
        for name in ["customer.name", "visitor.", "agent.email"] {
            let text = format!("Hi {{{{{name}|you}}}}");
            let error = check(&["Hello", &text], &["{{other}}"]).unwrap_err();
            assert!(error.starts_with(&format!("{{{{{name}}}}} is not")) && error.contains("{{site}}"), "{error}");
            assert_eq!(check(&[&format!("{text}!")], &[&text]), Ok(()));
        }
    }

    #[test]
    fn first_name_is_an_attribute_and_is_not_guessed_from_the_name() {
        let text = "{{visitor.first_name|there}}";
        assert_eq!(fill(text, |name| (name == "visitor.name").then(|| "Dr. Jane Doe".to_owned())), "there");
        assert_eq!(fill(text, |name| (name == "visitor.first_name").then(|| "Mary Ann".to_owned())), "Mary Ann");
        assert_eq!(fill(text, |_| None), "there");
    }

    #[test]
    fn fallback_takes_precedence_over_the_default() {
        let filled = fill_or("{{agent.name|our team}}, {{agent.name}}", |_| None, |_| Some("ann".into()));
        assert_eq!(filled, "our team, ann");
    }

    #[test]
    fn names_are_those_of_variables_and_not_of_words() {
        assert!(names("Our website: {{ site | the shop }} {{visitor.website}} {{site").eq(["site", "visitor.website"]));
        assert_eq!(names("See our site").count(), 0);
    }

    #[test]
    fn only_variables_without_any_fallback_are_listed() {
        let long = "x".repeat(NAME_BYTES_MAX + 1);
        let text = "{{ visitor.name }} {{visitor.plan|free}} {{visitor.title|}} {{LONG}} {{site}} {{open";
        assert!(without_fallback(&text.replace("LONG", &long)).eq(["visitor.name", "site"]));
    }

    #[test]
    fn reply_is_refused_if_a_variable_would_leave_a_gap() {
        for (text, expected) in [
            ("Hi {{visitor.name}}{{visitor.age|}}, {{visitor.plan| free }}", Ok("Hi Ada, free")),
            ("{{visitor.joke}}", Ok("{{agent.name}}")),
            ("Write `{{ total }}`, `{{visitor.name}}`", Ok("Write `{{ total }}`, `Ada`")),
            ("Your order {{ visitor.order }}", Err("visitor.order")),
            ("Your order `{{visitor.order}}`", Err("visitor.order")),
            ("{{visitor.empty}}", Err("visitor.empty")),
            ("`a` {{customer.name}} `b`", Err("customer.name")),
            ("It`s {{customer.name}}", Err("customer.name")),
        ] {
            assert_eq!(fill_reply(text, known), expected.map(str::to_owned), "{text}");
        }
    }

    #[test]
    fn agent_without_a_name_replies_as_the_site() {
        let site = |name: &str| (name == "site").then(|| "Shop".to_owned());
        assert_eq!(fill_reply("{{agent.name}}, {{agent.name|we}}", site), Ok("Shop, we".to_owned()));
    }

    #[test]
    fn variables_are_replaced_once_and_unknown_ones_fall_back() {
        for (text, expected) in [
            ("Hello {{visitor.name}}, I am {{ agent.name }}.", "Hello Ada, I am ann."),
            ("Hello {{visitor.age|you}}{{visitor.empty| !}}", "Hello you!"),
            ("{{nothing}}", ""),
            ("{{visitor.joke}}", "{{agent.name}}"),
            ("{{{{visitor.name}}}}", "{{Ada}}"),
            ("{{visitor.name", "{{visitor.name"),
            ("{ {visitor.name}} {{", "{ {visitor.name}} {{"),
            ("你好 {{visitor.name}}，🙂{{agent.name}}", "你好 Ada，🙂ann"),
            ("", ""),
        ] {
            assert_eq!(fill(text, known), expected, "{text}");
        }
        let long = format!("{{{{{}}}}}", "x".repeat(NAME_BYTES_MAX + 1));
        assert_eq!(fill(&long, known), long);
    }
}
