//! Creates a Feishu approval when a conversation gets the label `refund`.
//!
//! The approval's `uuid` is the event's id. A retry therefore creates no second approval, and the site's Feishu channel
//! can add the result to the conversation as a note.

use everdesk_plugin::{Action, Input, Output, Request, Result, json};

/// Feishu's error code for a `uuid` that already has an approval.
const ALREADY_EXISTS: u32 = 60_012;

everdesk_plugin::export!(run);

fn run(input: &Input) -> Result<Output> {
    let event = &input.event;
    if event["kind"] != "label" || event["label"] != "refund" || event["on"] != true {
        return Ok(Output::default());
    }
    let Some(response) = input.responses.first() else { return request_token(input) };
    let body = response.json()?;
    if body["code"] != 0 && body["code"] != ALREADY_EXISTS {
        return Err(format!("Feishu error {}: {}", body["code"], body["msg"]).into());
    }
    if input.state == "token" {
        return create_approval(input, body["tenant_access_token"].as_str().ok_or("Feishu issued no token")?);
    }
    Ok(Action::Note("Requested a refund approval in Feishu.".into()).into())
}

fn request_token(input: &Input) -> Result<Output> {
    let body = json!({ "app_id": input.config("app_id")?, "app_secret": input.secret("app_secret")? });
    let request = Request::post_json(url(input, "auth/v3/tenant_access_token/internal"), &body);
    Ok(Output { state: json!("token"), ..request.into() })
}

fn create_approval(input: &Input, token: &str) -> Result<Output> {
    let details = format!("Refund for conversation {} on {}", input.session.id, input.session.site);
    let form = json!([{ "id": input.config("field_id")?, "type": "textarea", "value": details }]);
    let body = json!({
        "approval_code": input.config("approval_code")?,
        "open_id": input.config("open_id")?,
        "form": form.to_string(),
        "uuid": input.id,
    });
    let request = Request::post_json(url(input, "approval/v4/instances"), &body);
    Ok(Output { state: json!("approval"), ..request.header("authorization", format!("Bearer {token}")).into() })
}

fn url(input: &Input, path: &str) -> String {
    format!("{}/open-apis/{path}", input.config("base_url").unwrap_or("https://open.feishu.cn"))
}
