//! Tests of connection tests and welcomes. Their requests are compared with those of the platforms' SDKs.

use super::*;
use crate::platforms::api::recording::describe;
use crate::platforms::wechat::tests::{changed, entries, entry, replay};
use crate::testing::{Fixture, callback, ready};
use crate::{Failure, welcome, wire};
use serde_json::{Value, json};

const RECORDING: &str = include_str!("../recorded/setup.json");
const WECHAT: &str = include_str!("../recorded/wechat.json");

fn account_without_responses(platform: &str) -> Fixture {
    let spec = crate::platforms::by_name(platform).unwrap().spec();
    let values: Vec<_> =
        spec.fields.iter().map(|field| (field.name, if field.is_secret { "s3cret" } else { "1001" })).collect();
    let mut fixture = Fixture::new(platform, &values);
    fixture.account.settings.base_url = "http://127.0.0.1:9".into();
    fixture
}

/// An account whose first request gets the token `T1`, if its platform has tokens.
pub fn fixture(platform: &str) -> Fixture {
    let fixture = account_without_responses(platform);
    if matches!(platform, "wechat" | "wecom" | "feishu") {
        let token = json!({ "code": 0, "access_token": "T1", "tenant_access_token": "T1", "expires_in": 7_200, "expire": 7_200 });
        fixture.respond_json(200, token);
    }
    fixture
}

/// Checks that the requests after the one for a token begin with those of the SDK.
pub fn assert_calls(fixture: &Fixture, name: &str) {
    let theirs = entry(RECORDING, fixture.account.platform.spec().name, name)["calls"].as_array().unwrap().clone();
    let requests = fixture.requests();
    let ours: Vec<Value> = requests.iter().filter(|one| !one.uri().path().contains("token")).map(describe).collect();
    assert_eq!(ours[..theirs.len()], theirs[..]);
    assert!(name == "test" || ours.len() == theirs.len(), "{ours:?}");
}

fn test(fixture: &Fixture, responses: &[Value]) -> Result<Findings, Failure> {
    for response in responses {
        fixture.respond_json(200, response.clone());
    }
    ready(fixture.client().test("https://chat.example/callback"))
}

/// The codes of the findings, and whether the test passes.
fn codes(fixture: &Fixture, responses: &[Value]) -> (Vec<&'static str>, bool) {
    let findings = test(fixture, responses).unwrap();
    (findings.missing.iter().map(|finding| finding.code).collect(), findings.error().is_none())
}

#[test]
fn no_platform_passes_with_empty_responses() {
    for platform in ["wechat", "wecom", "feishu", "telegram", "whatsapp"] {
        let mut fixture = account_without_responses(platform);
        fixture.account.settings.fields.remove("waba_id");
        assert!(test(&fixture, &[json!({}), json!({})]).is_err(), "{platform}");
    }
}

#[test]
fn wechat_passes_only_with_the_permission_to_send() {
    let allowed = fixture("wechat");
    assert_eq!(codes(&allowed, &[json!({ "errcode": 40_003 })]), (vec![], true));
    assert_calls(&allowed, "test");
    assert_eq!(codes(&fixture("wechat"), &[json!({ "errcode": 48_001 })]), (vec!["wechat_send"], false));
    assert!(test(&fixture("wechat"), &[json!({ "errcode": 50_002 })]).is_err());
}

#[test]
fn wecom_without_an_id_lists_the_accounts_and_polls_nothing() {
    let list = [json!({ "account_list": [
        { "open_kfid": "wk1", "name": "售后", "manage_privilege": true },
        { "open_kfid": "1001", "name": "Other", "manage_privilege": false },
    ] })];
    let mut unset = fixture("wecom");
    unset.account.settings.fields.remove("open_kfid");
    assert!(ready(unset.client().poll("", "")).unwrap().events.is_empty() && unset.requests().is_empty());
    let findings = test(&unset, &list).unwrap();
    assert_eq!(
        (findings.missing[0].code, findings.accounts),
        ("wecom_choose", vec![("wk1".to_owned(), "售后".to_owned())])
    );
    assert_calls(&unset, "test");
    assert_eq!(codes(&fixture("wecom"), &list), (vec!["wecom_manage"], false));
    let managed = [json!({ "account_list": [{ "open_kfid": "1001" }] }), json!({ "errcode": 0 })];
    assert_eq!(codes(&fixture("wecom"), &managed), (vec![], true));
}

#[test]
fn feishu_names_each_missing_permission() {
    let scopes = |status: u8| {
        let names = ["im:message", "im:message.p2p_msg:readonly", "im:resource"];
        json!({ "code": 0, "data": { "scopes": names.map(|name| json!({ "scope_name": name, "grant_status": status })) } })
    };
    let (granted, bot) = (fixture("feishu"), json!({ "code": 0, "bot": { "open_id": "ou_bot" } }));
    assert_eq!(codes(&granted, &[scopes(1), bot]), (vec!["feishu_reactions", "feishu_contacts", "feishu_names"], true));
    assert_calls(&granted, "test");
    let error = test(&fixture("feishu"), &[scopes(2), json!({ "code": 11_205 })]).unwrap().error().unwrap();
    for missing in ["im:message.p2p_msg:readonly", "im:message:send_as_bot", "bot feature"] {
        assert!(error.contains(missing), "{error}");
    }
}

#[test]
fn whatsapp_checks_both_permissions_and_subscribes_the_app() {
    let error = |code: u32| json!({ "error": { "code": code } });
    let numbers = json!({ "data": [{ "id": "1001" }] });
    let ok = json!({ "success": true, "display_phone_number": "+1 555-0100" });
    let working = fixture("whatsapp");
    assert_eq!(codes(&working, &[error(100), numbers.clone(), ok.clone(), ok.clone(), ok.clone()]), (vec![], true));
    assert_calls(&working, "test");
    assert_eq!(
        codes(&fixture("whatsapp"), &[error(10), error(200)]),
        (vec!["whatsapp_send", "whatsapp_manage"], false)
    );
    assert_eq!(codes(&fixture("whatsapp"), &[error(100), error(100)]), (vec!["whatsapp_account"], false));
    assert!(test(&fixture("whatsapp"), &[error(190)]).is_err());
    assert!(test(&fixture("whatsapp"), &[error(100), numbers.clone(), ok.clone(), json!({}), ok.clone()]).is_err());

    let (overridden, apps) =
        (fixture("whatsapp"), json!({ "data": [{ "override_callback_uri": "https://a.example" }] }));
    assert_eq!(codes(&overridden, &[error(100), numbers, apps, ok.clone()]), (vec!["whatsapp_override"], true));
    assert!(overridden.requests()[1..].iter().all(|request| request.method() == "GET"));
    let mut older = fixture("whatsapp");
    older.account.settings.fields.remove("waba_id");
    assert_eq!(codes(&older, &[error(100), ok]), (vec!["whatsapp_unchecked"], true));
}

#[test]
fn telegram_reports_messages_that_it_cannot_deliver() {
    for (count, expected) in [(0, vec![]), (3, vec!["telegram_waiting"])] {
        let info =
            json!({ "ok": true, "result": { "pending_update_count": count, "last_error_message": "SSL error" } });
        assert_eq!(codes(&fixture("telegram"), &[info, json!({ "ok": true, "result": true })]), (expected, true));
    }
}

#[test]
fn a_wechat_follower_is_welcomed_only_in_time_and_with_a_text() {
    let follow = entry(WECHAT, "callbacks", "event");
    let (mut fixture, now_ms) = (fixture("wechat"), follow["now_ms"].as_u64().unwrap());
    assert!(!replay("wechat", &follow).unwrap().welcome.unwrap().is_due(now_ms));
    fixture.account.settings.welcome_text = "欢迎".into();
    fixture.account.secrets.insert("token".into(), wire::text(&follow["account"]["token"]));
    fixture.account.secrets.remove("aes_key");
    let request = callback("POST", &wire::text(&follow["query"]), &[], wire::text(&follow["body"]));
    let received = fixture.account.platform.receive(&fixture.account, &request, now_ms).unwrap().welcome.unwrap();
    assert!(received.is_due(now_ms) && !received.is_due(now_ms + 61_000));
    fixture.respond_json(200, json!({ "errcode": 0 }));
    assert_eq!(ready(welcome::send(&fixture.host, &fixture.client(), &received)), Ok(true));
    assert_calls(&fixture, "welcome");

    let unfollow = changed(follow.clone(), "/body", wire::text(&follow["body"]).replace("subscribe", "unsubscribe"));
    let messages = entries(WECHAT, "callbacks").into_iter().filter(|one| one["parsed"]["type"] != "event");
    assert!(messages.chain([unfollow]).all(|one| replay("wechat", &one).unwrap().welcome.is_none()));
}

#[test]
fn a_wecom_welcome_uses_the_code_of_its_event() {
    let mut fixture = fixture("wecom");
    fixture.account.settings.welcome_text = "欢迎".into();
    let entered = |code: &str| {
        let event = json!({ "event_type": "enter_session", "external_userid": "u1", "welcome_code": code });
        json!({ "msgtype": "event", "send_time": 100, "event": event })
    };
    fixture.respond_json(200, json!({ "msg_list": [entered(""), entered("c1")] }));
    let welcomes = ready(fixture.client().poll("", "")).unwrap().welcomes;
    assert_eq!((welcomes.len(), welcomes[0].at_ms), (1, 100_000));
    fixture.requests();
    fixture.respond_json(200, json!({ "errcode": 0 }));
    assert_eq!(ready(welcome::send(&fixture.host, &fixture.client(), &welcomes[0])), Ok(true));
    assert_calls(&fixture, "welcome");
}

fn coded_welcome() -> welcome::Welcome {
    welcome::Welcome { user: "u1".into(), code: "c1".into(), at_ms: 0, text: "欢迎".into() }
}

#[test]
fn only_a_repeated_event_has_the_key_of_an_earlier_welcome() {
    let account = fixture("wechat").account;
    let key = coded_welcome().key(&account);
    assert_eq!(coded_welcome().key(&account), key);
    for other in [
        welcome::Welcome { user: "u2".into(), ..coded_welcome() },
        welcome::Welcome { at_ms: 1_000, ..coded_welcome() },
        welcome::Welcome { text: "请留言".into(), ..coded_welcome() },
    ] {
        assert_ne!(other.key(&account), key);
    }
}

#[test]
fn a_blocked_user_gets_no_welcome() {
    let fixture = fixture("wecom");
    fixture.host.state().blocked_until_ms = Some(u64::MAX);
    assert_eq!(ready(welcome::send(&fixture.host, &fixture.client(), &coded_welcome())), Ok(false));
    assert!(fixture.requests().is_empty());
}

#[test]
fn a_refused_welcome_code_is_no_problem_of_the_account() {
    for (errcode, is_problem) in [(40_029, false), (48_002, true)] {
        let (fixture, coded) = (fixture("wecom"), coded_welcome());
        fixture.respond_json(200, json!({ "errcode": errcode }));
        let failure = ready(welcome::send(&fixture.host, &fixture.client(), &coded)).unwrap_err();
        assert_eq!(coded.is_account_problem(&failure), is_problem, "{failure}");
    }
}

#[test]
fn lark_is_a_built_in_host_only_for_feishu() {
    let is_built_in = |platform: &str, url: &str| {
        let mut account = fixture(platform).account;
        account.settings.base_url = url.into();
        account.has_built_in_host()
    };
    assert!(is_built_in("feishu", "https://open.larksuite.com/"));
    assert!(!is_built_in("feishu", "https://open.larksuite.com.example"));
    assert!(!is_built_in("telegram", "https://open.larksuite.com"));
}
