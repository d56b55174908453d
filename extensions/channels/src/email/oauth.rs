//! OAuth for mailboxes at Google and Microsoft: the consent URL, token requests, and the `XOAUTH2` login.
//! Invariant: no error contains a token, a code or the client secret.
//! Sources: RFC 6749; Google, "OAuth 2.0 Mechanism"; Microsoft, "Authenticate an IMAP, POP or SMTP connection using
//! OAuth".

use super::Mailbox;
use crate::{Account, Failure, wire};
use base64ct::{Base64, Base64UrlUnpadded, Encoding};
use host::{FetchError, Host};
use serde_json::Value;
use std::time::Duration;
use url::form_urlencoded::{Serializer, byte_serialize};

/// The name of the secret that the provider issues and replaces. Admins cannot set it.
pub const REFRESH_TOKEN: &str = "refresh_token";
/// The maximum size of a token, in bytes.
const TOKEN_BYTES_MAX: usize = 8 << 10;
/// A token is replaced this long before it expires, or after half of its lifetime if that is later.
const RENEW_BEFORE: Duration = Duration::from_secs(300);
const SIGN_IN_AGAIN: &str = "OAuth: the authorization is no longer valid: sign in again";
const GOOGLE_SCOPE: &str = "https://mail.google.com/";
const MICROSOFT_SCOPE: &str =
    "https://outlook.office.com/IMAP.AccessAsUser.All https://outlook.office.com/SMTP.Send offline_access";
const MICROSOFT_APP_SCOPE: &str = "https://outlook.office365.com/.default";

/// The value of an account's field `oauth`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Provider {
    Google,
    Microsoft,
    /// Client credentials: nobody signs in, and there is no refresh token.
    MicrosoftApp,
}

impl Provider {
    pub fn of(account: &Account) -> Option<Provider> {
        match account.get("oauth") {
            "google" => Some(Provider::Google),
            "microsoft" => Some(Provider::Microsoft),
            "microsoft_app" => Some(Provider::MicrosoftApp),
            _ => None,
        }
    }
}

/// The credentials for a mail server.
#[derive(Clone)]
pub struct Login {
    pub user: String,
    /// A password or an access token.
    pub secret: String,
    pub is_token: bool,
}

impl Login {
    /// The client's response in the `XOAUTH2` mechanism.
    pub fn xoauth2(&self) -> String {
        Base64::encode_string(format!("user={}\x01auth=Bearer {}\x01\x01", self.user, self.secret).as_bytes())
    }

    /// Removes the secret from a server's text. Some servers repeat the command in their error.
    pub fn redact(&self, text: &str) -> String {
        text.replace(&self.xoauth2(), "***").replace(&self.secret, "***")
    }
}

/// The login for SMTP, given the one for IMAP. For a shared mailbox, Exchange expects the mailbox as the IMAP user, but
/// the person who signed in as the SMTP user. The token of a work account names that person.
pub fn smtp_login(account: &Account, login: Login) -> Login {
    let is_delegated = login.is_token && Provider::of(account) == Some(Provider::Microsoft);
    match user_of(&login.secret).filter(|_| is_delegated) {
        Some(user) => Login { user, ..login },
        None => login,
    }
}

/// Whether replies are sent by another user than the one whose mailbox is read. By default, Exchange then saves them
/// only in that user's Sent Items. Source: Microsoft, "Automatically save sent items in delegator's mailbox".
pub fn is_sent_by_delegate(account: &Account, login: Login) -> bool {
    !smtp_login(account, login).user.eq_ignore_ascii_case(Mailbox::user(account))
}

/// The claim `upn` of a JSON Web Token. The mail server checks the signature.
fn user_of(token: &str) -> Option<String> {
    let payload = Base64UrlUnpadded::decode_vec(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&payload).ok()?;
    claims["upn"].as_str().filter(|user| user.contains('@') && !user.contains(char::is_control)).map(str::to_owned)
}

/// The proof with which tokens are requested.
#[derive(Clone, Copy)]
pub enum Grant<'a> {
    /// The result of the consent page.
    Code { code: &'a str, redirect_uri: &'a str, verifier: &'a str },
    /// The account's refresh token or client credentials.
    Stored,
}

pub struct Tokens {
    pub access: String,
    /// How long `access` may be used for new logins.
    pub usable_for: Duration,
    pub refresh: Option<String>,
}

/// The provider's consent page. The caller adds `redirect_uri`, `state` and the PKCE challenge.
pub fn authorize_url(account: &Account) -> Option<String> {
    let mut query = Serializer::new(String::new());
    query.extend_pairs([("response_type", "code"), ("client_id", account.get("client_id"))]);
    let url = match Provider::of(account)? {
        Provider::Google => {
            query.append_pair("login_hint", Mailbox::user(account));
            // Without both, Google issues a refresh token only at the first consent.
            query.extend_pairs([("scope", GOOGLE_SCOPE), ("access_type", "offline"), ("prompt", "consent")]);
            format!("{}/o/oauth2/v2/auth", origin(account, "https://accounts.google.com"))
        }
        Provider::Microsoft => {
            // Microsoft's OpenID Connect reference forbids `login_hint` together with `select_account`.
            query.extend_pairs([("scope", MICROSOFT_SCOPE), ("prompt", "select_account")]);
            microsoft_url(account, "authorize")
        }
        Provider::MicrosoftApp => return None,
    };
    Some(format!("{url}?{}", query.finish()))
}

/// The time from which the retries of a reply count, in milliseconds since 1970. It is the last sign-in, or `now_ms`
/// while one is needed, so that no reply expires because it waits for an admin.
pub fn retries_since_ms(account: &Account, now_ms: u64) -> u64 {
    let needs_token = matches!(Provider::of(account), Some(Provider::Google | Provider::Microsoft));
    if needs_token && account.get(REFRESH_TOKEN).is_empty() { now_ms } else { account.settings.authorized_ms }
}

/// # Errors
/// The provider is not available, or an admin must fix the account. [`Failure::Token`]: the provider has refused the
/// grant for good.
pub async fn request_tokens(host: &impl Host, account: &Account, grant: Grant<'_>) -> Result<Tokens, Failure> {
    let request = token_request(account, grant)?;
    let response = host.fetch(account.site, request).await.map_err(|error| match error {
        FetchError::Refused(why) => Failure::Setup(format!("OAuth: {why}")),
        error => Failure::retry(format!("OAuth: {error}")),
    })?;
    let (status, body) = (response.status(), serde_json::from_slice::<Value>(response.body()).unwrap_or_default());
    let token = |name: &str| {
        let is_valid = |text: &&str| (1..=TOKEN_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control);
        body[name].as_str().filter(is_valid).map(str::to_owned)
    };
    if let Some(access) = token("access_token").filter(|_| status.is_success()) {
        let lifetime = Duration::from_secs(wire::text(&body["expires_in"]).parse().unwrap_or(3_600_u64).min(86_400));
        let usable_for = lifetime - RENEW_BEFORE.min(lifetime / 2);
        return Ok(Tokens { access, usable_for, refresh: token(REFRESH_TOKEN) });
    }
    let Some(error) = body["error"].as_str().filter(|_| status.is_client_error() && status.as_u16() != 429) else {
        return Err(Failure::retry(format!("OAuth: the provider returned no token (status {})", status.as_u16())));
    };
    let mut detail = format!("{error}: {}", body["error_description"].as_str().unwrap_or_default());
    let proof = if let Grant::Code { code, verifier, .. } = grant { [code, verifier] } else { [""; 2] };
    let plain = account.secrets.values().map(String::as_str).chain(proof).filter(|secret| !secret.is_empty());
    let mut secrets: Vec<String> =
        plain.flat_map(|secret| [secret.to_owned(), byte_serialize(secret.as_bytes()).collect()]).collect();
    // One secret can contain another.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    for secret in &secrets {
        detail = detail.replace(secret.as_str(), "***");
    }
    let detail = wire::one_line(&detail, 256);
    Err(match error {
        "invalid_grant" | "interaction_required" => Failure::Token(format!("{SIGN_IN_AGAIN} ({detail})")),
        _ => Failure::Setup(format!("OAuth: check client_id, client_secret and tenant ({detail})")),
    })
}

pub(super) fn validate(account: &Account) -> Result<(), String> {
    let Some(provider) = Provider::of(account) else {
        return match account.get("oauth") {
            "" => Ok(()),
            _ => Err("oauth must be google, microsoft or microsoft_app".into()),
        };
    };
    let tenant = account.get("tenant");
    let is_label = |label: &str| !label.is_empty() && label.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
    if (provider == Provider::MicrosoftApp || !tenant.is_empty()) && !tenant.split('.').all(is_label) {
        return Err("tenant must be the directory's ID or domain".into());
    }
    match ["client_id", "client_secret"].into_iter().find(|name| account.get(name).is_empty()) {
        Some(name) if account.settings.on => Err(format!("{name} is required for oauth")),
        _ => Ok(()),
    }
}

fn token_request(account: &Account, grant: Grant<'_>) -> Result<host::Request, Failure> {
    let provider = Provider::of(account).ok_or_else(|| Failure::Setup("this channel does not use OAuth".into()))?;
    let mut form = Serializer::new(String::new());
    form.extend_pairs(["client_id", "client_secret"].map(|name| (name, account.get(name))));
    match (grant, provider, account.get(REFRESH_TOKEN)) {
        (Grant::Code { code, redirect_uri, verifier }, ..) => {
            form.extend_pairs([("grant_type", "authorization_code"), ("code", code)]);
            form.extend_pairs([("redirect_uri", redirect_uri), ("code_verifier", verifier)]);
        }
        (Grant::Stored, Provider::MicrosoftApp, _) => _ = form.append_pair("grant_type", "client_credentials"),
        (Grant::Stored, _, "") if account.settings.authorized_ms > 0 => {
            return Err(Failure::Setup(SIGN_IN_AGAIN.into()));
        }
        (Grant::Stored, _, "") => return Err(Failure::Setup("OAuth: sign in to the mailbox on its page".into())),
        (Grant::Stored, _, token) => _ = form.extend_pairs([("grant_type", "refresh_token"), (REFRESH_TOKEN, token)]),
    }
    let url = if provider == Provider::Google {
        format!("{}/token", origin(account, "https://oauth2.googleapis.com"))
    } else {
        form.append_pair("scope", if provider == Provider::Microsoft { MICROSOFT_SCOPE } else { MICROSOFT_APP_SCOPE });
        microsoft_url(account, "token")
    };
    let request = http::Request::post(url).header("content-type", "application/x-www-form-urlencoded");
    request.body(form.finish().into_bytes()).map_err(|_| Failure::Setup("base_url is not valid".into()))
}

fn microsoft_url(account: &Account, endpoint: &str) -> String {
    let tenant = Some(account.get("tenant")).filter(|tenant| !tenant.is_empty()).unwrap_or("common");
    format!("{}/{tenant}/oauth2/v2.0/{endpoint}", origin(account, "https://login.microsoftonline.com"))
}

fn origin<'a>(account: &'a Account, default: &'a str) -> &'a str {
    Some(account.settings.base_url.trim_end_matches('/')).filter(|own| !own.is_empty()).unwrap_or(default)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Fixture, ready};
    use serde_json::json;

    fn fixture(provider: &str, tenant: &str) -> Fixture {
        let mut fixture = Fixture::new("email", &[("address", "help@shop.example"), ("oauth", provider)]);
        let Account { settings, secrets, .. } = &mut fixture.account;
        settings.base_url.clear();
        settings.fields.extend([("tenant".into(), tenant.into()), ("client_id".into(), "app".into())]);
        secrets.extend([("client_secret".into(), "s&cret".into()), (REFRESH_TOKEN.into(), "r-1".into())]);
        fixture
    }

    #[test]
    fn each_provider_gets_its_grant_at_its_endpoint() {
        let microsoft = "https://login.microsoftonline.com/shop.example/oauth2/v2.0/token";
        for (provider, url, grant) in [
            ("google", "https://oauth2.googleapis.com/token", "grant_type=refresh_token&refresh_token=r-1"),
            ("microsoft", microsoft, "refresh_token=r-1&scope=https%3A%2F%2Foutlook.office.com%2FIMAP"),
            ("microsoft_app", microsoft, "client_credentials&scope=https%3A%2F%2Foutlook.office365.com%2F.default"),
        ] {
            let fixture = fixture(provider, "shop.example");
            fixture.respond_json(200, json!({ "access_token": "a-1", "expires_in": 3_600, "refresh_token": "r-2" }));
            let tokens = ready(request_tokens(&fixture.host, &fixture.account, Grant::Stored)).unwrap();
            assert_eq!((tokens.usable_for.as_secs(), tokens.refresh.as_deref()), (3_300, Some("r-2")));
            let request = fixture.requests().remove(0);
            let form = String::from_utf8_lossy(request.body());
            assert!(request.uri() == url && form.contains(grant) && form.contains("secret=s%26cret"), "{form}");
            assert_eq!(authorize_url(&fixture.account).is_some(), provider != "microsoft_app");
            let has_hint = authorize_url(&fixture.account).is_some_and(|url| url.contains("login_hint"));
            assert_eq!(has_hint, provider == "google");
        }
    }

    #[test]
    fn revoked_grant_asks_to_sign_in_and_an_outage_is_retried() {
        let fixture = fixture("google", "");
        let fail = |status, body| {
            fixture.respond_json(status, body);
            ready(request_tokens(&fixture.host, &fixture.account, Grant::Stored)).err().unwrap()
        };
        let revoked = fail(400, json!({ "error": "invalid_grant", "error_description": "r-1 has expired" }));
        assert!(matches!(revoked, Failure::Token(why) if why.contains("sign in again") && !why.contains("r-1")));
        assert!(matches!(fail(401, json!({ "error": "invalid_client" })), Failure::Setup(_)));
        assert!(matches!(fail(503, json!({ "error": "temporarily_unavailable" })), Failure::Retry(..)));
        assert!(matches!(fail(200, json!({ "access_token": "a\r\nb" })), Failure::Retry(..)));
    }

    #[test]
    fn error_that_repeats_the_request_has_no_secret() {
        let (fixture, echo) = (fixture("google", ""), "4%2Fxy 4/xy pk%7Ece pk~ce s%26cret");
        fixture.respond_json(400, json!({ "error": "invalid_grant", "error_description": echo }));
        let grant = Grant::Code { code: "4/xy", redirect_uri: "https://shop.example", verifier: "pk~ce" };
        let failure = ready(request_tokens(&fixture.host, &fixture.account, grant)).err().unwrap();
        assert!(matches!(failure, Failure::Token(why) if why.ends_with("(invalid_grant: *** *** *** *** ***)")));
    }

    #[test]
    fn replies_do_not_age_while_a_sign_in_is_needed() {
        for (provider, signed_out_ms) in [("google", 9), ("microsoft", 9), ("microsoft_app", 5), ("", 5)] {
            let mut fixture = fixture(provider, "");
            fixture.account.settings.authorized_ms = 5;
            assert_eq!(retries_since_ms(&fixture.account, 9), 5);
            fixture.account.secrets.remove(REFRESH_TOKEN);
            assert_eq!(retries_since_ms(&fixture.account, 9), signed_out_ms, "{provider}");
        }
    }

    #[test]
    fn microsoft_smtp_signs_in_as_the_user_of_the_token() {
        let token =
            |claims: Value| format!("e30.{}.c2ln", Base64UrlUnpadded::encode_string(claims.to_string().as_bytes()));
        for (provider, secret, expected) in [
            ("microsoft", token(json!({ "upn": "ann@shop.example" })), "ann@shop.example"),
            ("microsoft", token(json!({ "upn": "ann@shop.example\u{1}auth=x" })), "help@shop.example"),
            ("microsoft", token(json!([])), "help@shop.example"),
            ("microsoft", "opaque".to_owned(), "help@shop.example"),
            ("microsoft_app", token(json!({ "upn": "ann@shop.example" })), "help@shop.example"),
            ("google", token(json!({ "upn": "ann@shop.example" })), "help@shop.example"),
        ] {
            let fixture = fixture(provider, "");
            let login = Login { user: Mailbox::user(&fixture.account).to_owned(), secret, is_token: true };
            assert_eq!(smtp_login(&fixture.account, login).user, expected, "{provider}");
        }
    }

    #[test]
    fn provider_and_tenant_are_validated() {
        for (provider, tenant) in [("yahoo", ""), ("microsoft_app", ""), ("microsoft", "a/b"), ("microsoft", "..")] {
            assert!(validate(&fixture(provider, tenant).account).is_err(), "{provider} {tenant}");
        }
        assert_eq!(validate(&fixture("microsoft", "").account), Ok(()));
    }

    #[test]
    fn only_another_user_who_signed_in_is_a_delegate() {
        let fixture = fixture("microsoft", "shop.example");
        let user = Mailbox::user(&fixture.account);
        for (upn, expected) in [("admin@other.example".to_owned(), true), (user.to_uppercase(), false)] {
            let claims = Base64UrlUnpadded::encode_string(json!({ "upn": upn }).to_string().as_bytes());
            let login = Login { user: user.to_owned(), secret: format!("header.{claims}.signature"), is_token: true };
            assert_eq!(is_sent_by_delegate(&fixture.account, login), expected, "{upn}");
        }
    }
}
