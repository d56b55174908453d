//! Removes secrets, such as the token of a password reset link, from the URL of a visitor's page.
//! Invariant: `web/protocol/page-url.ts` returns the same URL, which the cases in `page_urls.json` check.

/// A parameter is secret if its name contains one of these.
const SECRET_PARTS: [&str; 16] = [
    "token",
    "secret",
    "passw",
    "passcode",
    "signature",
    "credential",
    "session",
    "jwt",
    "saml",
    "verif",
    "apikey",
    "accesskey",
    "resetkey",
    "resetcode",
    "authcode",
    "oobcode",
];
/// These also occur in harmless names, such as `zip_code` and `author`, so the whole name must match.
const SECRET_NAMES: [&str; 14] = [
    "auth",
    "authorization",
    "code",
    "hash",
    "hmac",
    "key",
    "nonce",
    "otp",
    "pass",
    "phpsessid",
    "pwd",
    "sid",
    "sig",
    "ticket",
];

/// Drops the user name and password, secret parameters, and the fragment unless it is a route such as `#/cart`. The
/// rest keeps its spelling. Text that is not an HTTP URL is returned as it is.
pub fn without_secrets(url: &str) -> String {
    let is_http = |scheme: &str| ["http", "https"].iter().any(|known| scheme.eq_ignore_ascii_case(known));
    let Some((scheme, rest)) = url.split_once("://").filter(|(scheme, _)| is_http(scheme)) else {
        return url.to_owned();
    };
    let (authority, rest) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    let (path, fragment) = rest.split_once('#').unwrap_or((rest, ""));
    let mut url = format!("{scheme}://{host}{}", without_secret_parameters(path));
    let is_route = fragment.starts_with('/') || fragment.starts_with("!/");
    // A sign-in can return its tokens as `#/access_token=...`.
    if is_route && !has_secret(fragment.split('?').next().unwrap_or_default()) {
        url.push('#');
        url.push_str(&without_secret_parameters(fragment));
    }
    url
}

fn without_secret_parameters(path: &str) -> String {
    let Some((path, query)) = path.split_once('?') else { return path.to_owned() };
    let kept: Vec<&str> = query.split('&').filter(|parameter| !has_secret(parameter)).collect();
    if kept.is_empty() { path.to_owned() } else { format!("{path}?{}", kept.join("&")) }
}

/// Also finds a secret in a value that is itself a URL, as in `next=%2Freset%3Ftoken%3D1`.
fn has_secret(parameter: &str) -> bool {
    let decoded = chat::percent::decoded(parameter);
    let decoded = String::from_utf8_lossy(&decoded);
    decoded.split(['?', '&', '#']).filter_map(|pair| pair.split_once('=')).any(|(name, _)| {
        let name = name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase();
        SECRET_NAMES.contains(&name.as_str()) || SECRET_PARTS.iter().any(|part| name.contains(part))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_dropped_and_the_rest_of_a_url_stays() {
        let cases: Vec<(String, String)> = serde_json::from_str(include_str!("page_urls.json")).unwrap();
        for (url, expected) in cases {
            assert_eq!(without_secrets(&url), expected, "{url}");
        }
    }
}
