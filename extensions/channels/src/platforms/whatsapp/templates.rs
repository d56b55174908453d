//! Lists the approved templates of a WhatsApp Business Account.

use super::{GRAPH_VERSION, bearer, parse_response};
use crate::templates::Template;
use crate::wire::{self, encode, text};
use crate::{Client, Failure};

/// With 100 on a page, this covers WhatsApp's limit of 6,000 templates.
const PAGES_MAX: usize = 60;

pub(super) async fn list(client: &Client<'_>, name: &str) -> Result<Vec<Template>, Failure> {
    let waba_id = encode(client.account.get("waba_id"));
    if waba_id.is_empty() {
        return Err(Failure::Setup("waba_id is not set: an admin must enter it in the channel's settings".into()));
    }
    let parameter =
        |key: &str, value: &str| if value.is_empty() { String::new() } else { format!("&{key}={}", encode(value)) };
    let (fields, name) = (parameter("fields", "name,language,category,components"), parameter("name", name));
    let (mut templates, mut after) = (Vec::new(), String::new());
    for _ in 0..PAGES_MAX {
        let path =
            format!("/{GRAPH_VERSION}/{waba_id}/message_templates?limit=100{after}{fields}&status=APPROVED{name}");
        let response = client.fetch(wire::get(&client.account.url(&path), bearer(client))?).await?;
        if wire::json(&response)?["error"]["code"] == 100 {
            return Err(Failure::Setup("waba_id is wrong, or the token lacks whatsapp_business_management".into()));
        }
        let page = parse_response(&response)?;
        templates.extend(page["data"].as_array().into_iter().flatten().map(Template::parse));
        after = parameter("after", &text(&page["paging"]["cursors"]["after"]));
        if page["paging"]["next"].is_null() || after.is_empty() {
            return Ok(templates);
        }
    }
    Err(Failure::Setup("the account has too many templates to list".into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outbound::{Piece, Step};
    use crate::platforms::api::recording::Recording;
    use crate::testing::{SESSION, ready, text_part};
    use proto::log::command::{Command, Event, EventBody};
    use serde_json::{Value, json};

    fn recording() -> Recording {
        Recording::new("whatsapp", include_str!("../../../recorded/whatsapp.json"))
    }

    /// A template as pywa defines it.
    fn template(name: &str) -> Template {
        Template::parse(recording().find("templates", name))
    }

    fn fill(template: &Template, values: &[(&str, &str)]) -> Result<Event, String> {
        let values = values.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let Command::Send { from, device, cid, text, .. } = template.message(SESSION, &values, "key")? else {
            panic!("not a message")
        };
        let body = EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() };
        Ok(Event { seq: 5, ts_ms: 0, body })
    }

    #[test]
    fn templates_are_listed_page_by_page_like_pywa() {
        let (recording, mut fixture) = (recording(), recording().fixture());
        assert!(matches!(ready(fixture.client().templates("")), Err(Failure::Setup(_))));
        fixture.account.settings.fields.insert("waba_id".into(), "2002".into());
        for (name, next) in [("shipped", json!("next")), ("reminder", Value::Null)] {
            let paging = json!({ "cursors": { "after": "QV==" }, "next": next });
            fixture.respond_json(200, json!({ "data": [recording.find("templates", name)], "paging": paging }));
        }
        let listed = ready(fixture.client().templates("e")).unwrap();
        recording.check_requests(&fixture, "list templates");
        assert_eq!(listed[0].variables, ["header.1", "1", "2", "button.1"]);
        assert_eq!(listed[1].variables, ["media.image", "name"]);
    }

    #[test]
    fn filled_templates_are_sent_like_pywa() {
        let (recording, fixture) = (recording(), recording().fixture());
        let shipped = [("header.1", "42"), ("1", "Mia"), ("2", "Note: {{1}}"), ("button.1", "x7")];
        let reminder = [("media.image", "https://shop.example/a.png"), ("name", "Mia")];
        for (name, values) in [("shipped", &shipped[..]), ("reminder", &reminder[..])] {
            let step = crate::templates::step(&fill(&template(name), values).unwrap());
            let Some(Step::Send { piece: Piece::FilledTemplate(content), .. }) = step else { panic!("{step:?}") };
            fixture.respond_json(200, json!({ "messages": [{ "id": "wamid.out" }] }));
            let reference = text_part("", &[]).reference();
            ready(fixture.client().send_filled_template("551187654321", &content, &reference)).unwrap();
            recording.check_requests(&fixture, name);
        }
    }

    #[test]
    fn values_that_whatsapp_would_refuse_are_refused_at_once() {
        let (reminder, image) = (template("reminder"), ("media.image", "https://shop.example/a.png"));
        for name in ["", "Mia\nbutton.0: x", "a     b", "a".repeat(1_025).as_str()] {
            assert!(fill(&reminder, &[image, ("name", name)]).is_err(), "{name}");
        }
        assert!(fill(&reminder, &[("media.image", "a.png"), ("name", "Mia")]).is_err());
        assert!(fill(&reminder, &[image, ("name", "Mia"), ("other", "x")]).is_err());
        let carousel = Template::parse(&json!({ "name": "c", "components": [{ "type": "CAROUSEL" }] }));
        assert!(fill(&carousel, &[]).is_err());
    }
}
