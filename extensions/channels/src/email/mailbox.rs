//! The `email` channel as a platform: the fields of an account. The node receives and sends its emails, so it has no
//! callbacks and no API.

use super::headers::address;
use super::oauth::{self, Provider};
use crate::{Account, Call, Client, Failure, Field, Inbound, Media, Part, Platform, Rejected, Spec};
use host::{File, Request};
use std::time::Duration;

static SPEC: Spec = Spec {
    name: "email",
    fields: &[
        Field::setting("address"),
        Field::setting("imap_server").optional(),
        Field::setting("smtp_server").optional(),
        Field::setting("username").optional(),
        Field::secret("password").optional(),
        Field::setting("oauth").optional(),
        Field::setting("tenant").optional(),
        Field::setting("client_id").optional(),
        Field::secret("client_secret").optional(),
        Field::setting("trusted_authserv").optional(),
        Field::setting("folders").initially("on"),
        Field::setting("sender_name").optional(),
        Field::setting("signature").optional(),
        Field::setting("acknowledgment").initially("on"),
        Field::setting("quoting").initially("on"),
    ],
    poll_interval: Some(Duration::from_secs(15)),
    ..Spec::DEFAULT
};

/// A mailbox such as `support@shop.example`.
pub struct Mailbox;

/// An account's IMAP or SMTP server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailServer {
    /// A name, or an IP address without brackets.
    pub host: String,
    pub port: u16,
    /// Whether TLS starts with the first byte. Otherwise it starts with `STARTTLS`.
    pub is_implicit_tls: bool,
}

impl MailServer {
    pub fn imap(account: &Account) -> Option<MailServer> {
        MailServer::parse(account.get("imap_server"), 993)
    }

    pub fn smtp(account: &Account) -> Option<MailServer> {
        MailServer::parse(account.get("smtp_server"), 465)
    }

    /// Reads `host` or `host:port`. The prefix `tls://` selects implicit TLS on a port other than `tls_port`.
    fn parse(text: &str, tls_port: u16) -> Option<MailServer> {
        let rest = text.strip_prefix("tls://").unwrap_or(text);
        let (host, port) = match rest.rsplit_once(':').filter(|_| !rest.ends_with(']')) {
            Some((host, port)) => (host, port.parse().ok().filter(|port| *port > 0)?),
            None => (rest, tls_port),
        };
        let host = url::Host::parse(host).ok()?.to_string().trim_matches(['[', ']']).to_owned();
        Some(MailServer { host, port, is_implicit_tls: port == tls_port || rest != text })
    }
}

impl Mailbox {
    /// The user name for the account's servers.
    pub fn user(account: &Account) -> &str {
        Some(account.get("username")).filter(|user| !user.is_empty()).unwrap_or(account.get("address"))
    }

    /// Fills in the account's signature template. The result is Markdown, and may be empty.
    pub fn signature(account: &Account, agent: Option<&str>, site: &str) -> String {
        super::signature::fill(account.get("signature"), agent, site)
    }

    /// Whether the account can verify senders.
    pub fn has_trusted_server(account: &Account) -> bool {
        !account.get("trusted_authserv").is_empty()
    }

    /// Whether a reply quotes the email that it answers, if all its recipients were on that email.
    pub fn has_quoting(account: &Account) -> bool {
        account.get("quoting") == "on"
    }

    /// Whether Sent and Junk are read, and replies are copied to Sent.
    pub fn has_folders(account: &Account) -> bool {
        account.get("folders") == "on"
    }

    /// Whether Junk is read. A mailbox without `folders` reads it, but not Sent.
    pub fn reads_junk(account: &Account) -> bool {
        account.get("folders") != "off"
    }
}

impl Platform for Mailbox {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn validate(&self, account: &Account) -> Result<(), String> {
        if address(account.get("address")).is_none() {
            return Err("address must be a valid email address".into());
        }
        for name in ["quoting", "folders", "acknowledgment"] {
            if !["", "on", "off"].contains(&account.get(name)) {
                return Err(format!("{name} must be on or off"));
            }
        }
        for (name, server) in [("imap_server", MailServer::imap(account)), ("smtp_server", MailServer::smtp(account))] {
            if server.is_none() && !account.get(name).is_empty() {
                return Err(format!("{name} must be a host, or a host and a port such as mail.example.com:587"));
            }
        }
        oauth::validate(account)?;
        let has_login = Provider::of(account).is_some() || !account.get("password").is_empty();
        if account.settings.on && MailServer::imap(account).is_some() && !has_login {
            return Err("password is required for imap_server".into());
        }
        Ok(())
    }

    fn app_id<'a>(&self, account: &'a Account) -> &'a str {
        account.get("address")
    }

    fn receive(&self, _: &Account, _: &Request, _: u64) -> Result<Inbound, Rejected> {
        Err(Rejected("an email channel has no callback: send emails to /v1/mail/inbound/mime"))
    }

    fn send<'a>(&'a self, _: &'a Client<'_>, _: &'a str, _: &'a Part) -> Call<'a, String> {
        no_api()
    }

    fn download<'a>(&'a self, _: &'a Client<'_>, _: &'a Media) -> Call<'a, File> {
        no_api()
    }

    fn connect<'a>(&'a self, _: &'a Client<'_>, _: &'a str) -> Call<'a, ()> {
        no_api()
    }
}

fn no_api<'a, T: 'a>() -> Call<'a, T> {
    Box::pin(async { Err(Failure::Setup("an email channel has no HTTP API".into())) })
}
