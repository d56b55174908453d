//! Finds the JSON examples in the guides in `docs`, and pairs each with the route that precedes it.

/// The guides that document the site API. The examples run in this order, and later ones depend on earlier ones.
pub const GUIDES: [&str; 15] = [
    "REST.md",
    "api/accounts.md",
    "api/conversations.md",
    "api/tickets.md",
    "api/routing.md",
    "api/automation.md",
    "api/customers.md",
    "api/widget.md",
    "api/retention.md",
    "api/search.md",
    "operate/email.md",
    "reference/attachments.md",
    "reference/reports.md",
    "operate/archive.md",
    "reference/bots.md",
];

/// The method and path of a route, such as `PUT /v1/labels/{label}`.
fn route_of(code: &str) -> Option<(&str, &str)> {
    let (method, rest) = code.split_once(' ')?;
    let path = rest.split(['?', ' ']).next()?;
    (matches!(method, "GET" | "POST" | "PUT" | "DELETE") && path.starts_with("/v1/")).then_some((method, path))
}

/// An example: its line, its route and its text.
pub type Example<'a> = (usize, (&'a str, &'a str), String);

/// Returns the JSON code blocks, and the inline request bodies that follow a route and the word `with`.
pub fn examples(text: &str) -> Vec<Example<'_>> {
    let (mut found, mut route, mut block) = (Vec::new(), None, None::<(bool, String)>);
    for (line, number) in text.lines().zip(1..) {
        if let Some(kind) = line.strip_prefix("```") {
            block = match block.take() {
                None => Some((kind == "json", String::new())),
                Some((is_json, inner)) => {
                    if is_json {
                        found.push((number, route.expect("a JSON example must follow a route"), inner));
                    }
                    None
                }
            };
            continue;
        }
        if let Some((_, inner)) = &mut block {
            inner.push_str(line);
            inner.push('\n');
            continue;
        }
        let parts: Vec<&str> = line.split('`').collect();
        let mut is_body = false;
        for at in (1..parts.len()).step_by(2) {
            let (before, code) = (parts[at - 1], parts[at]);
            if let Some(named) = route_of(code) {
                (route, is_body) = (Some(named), true);
                continue;
            }
            is_body &= code.starts_with('{') && matches!(before, " with " | ", " | " or ");
            if let Some(route) = route.filter(|_| is_body) {
                found.push((number, route, code.to_owned()));
            }
        }
    }
    found
}
