//! Checks that a WhatsApp number may send, and subscribes the app to its business account.

use super::{GRAPH_VERSION, bearer, classify_error, number_url, parse_response};
use crate::check::PROBE_ID;
use crate::{Client, Failure, Findings, wire};
use serde_json::{Value, json};

pub(super) async fn run(client: &Client<'_>) -> Result<Findings, Failure> {
    let mut findings = Findings::default();
    // A token that may send gets an error about the message, which does not exist.
    let probe = json!({ "messaging_product": "whatsapp", "status": "read", "message_id": PROBE_ID });
    let response = client.fetch(wire::post_json(&number_url(client, "/messages"), bearer(client), &probe)?).await?;
    if lacks_permission(&wire::json(&response)?) {
        findings.require("whatsapp_send", "give the access token the permission whatsapp_business_messaging");
    } else if let Err(failure) = parse_response(&response)
        && !matches!(failure, Failure::Refused(..))
    {
        return Err(failure);
    }
    if client.account.get("waba_id").is_empty() {
        findings.recommend("whatsapp_unchecked", "enter waba_id, so that the test can subscribe the app to messages");
    } else {
        subscribe(client, &mut findings).await?;
    }
    Ok(findings)
}

async fn subscribe(client: &Client<'_>, findings: &mut Findings) -> Result<(), Failure> {
    let account = client.account;
    let url = |edge: &str| account.url(&format!("/{GRAPH_VERSION}/{}/{edge}", account.get("waba_id")));
    let response = client.fetch(wire::get(&url("phone_numbers"), bearer(client))?).await?;
    let numbers = wire::json(&response)?;
    if lacks_permission(&numbers) {
        findings.require("whatsapp_manage", "give the access token the permission whatsapp_business_management");
        return Ok(());
    }
    if numbers["error"]["code"] != 100 {
        parse_response(&response)?;
    }
    let has_number = list(&numbers["data"]).any(|number| number["id"] == account.get("phone_number_id"));
    if !has_number && numbers["paging"]["next"].is_null() {
        findings.require("whatsapp_account", "set waba_id to the business account that has this phone number");
        return Ok(());
    }
    let url = url("subscribed_apps");
    let apps = parse_response(&client.fetch(wire::get(&url, bearer(client))?).await?)?;
    // Subscribing again would remove the app's override.
    if list(&apps["data"]).any(|app| app["override_callback_uri"].is_string()) {
        findings
            .recommend("whatsapp_override", "the business account overrides a callback URL: check its subscriptions");
        return Ok(());
    }
    let mut request = wire::get(&url, bearer(client))?;
    *request.method_mut() = http::Method::POST;
    request.headers_mut().insert("content-length", http::HeaderValue::from_static("0"));
    let response = client.fetch(request).await?;
    if parse_response(&response)?["success"] == true { Ok(()) } else { Err(wire::unexpected(&response)) }
}

/// The first problem in a callback's statuses that an admin must fix, such as a failed payment.
pub(super) fn account_error(body: &Value, number: &str) -> Option<String> {
    let values = list(&body["entry"]).flat_map(|entry| list(&entry["changes"])).map(|change| &change["value"]);
    let ours = values.filter(|value| value["metadata"]["phone_number_id"] == number);
    let errors = ours.flat_map(|value| list(&value["statuses"])).flat_map(|status| list(&status["errors"]));
    errors.map(classify_error).find(|failure| matches!(failure, Failure::Setup(_))).map(|failure| failure.to_string())
}

fn lacks_permission(body: &Value) -> bool {
    matches!(body["error"]["code"].as_u64(), Some(3 | 10 | 200..300 | 131_005))
}

fn list(value: &Value) -> std::slice::Iter<'_, Value> {
    value.as_array().map_or(&[][..], Vec::as_slice).iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_status_about_the_account_is_its_error() {
        let error = |code: u32, number: &str| {
            let value =
                json!({ "metadata": { "phone_number_id": "1" }, "statuses": [{ "errors": [{ "code": code }] }] });
            account_error(&json!({ "entry": [{ "changes": [{ "value": value }] }] }), number)
        };
        assert!(error(131_042, "1").is_some_and(|detail| detail.contains("131042")));
        assert_eq!((error(131_047, "1"), error(131_042, "2")), (None, None));
    }
}
