//! Tests the checks on ID tokens. The browser tests sign in at a real provider.

use super::*;
use jsonwebtoken::{Algorithm, EncodingKey};
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::json;

const ISSUER: &str = "https://id.example";

struct Case {
    provider: Provider,
    client: Client,
    attempt: Attempt,
    key: EncodingKey,
}

fn response(body: &Value) -> Response {
    Response::new(body.to_string().into())
}

fn discovery() -> Response {
    response(&json!({ "issuer": ISSUER, "authorization_endpoint": "https://id.example/auth?tenant=1",
        "token_endpoint": "https://id.example/token", "jwks_uri": "https://id.example/keys",
        "userinfo_endpoint": "https://id.example/me" }))
}

impl Case {
    fn new() -> Case {
        let der = Ed25519KeyPair::generate_pkcs8(&ring::rand::SystemRandom::new()).unwrap();
        let x = encode(Ed25519KeyPair::from_pkcs8(der.as_ref()).unwrap().public_key());
        let keys = json!({ "keys": [{ "kty": "future" }, { "kty": "oct", "k": encode("shared") },
            { "kty": "OKP", "crv": "Ed25519", "x": x }] });
        let [issuer, id, secret, redirect_uri] = [ISSUER, "desk", "s:ecret", "https://chat.example/"].map(String::from);
        Case {
            provider: Provider::parse(ISSUER, &discovery()).unwrap().with_keys(&response(&keys)).unwrap(),
            client: Client { issuer, id, secret, redirect_uri },
            attempt: Attempt::of(&Signer::new(b"key"), "flow"),
            key: EncodingKey::from_ed_der(der.as_ref()),
        }
    }

    fn check_signed(&self, header: &Value, key: &EncodingKey, changes: &Value) -> Result<Option<Identity>, String> {
        let now = jsonwebtoken::get_current_timestamp();
        let mut claims = json!({ "iss": ISSUER, "aud": "desk", "sub": "ann", "iat": now, "exp": now + 300,
            "nonce": self.attempt.nonce });
        changes.as_object().unwrap().iter().for_each(|(name, value)| claims[name] = value.clone());
        let signed = [header, &claims].map(|part| encode(part.to_string())).join(".");
        let algorithm: Algorithm = header["alg"].as_str().unwrap().parse().unwrap();
        let token = format!("{signed}.{}", jsonwebtoken::crypto::sign(signed.as_bytes(), key, algorithm).unwrap());
        self.provider.identity(&self.client, &self.attempt, &response(&json!({ "id_token": token })))
    }

    fn check(&self, changes: &Value) -> Result<Identity, String> {
        self.check_signed(&json!({ "alg": "EdDSA" }), &self.key, changes).map(Option::unwrap)
    }
}

#[test]
fn a_token_for_another_client_is_refused() {
    let case = Case::new();
    assert_eq!(case.check(&json!({})).unwrap().sub, "ann");
    assert!(case.check(&json!({ "aud": ["desk", "shop"], "azp": "desk" })).is_ok());
    for changes in [json!({ "aud": "shop" }), json!({ "aud": ["desk", "shop"] }), json!({ "azp": "shop" })] {
        assert!(case.check(&changes).is_err(), "{changes}");
    }
}

#[test]
fn only_the_method_mfa_counts_as_a_second_factor() {
    let case = Case::new();
    let claims = [json!({ "amr": ["pwd", "mfa"] }), json!({ "amr": ["pwd"] }), json!({ "amr": "mfa" }), json!({})];
    assert_eq!(claims.map(|claims| case.check(&claims).unwrap().has_second_factor()), [true, false, false, false]);
}

#[test]
fn token_with_wrong_issuer_nonce_time_or_header_is_refused() {
    let (case, now) = (Case::new(), jsonwebtoken::get_current_timestamp());
    assert!(case.check(&json!({ "exp": now - 10 })).is_ok(), "clocks may differ");
    for changes in [
        json!({ "iss": "https://other.example" }),
        json!({ "iss": null }),
        json!({ "aud": null }),
        json!({ "nonce": "other" }),
        json!({ "nonce": null }),
        json!({ "sub": "" }),
        json!({ "exp": now - 120 }),
        json!({ "nbf": now + 600 }),
        json!({ "iat": null }),
        json!({ "iat": "today" }),
        json!({ "iss": GOOGLE_SHORT_ISSUER }),
    ] {
        assert!(case.check(&changes).is_err(), "{changes}");
    }
    let critical = json!({ "alg": "EdDSA", "crit": ["future"], "future": true });
    assert!(case.check_signed(&critical, &case.key, &json!({})).unwrap_err().contains("critical"));
    assert!(Provider::parse("https://other.example", &discovery()).unwrap_err().contains("another issuer"));
}

#[test]
fn token_signed_with_an_unknown_key_has_no_identity() {
    let case = Case::new();
    for (header, key) in [
        (json!({ "alg": "EdDSA" }), Case::new().key),
        (json!({ "alg": "EdDSA", "kid": "new" }), Case::new().key),
        (json!({ "alg": "HS256" }), EncodingKey::from_secret(b"shared")),
    ] {
        assert!(case.check_signed(&header, &key, &json!({})).unwrap().is_none(), "{header}");
    }
}

#[test]
fn issuer_of_many_tenants_is_refused_with_advice() {
    let shared = "https://id.example/{tenantid}/v2.0";
    let document = json!({ "issuer": shared, "authorization_endpoint": "", "token_endpoint": "", "jwks_uri": "" });
    let discovered = Provider::parse("https://id.example/common/v2.0", &response(&document));
    for error in [discovered.unwrap_err(), discovery_request(shared).unwrap_err()] {
        assert!(error.contains("your tenant's issuer URL"), "{error}");
    }
}

#[test]
fn an_unverified_email_address_is_ignored() {
    let case = Case::new();
    for claim in ["email_verified", "xms_edov"] {
        for (verified, is_accepted) in [
            (json!(true), true),
            (json!("true"), true),
            (json!("1"), true),
            (json!(1), true),
            (json!("0"), false),
            (json!(0), false),
            (json!(false), false),
            (json!("false"), false),
            (Value::Null, false),
        ] {
            let identity = case.check(&json!({ "email": "ann@shop.example", claim: verified })).unwrap();
            assert_eq!(identity.email().is_some(), is_accepted, "{claim}: {verified}");
            assert_eq!(case.provider.email_request(&identity).is_some(), verified.is_null(), "{claim}: {verified}");
        }
    }
}

#[test]
fn google_has_two_issuers_and_personal_addresses_are_ignored() {
    let mut case = Case::new();
    case.provider.issuer = GOOGLE_ISSUER.into();
    let shop = Some("shop.example");
    for (issuer, domain) in [GOOGLE_ISSUER, GOOGLE_SHORT_ISSUER].into_iter().flat_map(|iss| [(iss, shop), (iss, None)])
    {
        let claims = json!({ "iss": issuer, "email": "ann@shop.example", "email_verified": true, "hd": domain });
        let identity = case.check(&claims).unwrap();
        assert_eq!(identity.email().is_some(), domain.is_some());
        assert!(case.provider.email_request(&identity).is_none());
    }
}

#[test]
fn an_encryption_key_is_not_a_signing_key() {
    for (usage, is_kept) in [("sig", true), ("enc", false)] {
        let keys = json!({ "keys": [{ "kty": "RSA", "use": usage, "n": encode([1; 256]), "e": "AQAB" }] });
        assert_eq!(Provider::parse(ISSUER, &discovery()).unwrap().with_keys(&response(&keys)).is_ok(), is_kept);
    }
}

#[test]
fn the_browser_never_sees_the_verifier_or_the_client_secret() {
    let Case { provider, client, attempt, .. } = Case::new();
    let url = String::from(provider.authorization_url(&client, &attempt).unwrap());
    assert!(url.contains("?tenant=1&") && !url.contains(&attempt.verifier) && !url.contains("ecret"), "{url}");
    let request = provider.token_request(&client, &attempt, "code").unwrap();
    assert_eq!(request.headers()[AUTHORIZATION], format!("Basic {}", Base64::encode_string(b"desk:s%3Aecret")));
}
