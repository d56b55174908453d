//! Calls the APIs of WeChat and WeCom, which have the same conventions and one range of error codes.

use super::document;
use crate::wire::{self, text};
use crate::{Client, Failure, Token};
use host::Request;
use proto::model::channel::FailureReason;
use serde_json::Value;
use std::net::IpAddr;
use std::time::Duration;

/// WeCom has already accepted a message with this `msgid`.
const DUPLICATE_MSGID: i64 = 95033;
pub const NO_PERMISSION: &str = "the account lacks the permission for customer service messages";
/// The pause after a rate limit. Most of them are per minute.
const THROTTLED_PAUSE: Duration = Duration::from_secs(10);

/// The URL of a path under `/cgi-bin/`, with the access token.
pub async fn url(client: &Client<'_>, path: &str) -> Result<String, Failure> {
    Ok(client.account.url(&format!("/cgi-bin/{path}?access_token={}", wire::encode(&client.token().await?))))
}

pub async fn get(client: &Client<'_>, path: &str) -> Result<Value, Failure> {
    let url = url(client, path).await?;
    call(client, wire::get(&url, None)?).await
}

pub async fn post(client: &Client<'_>, path: &str, body: &Value) -> Result<Value, Failure> {
    let url = url(client, path).await?;
    call(client, wire::post_json(&url, None, body)?).await
}

/// Errors have status 200 and an `errcode`. Any other status comes from a gateway.
pub async fn call(client: &Client<'_>, request: Request) -> Result<Value, Failure> {
    let response = client.fetch(request).await?;
    let body = document::json(response.body()).filter(|_| response.status() == 200);
    check(body.ok_or_else(|| wire::unexpected(&response))?)
}

/// Sends a token request. `credentials` names the fields that an admin must check if it is refused.
pub async fn token(client: &Client<'_>, request: Request, credentials: &str) -> Result<Token, Failure> {
    let issued = call(client, request).await.map_err(|failure| match failure {
        Failure::Token(detail) | Failure::Refused(_, detail) => {
            Failure::Setup(format!("check {credentials}: {detail}"))
        }
        failure => failure,
    })?;
    let value = issued["access_token"].as_str().ok_or_else(|| Failure::retry("the platform issued no access token"))?;
    Ok(Token { value: value.into(), valid_for: Duration::from_secs(issued["expires_in"].as_u64().unwrap_or(0)) })
}

/// Returns a response unless it is an error.
pub fn check(body: Value) -> Result<Value, Failure> {
    let (code, message) = (text(&body["errcode"]).parse().unwrap_or(0), text(&body["errmsg"]));
    let explain = |what: &str| format!("{what} (error {code})");
    let refused = |reason, what: &str| Failure::Refused(reason, explain(what));
    Err(match code {
        0 | DUPLICATE_MSGID => return Ok(body),
        -1 => Failure::retry(explain("the platform is busy")),
        45009 | 45011 | 45033 => Failure::Retry(THROTTLED_PAUSE, explain("the platform's rate limit was reached")),
        40001 | 40014 | 42001 => Failure::Token(explain("the platform rejected the credentials")),
        40164 | 60020 => {
            let address = message.split([' ', ',']).find(|word| word.parse::<IpAddr>().is_ok());
            let address = address.unwrap_or("every node's address");
            Failure::Setup(explain(&format!("add {address} to the platform's IP allowlist, or send through a proxy")))
        }
        48001 | 48002 | 48004 | 48007 => Failure::Setup(explain(NO_PERMISSION)),
        95000 | 95004 => Failure::Setup(explain("the customer service account does not exist: check open_kfid")),
        45015 | 95002 => refused(FailureReason::WindowClosed, "the reply window has closed, or the visitor has left"),
        45047 | 95001 => refused(FailureReason::QuotaUsed, "no more messages are allowed until the visitor writes"),
        95013 | 95018 => refused(FailureReason::Other, "the session has ended, or is assigned to staff in WeCom"),
        40003 | 43004 => refused(FailureReason::Unreachable, "the visitor does not follow the account"),
        40007 => refused(FailureReason::Other, "the platform no longer has the file"),
        40004..=40006 | 40008..=40011 | 45001 | 45002 | 45007 => {
            refused(FailureReason::Unsupported, "the platform does not accept this type, size or length")
        }
        _ => {
            // A request id and a link follow the reason.
            let reason = message.split([',', ':']).next().unwrap_or_default();
            let reason = reason.trim_end_matches(" rid").trim_end_matches(" hint");
            refused(FailureReason::Other, &format!("the platform refused the request: {reason}"))
        }
    })
}
