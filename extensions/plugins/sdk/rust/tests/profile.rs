//! Tests the SDK's entry point for plug-ins that take a profile.

use everdesk_plugin::{Input, Profile, Session, call_with_profile, json};

#[test]
fn profile_arrives_beside_the_released_fields_of_a_session() {
    let run = |input: &Input, profile: &Profile| {
        // Released plug-ins may name every field, so this must keep compiling.
        let Session { id: _, site: _, visitor: _, labels: _, attributes } = &input.session;
        let user = profile.identity.as_ref().map_or("nobody", |identity| identity.user.as_str());
        Err(format!("{user} {}", attributes["plan"]).into())
    };
    let input = json!({ "session": { "identity": { "user": "mia" }, "attributes": { "plan": "pro" } } });
    assert_eq!(call_with_profile(run, input.to_string().as_bytes()), r#"{"error":"mia pro"}"#);
}
