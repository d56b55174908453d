//! Tests renewal windows and replacement orders against a mock CA, because Debian's build of the Pebble test CA does
//! not support ACME Renewal Information (ARI).

use super::*;
use crate::https::family::Family;
use base64ct::{Base64UrlUnpadded, Encoding};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient, Identifier, Key};
use parking_lot::Mutex;
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use serde_json::{Value, json};
use std::pin::Pin;
use std::sync::Arc;

const DAY_MS: u64 = 86_400_000;

/// Suggests one window for every certificate, and rejects orders that replace one.
#[derive(Clone, Default)]
struct MockCa {
    window: Value,
    orders: Arc<Mutex<Vec<Value>>>,
}

impl MockCa {
    async fn account(&self) -> Account {
        let (builder, key) = (Account::builder_with_http(Box::new(self.clone())), Key::generate_pkcs8().unwrap().1);
        builder.from_parts("/account".into(), key, "/directory".into()).await.unwrap()
    }

    fn respond(&self, path: &str, body: &[u8]) -> (u16, Value) {
        match path {
            "/directory" => {
                (200, json!({"newNonce": "/nonce", "newAccount": "/new", "newOrder": "/order", "renewalInfo": "/ari"}))
            }
            "/order" => {
                let signed: Value = serde_json::from_slice(body).unwrap();
                let payload = Base64UrlUnpadded::decode_vec(signed["payload"].as_str().unwrap()).unwrap();
                let order: Value = serde_json::from_slice(&payload).unwrap();
                self.orders.lock().push(order.clone());
                match order.get("replaces") {
                    Some(_) => (409, json!({"type": "urn:ietf:params:acme:error:alreadyReplaced"})),
                    None => (201, json!({"status": "pending", "authorizations": [], "finalize": "/finalize"})),
                }
            }
            _ => (200, json!({"suggestedWindow": self.window})),
        }
    }
}

impl HttpClient for MockCa {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let (ca, (head, body)) = (self.clone(), request.into_parts());
        Box::pin(async move {
            let (status, body) = ca.respond(head.uri.path(), &body.collect().await.unwrap().to_bytes());
            let response = http::Response::builder().status(status).header("replay-nonce", "n");
            let response = response.header("location", "/order/1").header("retry-after", "120");
            Ok(response.body(Full::new(Bytes::from(body.to_string())))?.into())
        })
    }
}

/// Returns a certificate that is valid for 90 days from 2030-01-01.
fn certificate() -> Certificate {
    let (mut params, key) =
        (CertificateParams::new(["chat.example".to_owned()]).unwrap(), KeyPair::generate().unwrap());
    (params.not_before, params.not_after) = (date_time_ymd(2030, 1, 1), date_time_ymd(2030, 4, 1));
    params.use_authority_key_identifier_extension = true;
    Certificate::parse(
        Family::Standard,
        params.self_signed(&key).unwrap().pem().as_bytes(),
        key.serialize_pem().as_bytes(),
    )
    .unwrap()
}

#[tokio::test]
async fn renewal_follows_the_window_of_the_ca_within_limits() {
    let certificate = certificate();
    let window =
        |start: &str, end: &str| json!({"start": format!("{start}T00:00:00Z"), "end": format!("{end}T00:00:00Z")});
    for (window, expected_ms) in [
        (window("2030-01-11", "2030-01-13"), 10 * DAY_MS..=12 * DAY_MS),
        (window("2030-03-20", "2030-03-22"), 60 * DAY_MS..=60 * DAY_MS),
        (window("2029-01-01", "2029-01-01"), KEEP_MS_MIN..=KEEP_MS_MIN),
        (Value::Null, 60 * DAY_MS..=60 * DAY_MS),
    ] {
        let account = MockCa { window: window.clone(), ..MockCa::default() }.account().await;
        let schedule = Schedule::of(&certificate, certificate.starts_ms, Some(&account)).await;
        assert!(expected_ms.contains(&(schedule.renew_ms - certificate.starts_ms)), "{window}: {}", schedule.renew_ms);
        assert_eq!(schedule.check_ms <= now_ms() + 120_000, !window.is_null(), "Retry-After sets the next check");
    }
}

#[tokio::test]
async fn a_refused_replacement_is_ordered_as_a_new_certificate() {
    let (ca, replaced) = (MockCa::default(), identifier_of(&certificate()).unwrap());
    let domains = [Identifier::Dns("chat.example".into())];
    let order = super::super::order::create(&ca.account().await, &domains, Some(replaced.clone())).await.unwrap();
    let sent: Vec<Value> = ca.orders.lock().iter().map(|order| order["replaces"].clone()).collect();
    assert_eq!((order.url(), sent), ("/order/1", vec![json!(replaced.to_string()), Value::Null]));
}
