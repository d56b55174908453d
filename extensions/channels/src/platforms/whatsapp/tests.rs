//! Tests of WhatsApp against pywa.

use super::*;
use crate::inbound::Outcome;
use crate::platforms::api::recording::{Recording, store};
use crate::testing::{SESSION, file_part, ready, text_part};
use crate::{Content, InboundEvent, Reference};
use proto::log::command::{Command, Party};

const USER: &str = "BR.1234567890";
const WA_ID: &str = "551187654321";

fn recording() -> Recording {
    Recording::new("whatsapp", include_str!("../../../recorded/whatsapp.json"))
}

/// The only entry of a recorded webhook.
fn entry(name: &str) -> Value {
    let body = wire::text(&recording().find("callbacks", name)["body"]);
    serde_json::from_str::<Value>(&body).unwrap()["entry"][0].take()
}

/// The events of a recorded webhook after a change to its `value`.
fn changed(name: &str, change: impl FnOnce(&mut Value)) -> Vec<InboundEvent> {
    let mut entry = entry(name);
    change(&mut entry["changes"][0]["value"]);
    events::parse(&json!({ "entry": [entry] }), "1001")
}

#[test]
fn webhook_verification_and_parsing_match_pywa() {
    recording().check_callbacks();
    assert_eq!(recording().inbound("challenge").response.body(), b"4711");
}

#[test]
fn other_content_becomes_a_text_a_file_or_a_placeholder() {
    let recording = recording();
    let file = |name: &str| Content::Message {
        text: String::new(),
        files: vec![Media { id: "800".into(), name: name.into() }],
    };
    assert_eq!(recording.event("voice").content, file("audio.ogg"));
    assert_eq!(recording.event("document").content, file("a.pdf"));
    assert_eq!(recording.event("location").content, Content::text("[Location 52.52, 13.405] Shop"));
    assert_eq!(recording.event("contacts").content, Content::text("[Contact] Bo +15550101"));
    assert_eq!(recording.event("sticker").content, file("sticker.webp"));
}

#[test]
fn a_reaction_to_an_unknown_message_is_one_note_and_no_customer() {
    let (recording, fixture) = (recording(), recording().fixture());
    let unknown = ready(crate::inbound::store(&fixture.host, &fixture.client(), recording.event("reaction")));
    assert!(matches!(unknown, Ok(Outcome::LeftOut(_))), "{unknown:?}");
    assert!(fixture.host.state().links.is_empty());
    let mut events = ["text", "reaction", "reaction"].map(|name| recording.event(name));
    events[0].id = "not the target".into();
    let stored = store(&fixture, events);
    assert_eq!(stored.len(), 2);
    assert!(stored[1].contains("Note") && stored[1].contains("reacted to a message with 👍"), "{stored:?}");
}

#[test]
fn forms_notices_and_unreadable_messages_are_kept() {
    let content = |message: Value| changed("text", |value| value["messages"] = json!([message])).remove(0).content;
    let reply = json!({ "response_json": r#"{"comment":"Late","flow_token":"t","stars":2}"# });
    let form = json!({ "id": "m", "type": "interactive", "interactive": { "type": "nfm_reply", "nfm_reply": reply } });
    assert_eq!(content(form), Content::text("[Form]\ncomment: Late\nstars: 2"));
    for kind in ["system", "reaction", "edit", "request_welcome"] {
        assert!(matches!(content(json!({ "id": "m", "type": kind })), Content::Remark(_)), "{kind}");
    }
    assert_eq!(content(json!({ "id": "m" })), Content::Unsupported("message".into()));
}

#[test]
fn orders_and_questions_name_their_products() {
    let content = |message: Value| changed("text", |value| value["messages"] = json!([message])).remove(0).content;
    let items = json!([
        { "product_retailer_id": "mug", "quantity": 2, "item_price": 9.5, "currency": "EUR" },
        { "product_retailer_id": "spoon", "quantity": "1", "item_price": "3", "currency": "EUR" },
    ]);
    let listed = "[Order from the catalog 77]\n2 × mug at 9.5 EUR\n1 × spoon at 3 EUR";
    for (note, expected) in [("", listed.to_owned()), ("A gift", format!("{listed}\nA gift"))] {
        let order = json!({ "catalog_id": "77", "text": note, "product_items": items });
        assert_eq!(content(json!({ "id": "m1", "type": "order", "order": order })), Content::text(expected));
    }
    let context = json!({ "referred_product": { "catalog_id": "77", "product_retailer_id": "mug" } });
    let question = json!({ "id": "m2", "type": "text", "text": { "body": "In stock?" }, "context": context });
    assert_eq!(content(question), Content::text("[About the product mug]\nIn stock?"));
}

#[test]
fn quotes_ads_forwards_and_reactions_are_context() {
    let context = |message: Value| changed("text", |value| value["messages"] = json!([message])).remove(0).context;
    let ad = json!({ "ctwa_clid": "c", "headline": "Mugs", "source_url": "https://ad.example" });
    let found = context(json!({ "id": "m", "referral": ad, "context": { "forwarded": true, "id": "wamid.out" } }));
    let details =
        "It was forwarded.\nThe visitor came from an ad or a post:\nheadline: Mugs\nsource url: https://ad.example";
    assert_eq!((found.quoted.as_str(), found.details.as_str()), ("wamid.out", details));
    let found = context(json!({ "id": "m", "type": "reaction", "reaction": { "message_id": "a", "emoji": "👍" } }));
    assert_eq!((found.quoted.as_str(), found.reaction.as_deref()), ("a", Some("👍")));
}

#[test]
fn a_caption_is_sent_as_by_pywa() {
    let (recording, fixture) = (recording(), recording().fixture());
    fixture.respond_json(200, json!({ "id": "900" }));
    fixture.respond_json(200, json!({ "messages": [{ "id": "wamid.out" }] }));
    let part = Part { caption: "A map".into(), ..file_part("a", "image/png", b"bytes") };
    ready(fixture.client().send(USER, &part)).unwrap();
    recording.check_requests(&fixture, "caption");
}

#[test]
fn events_for_other_phone_numbers_are_skipped() {
    assert_eq!(changed("text", |value| value["metadata"]["phone_number_id"] = json!("1002")), []);
}

#[test]
fn sent_messages_match_pywa() {
    let (recording, fixture) = (recording(), recording().fixture());
    let send = |name, to, part: Part| {
        fixture.respond_json(200, json!({ "messages": [{ "id": "wamid.out" }] }));
        assert_eq!(ready(fixture.client().send(to, &part)).unwrap(), "wamid.out");
        assert!(
            fixture.host.state().requests.iter().all(|sent| sent.headers()["authorization"] == "Bearer test-access")
        );
        recording.check_requests(&fixture, name);
    };
    send("text", USER, text_part("Olá", &[]));
    send("text to a number", WA_ID, text_part("Olá", &[]));
    send("buttons", USER, text_part("OK?", &["Yes", "No"]));
    send("list", USER, text_part("Which?", &["A", "B", "C", "D"]));
    for media in ["image/png", "audio/ogg", "video/mp4", "application/pdf"] {
        fixture.respond_json(200, json!({ "id": "900" }));
        send(media, USER, file_part("a", media, b"bytes"));
    }
}

#[test]
fn sent_template_matches_pywa() {
    let (recording, mut fixture) = (recording(), recording().fixture());
    let fields = [("template_name", "follow_up"), ("template_language", "en_US")];
    fixture.account.settings.fields.extend(fields.map(|(name, value)| (name.into(), value.into())));
    fixture.respond_json(200, json!({ "messages": [{ "id": "wamid.out" }] }));
    assert_eq!(ready(fixture.client().send_template(USER, &text_part("", &[]).reference())).unwrap(), "wamid.out");
    recording.check_requests(&fixture, "template");
}

#[test]
fn choices_become_buttons_only_within_the_limits() {
    let label = |length| vec!["é".repeat(length)];
    assert_eq!([20, 21].map(|length| interactive("OK?", &label(length))["type"].take()), ["button", "list"]);
    assert!(has_buttons(&"a".repeat(1_024), &label(24)));
    assert!(!has_buttons(&"a".repeat(1_025), &label(1)) && !has_buttons("OK?", &label(25)));
    assert!(!has_buttons("OK?", &["Yes".into(), "Yes".into()]));
}

#[test]
fn error_classification_matches_pywa() {
    let (recording, fixture) = (recording(), recording().fixture());
    for error in recording.list("errors") {
        fixture.respond_json(400, json!({ "error": { "code": error["code"], "message": "Bad test-access" } }));
        let failure = ready(fixture.client().send(USER, &text_part("Hi", &[]))).unwrap_err();
        assert!(failure.to_string().contains("Bad ***"), "{failure}");
        let (key, expected) = match failure {
            Failure::Setup(_) | Failure::Token(_) => ("group", "AuthorizationError"),
            Failure::Retry(..) => ("group", "ThrottlingError"),
            Failure::Refused(FailureReason::WindowClosed, _) => ("class", "ReEngagementMessage"),
            Failure::Refused(FailureReason::Unreachable, _) => ("class", "MessageUndeliverable"),
            Failure::Refused(FailureReason::Unsupported, _) => ("class", "UnsupportedMessageType"),
            Failure::Refused(..) => ("class", "InvalidParameter"),
        };
        assert_eq!(error[key], expected, "{error}");
    }
}

#[test]
fn the_connection_test_reports_a_wrong_number_and_retries_a_gateway_error() {
    let fixture = recording().fixture();
    fixture.respond_json(200, json!({ "id": "1001", "display_phone_number": "+1 555-0100" }));
    fixture.respond_json(400, json!({ "error": { "code": 100, "error_subcode": 33 } }));
    fixture.respond(502, &[], "<html>");
    let results = [(); 3].map(|()| ready(fixture.client().connect("")));
    assert!(matches!(results, [Ok(()), Err(Failure::Setup(_)), Err(Failure::Retry(..))]), "{results:?}");
}

#[test]
fn each_download_requests_a_new_url() {
    let fixture = recording().fixture();
    let Content::Message { files, .. } = recording().event("image").content else { panic!("not a message") };
    let [expired, fresh] = [("old", 404), ("new", 200)].map(|(path, status)| {
        fixture.respond_json(200, json!({ "url": format!("http://127.0.0.1:9/{path}") }));
        fixture.respond(status, &[], "bytes");
        ready(fixture.client().download(&files[0]))
    });
    assert!(matches!(expired, Err(Failure::Retry(..))), "{expired:?}");
    assert_eq!(fresh, Ok(File { name: "image.jpeg".into(), bytes: b"bytes".into() }));
    let sent = fixture.requests();
    assert_eq!(
        sent.iter().map(|sent| sent.uri().path()).collect::<Vec<_>>(),
        ["/v26.0/800", "/old", "/v26.0/800", "/new"]
    );
    assert!(sent.iter().all(|sent| sent.headers()["authorization"] == "Bearer test-access"));
}

#[test]
fn bad_items_and_lost_files_do_not_block_the_rest() {
    let fixture = recording().fixture();
    let events = changed("image", |value| {
        value["messages"] = json!([7, { "id": "a" }, { "id": "b", "from_user_id": USER, "type": "hologram" }, value["messages"][0].take()]);
    });
    fixture.respond_json(400, json!({ "error": { "code": 100, "error_subcode": 33 } }));
    let note = "[The file image.jpeg could not be stored: WhatsApp no longer has it]";
    assert_eq!(store(&fixture, events), ["[Unsupported hologram]", "Look", note]);
}

#[test]
fn group_messages_are_listed_without_their_sender() {
    let fixture = recording().fixture();
    let event = changed("text", |value| value["messages"][0]["group_id"] = json!("g1")).remove(0);
    let outcome = ready(crate::inbound::store(&fixture.host, &fixture.client(), event));
    assert!(matches!(outcome, Ok(Outcome::LeftOut(crate::LeftOut { session: None, .. }))), "{outcome:?}");
    assert!(fixture.host.state().links.is_empty());
}

#[test]
fn edits_and_deletions_reference_the_original() {
    let [original, edit, revoke] = ["text", "edit", "revoke"].map(|name| recording().event(name));
    assert!(original.id != edit.id && original.id != revoke.id);
    assert_eq!(edit.content, Content::Edit { target: original.id.clone(), text: "Hello".into() });
    assert_eq!(revoke.content, Content::Recall { target: original.id });
}

#[test]
fn echo_is_stored_as_outgoing_message() {
    let (recording, fixture) = (recording(), recording().fixture());
    store(&fixture, ["text", "echo"].map(|name| recording.event(name)));
    let stored = fixture.host.state().events.clone();
    let [Command::Send { session: visitor_session, .. }, Command::Send { session, from, .. }] = &stored[..] else {
        panic!("{stored:?}")
    };
    assert_eq!((session, *from), (visitor_session, Party::System));
}

#[test]
fn every_entry_is_parsed_and_statuses_reference_sent_message() {
    let entries = ["read", "text", "sent", "delivered", "failed"].map(entry);
    let events = events::parse(&json!({ "entry": entries }), "1001");
    let target = Reference { session: Some(SESSION), seq: 5, attempt: 0 };
    let expected = [
        Content::Receipt { target, is_read: true },
        Content::text("Olá 😀"),
        Content::Receipt { target, is_read: false },
        Content::Failed {
            target,
            reason: FailureReason::WindowClosed,
            detail: "WhatsApp error 131047: 24 hours".into(),
        },
    ];
    assert_eq!(events.into_iter().map(|event| event.content).collect::<Vec<_>>(), expected);
    assert_eq!(changed("read", |value| value["statuses"][0]["biz_opaque_callback_data"] = json!("campaign.7")), []);
}

#[test]
fn user_id_falls_back_to_unmodified_wa_id() {
    let [with_number, without] = ["text", "no number"].map(|name| recording().event(name).from);
    assert_eq!([&with_number.user, &without.user], [USER, USER]);
    assert!(with_number.facts.contains(&("phone", format!("+{WA_ID}"))));
    for from in [WA_ID, "5511987654321"] {
        let events = changed("text", |value| {
            value["contacts"][0]["user_id"].take();
            (value["messages"][0]["from_user_id"], value["messages"][0]["from"]) = (Value::Null, json!(from));
        });
        assert_eq!([&events[0].from.user, &events[0].from.to.address], [WA_ID, WA_ID]);
    }
}

#[test]
fn users_in_one_webhook_are_not_mixed_up() {
    let events = changed("text", |value| {
        let [first, second] = ["1555", "1666"].map(|from| json!({ "id": from, "from": from, "type": "poll" }));
        (value["messages"], value["contacts"]) = (json!([first, second]), json!([{ "wa_id": "1666" }]));
    });
    assert_eq!([&events[0].from.user, &events[1].from.user], ["1555", "1666"]);
}

#[test]
fn a_changed_number_gets_a_session_only_for_a_known_customer() {
    let system = json!({ "type": "user_changed_user_id", "user_id": "BR.2", "previous_user_id": USER });
    let notice = json!({ "id": "m", "from_user_id": "BR.2", "type": "system", "system": system });
    let event = changed("text", |value| value["messages"] = json!([notice])).remove(0);
    assert_eq!(event.content, Content::Successor { previous: USER.into() });
    let fixture = recording().fixture();
    store(&fixture, [event.clone()]);
    assert!(fixture.host.state().links.is_empty());
    store(&fixture, [recording().event("text"), event]);
    assert_eq!(fixture.host.state().links.last().unwrap().1.address, "BR.2");
}

#[test]
fn a_receipt_for_a_phone_number_opens_the_users_own_session_once() {
    let fixture = recording().fixture();
    fixture.host.state().links.push((SESSION, Default::default()));
    store(&fixture, ["delivered", "read"].map(|name| recording().event(name)));
    let addresses: Vec<String> = fixture.host.state().links.iter().map(|(_, to)| to.address.clone()).collect();
    assert_eq!(addresses, ["", USER]);
}
