//! Reads the DMARC results that mail servers have added to an email. Source: RFC 8601, RFC 7489.
//! Invariant: a sender passes only by the newest `Authentication-Results` header of the server that the account trusts,
//! not counting its headers about other checks.

use super::mime::Part;
use proto::model::thread::Verification;

/// As `trusted_authserv`, it selects the first `Authentication-Results` header. That of Microsoft 365 has no name.
const TOPMOST: &str = "topmost";
/// Microsoft reports the second for a domain that has no DMARC policy, but would pass.
const PASSES: [&str; 2] = ["dmarc=pass", "dmarc=bestguesspass"];
/// Fastmail, Mailgun and Yahoo name the machine that received the email, such as `mxa.mailgun.org`.
/// Source for Mailgun: LanternOps/breeze#2099.
const SERVER_POOLS: [&str; 3] = ["*.messagingengine.com", "*.mailgun.org", "*.yahoo.com"];
/// The starts of the results that Fastmail reports in three headers above the one with SPF, DKIM and DMARC.
/// Source: NousResearch/hermes-agent#68606.
const OTHER_CHECKS: [&str; 3] = ["x-", "bimi=", "arc="];
/// The longest name of a server, in bytes. Source: RFC 1035.
const NAME_BYTES_MAX: usize = 253;

#[derive(Debug, Clone)]
pub(super) struct Authentication {
    /// The `Authentication-Results` headers, newest first.
    headers: Vec<String>,
    /// Whether the email names several senders, so that a server may have checked another than the one that we read.
    has_many_senders: bool,
}

impl Authentication {
    pub fn read(email: &Part<'_>) -> Authentication {
        let named = |wanted: &'static str| email.fields().filter(move |(name, _)| name.eq_ignore_ascii_case(wanted));
        let mut headers: Vec<String> =
            named("Authentication-Results").map(|(_, value)| without_comments(&value)).collect();
        // Any other header may be the server's last, and the next one may then be the sender's forgery.
        let is_continued =
            |pair: &&[String]| has_only_other_checks(&pair[0]) && server_name(&pair[0]) == server_name(&pair[1]);
        let skipped = headers.windows(2).take_while(is_continued).count();
        Authentication {
            headers: headers.split_off(skipped),
            has_many_senders: named("From").count() > 1
                || email.headers.from().is_some_and(|from| from.iter().count() > 1),
        }
    }

    /// `from` is `None` if the author is not in `From`. A failure in the topmost header needs no trusted server,
    /// because a sender gains nothing by forging it.
    pub fn verify(&self, from: Option<&str>, authserv: &str) -> Verification {
        let is_trusted =
            |header: &&String| authserv == TOPMOST || server_name(header).is_some_and(|name| is_named(name, authserv));
        let trusted = self.headers.iter().find(is_trusted);
        let mut results = trusted.into_iter().chain(self.headers.first()).flat_map(|header| dmarc_results(header));
        if self.has_many_senders && !authserv.is_empty() {
            Verification::Failed
        } else if trusted.zip(from).is_some_and(|(header, from)| passes(header, from)) {
            Verification::Passed
        } else if results.any(|result| result.starts_with("dmarc=fail")) {
            Verification::Failed
        } else {
            Verification::Unknown
        }
    }

    /// The `trusted_authserv` that selects the topmost header, if that has a DMARC result.
    pub fn proposed_server(&self) -> Option<&str> {
        let header = self.headers.first().filter(|header| dmarc_results(header).next().is_some())?;
        match server_name(header)? {
            name if name.contains('=') => Some(TOPMOST),
            name if name.len() > NAME_BYTES_MAX || name.contains(char::is_control) => None,
            name => Some(SERVER_POOLS.into_iter().find(|pool| is_named(name, pool)).unwrap_or(name)),
        }
    }
}

fn server_name(header: &str) -> Option<&str> {
    header.split(';').next()?.split_whitespace().next()
}

/// `name` is in lower case. `*.example.com` matches every server below that domain.
fn is_named(name: &str, authserv: &str) -> bool {
    match authserv.strip_prefix('*') {
        Some(suffix) => suffix.starts_with('.') && name.ends_with(&suffix.to_ascii_lowercase()),
        None => name.eq_ignore_ascii_case(authserv),
    }
}

fn has_only_other_checks(header: &str) -> bool {
    let mut results = header.split(';').skip(1).map(str::trim).filter(|result| !result.is_empty()).peekable();
    results.peek().is_some() && results.all(|result| OTHER_CHECKS.iter().any(|start| result.starts_with(start)))
}

fn dmarc_results(header: &str) -> impl Iterator<Item = &str> {
    header.split(';').map(str::trim).filter(|result| result.starts_with("dmarc="))
}

/// Whether the header's only DMARC result is a pass for the domain of `from`.
fn passes(header: &str, from: &str) -> bool {
    let [result] = dmarc_results(header).collect::<Vec<_>>()[..] else { return false };
    let domain = format!("header.from={}", from.rsplit('@').next().unwrap_or_default());
    let mut words = result.split_whitespace();
    // QQ Mail folds the header in the middle of a word.
    let is_folded = || result.split_whitespace().collect::<String>().ends_with(&domain);
    words.next().is_some_and(|word| PASSES.contains(&word)) && (words.any(|word| word == domain) || is_folded())
}

/// A header's value in lower case, without comments and quoted strings, which can contain text that the sender chose.
fn without_comments(value: &str) -> String {
    let (mut out, mut depth, mut is_quoted, mut chars) = (String::new(), 0_usize, false, value.chars());
    while let Some(next) = chars.next() {
        match next {
            '\\' => _ = chars.next(),
            '"' if depth == 0 => is_quoted = !is_quoted,
            '(' if !is_quoted => depth += 1,
            ')' if !is_quoted => depth = depth.saturating_sub(1),
            _ if depth == 0 && !is_quoted => out.push(next.to_ascii_lowercase()),
            _ => {}
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::super::Incoming;
    use super::*;

    const SERVER: &str = "phl-mx-04.messagingengine.com";
    const POOL: &str = "*.messagingengine.com";
    const PASS: &str = "dkim=pass; dmarc=pass header.from=example.org; spf=pass";

    fn read(headers: &[(&str, &str)]) -> Authentication {
        let lines: Vec<String> = headers
            .iter()
            .map(|(server, results)| format!("Authentication-Results: {server}; {results}\r\n"))
            .collect();
        let raw = format!("{}From: ada@example.org\r\n\r\nHello", lines.concat());
        Incoming::read(raw.into()).unwrap().authentication
    }

    #[test]
    fn fastmails_fourth_header_verifies_a_sender_at_any_machine() {
        let results = ["x-csa=none; x-ptr=pass", "bimi=skipped (DMARC Policy is not at enforcement)", "arc=none", PASS];
        let email = read(&results.map(|results| (SERVER, results)));
        assert_eq!(email.proposed_server(), Some(POOL));
        assert_eq!(email.verify(Some("ada@example.org"), POOL), Verification::Passed);
    }

    #[test]
    fn forged_header_below_the_servers_own_does_not_pass() {
        for headers in [
            [(SERVER, "spf=pass"), (SERVER, PASS)],
            [(SERVER, "none"), (SERVER, PASS)],
            [(SERVER, "arc=none"), ("other.messagingengine.com", PASS)],
            [("notmessagingengine.com", PASS), ("messagingengine.com.example", PASS)],
        ] {
            assert_eq!(read(&headers).verify(Some("ada@example.org"), POOL), Verification::Unknown, "{headers:?}");
        }
    }
}
