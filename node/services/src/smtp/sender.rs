//! Sends emails through the operator's SMTP server.
//! Invariant: the password is never logged or returned. If the server does not respond or refuses the account, all
//! senders pause.

use super::client::{Failure, Server, Stage};
use super::hourly_limit::HourlyLimit;
use super::refusals::{Fault, Origin, Refusals, Refused};
use channels::email::oauth::Login;
use channels::email::reply_address::{self, ReplyAddressConfig};
use futures_util::future::BoxFuture;
use lettre::{Address, Message};
use node_base::supervisor::catch;
use node_base::telemetry::warnings::{self, Warning};
use node_base::util::circuit_breaker::{Breaker, State};
use node_base::util::saved_text::{password_hint, read_secret_file};
use node_base::util::secrets::Secret;
use parking_lot::Mutex;
use proto::ids::SiteId;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

/// The time limit for a trial of a failing server. No other caller tries it during that time.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum concurrent connections to the server.
const CONNECTIONS_MAX: usize = 4;
/// The maximum size of an encoded email, in bytes.
const EMAIL_BYTES_MAX: usize = 2 << 20;
/// The environment variable with the password. It is used when no password file is given.
const PASSWORD_VARIABLE: &str = "EVERDESK_SMTP_PASSWORD";
/// The results of attempts, as labels in `/metrics`.
const RESULTS: [&str; 4] = ["sent", "failed", "refused", "account"];

/// Settings for sending email.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct SmtpSettings {
    /// SMTP server for outgoing email: smtp://USER@HOST:PORT (STARTTLS), smtps://USER@HOST:PORT (implicit TLS), or
    /// smtp-plain://HOST:PORT (no TLS, for a relay on the same machine). If unset, only mailboxes send email. The
    /// password is read from --smtp-password-file or the EVERDESK_SMTP_PASSWORD environment variable.
    #[arg(long, env = "EVERDESK_SMTP_URL", value_name = "URL", requires = "mail_from")]
    pub smtp_url: Option<String>,
    /// File that contains the SMTP password.
    #[arg(long, env = "EVERDESK_SMTP_PASSWORD_FILE", value_name = "FILE", requires = "smtp_url")]
    pub smtp_password_file: Option<PathBuf>,
    /// Email channel whose OAuth tokens sign in to the SMTP server instead of a password, e.g. shop/support.
    #[arg(long, env = "EVERDESK_SMTP_OAUTH_MAILBOX", value_name = "SITE/NAME", requires = "smtp_url")]
    pub smtp_oauth_mailbox: Option<String>,
    /// Sender address for outgoing email, e.g. chat@example.com.
    #[arg(long, env = "EVERDESK_MAIL_FROM", value_name = "ADDRESS")]
    pub mail_from: Option<String>,
    /// Maximum number of emails that this node sends per site per hour. Emails over the limit stay queued.
    #[arg(long, env = "EVERDESK_MAILS_PER_HOUR", default_value_t = 1_000)]
    pub mails_per_hour: u32,
    /// Reply address for emails about missed messages, e.g. reply@example.com for all sites, or shop=shop@example.com
    /// for the site `shop` only. Its mail server must accept reply+ANYTHING@example.com and forward replies to Everdesk
    /// (see docs/operate/email.md). If unset, only a site's mailbox receives email replies.
    #[arg(
        long,
        env = "EVERDESK_MAIL_REPLIES_TO",
        value_name = "ADDRESS",
        value_delimiter = ',',
        requires = "smtp_url"
    )]
    pub mail_replies_to: Vec<ReplyAddressConfig>,
}

/// Returns the login of a mailbox. The flag is set if the server has rejected the previous one.
type TokenSource = Box<dyn Fn(String, bool) -> BoxFuture<'static, Result<Login, channels::Failure>> + Send + Sync>;

/// Sends emails.
pub struct Mailer {
    server: Server,
    oauth_mailbox: Option<String>,
    token_source: OnceLock<TokenSource>,
    runtime: Handle,
    from: Address,
    replies_to: Vec<ReplyAddressConfig>,
    breaker: Mutex<Breaker>,
    refusals: Mutex<Refusals>,
    connections: Semaphore,
    limit: HourlyLimit,
}

/// Why an email was not sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendError {
    /// The reason, as human-readable text.
    pub reason: String,
    pub fault: Fault,
}

impl Mailer {
    /// `None`: no SMTP server is configured.
    /// # Errors
    /// A setting is not valid. The text names the flag.
    pub fn new(settings: &SmtpSettings, runtime: &Handle) -> Result<Option<Arc<Mailer>>, String> {
        let (Some(url), Some(from)) = (&settings.smtp_url, &settings.mail_from) else { return Ok(None) };
        let from = channels::email::address(from).ok_or("--mail-from must be a valid email address")?;
        let password = match &settings.smtp_password_file {
            Some(file) => match read_secret_file(file).map_err(|error| format!("--smtp-password-file: {error}"))? {
                empty if empty.trim().is_empty() => {
                    return Err(format!("--smtp-password-file: {} is empty: put the password in it", file.display()));
                }
                password => Some(password),
            },
            None => std::env::var(PASSWORD_VARIABLE).ok().map(|text| text.trim_end_matches(['\r', '\n']).to_owned()),
        };
        if let Some(hint) = password.as_deref().and_then(password_hint) {
            tracing::warn!("SMTP: {hint}");
        }
        if settings.smtp_oauth_mailbox.as_ref().is_some_and(|mailbox| !mailbox.contains('/')) {
            return Err("--smtp-oauth-mailbox must be SITE/NAME, such as shop/support".into());
        }
        let password = password.map(Secret::new);
        let server = Server::new(url, password, &from)?;
        // Start all counters at zero: an alert that compares them needs series that exist.
        RESULTS.iter().for_each(|result| metrics::counter!("chat_email_sent_total", "result" => *result).absolute(0));
        Ok(Some(Arc::new(Mailer {
            server,
            oauth_mailbox: settings.smtp_oauth_mailbox.clone(),
            token_source: OnceLock::new(),
            runtime: runtime.clone(),
            from,
            replies_to: settings.mail_replies_to.clone(),
            breaker: Mutex::new(Breaker::default().named("email")),
            refusals: Mutex::default(),
            connections: Semaphore::new(CONNECTIONS_MAX),
            limit: HourlyLimit::new(settings.mails_per_hour),
        })))
    }

    /// The mailbox whose tokens sign in to the server, as `SITE/NAME`.
    pub fn oauth_mailbox(&self) -> Option<&str> {
        self.oauth_mailbox.as_deref()
    }

    /// Only the first call has an effect.
    pub fn set_token_source(&self, source: TokenSource) {
        let _ = self.token_source.set(source);
    }

    /// Connects and signs in, without sending an email.
    /// # Errors
    /// `Failure`.
    pub async fn check(&self) -> Result<(), Failure> {
        let _permit = self.connections.acquire().await;
        self.run(None).await.map(drop)
    }

    /// The address that emails come from. Its domain is also used in Message-IDs.
    pub fn from(&self) -> &Address {
        &self.from
    }

    /// The site's reply address, without a signature. Returns `None` if visitors cannot reply.
    pub fn replies_to(&self, site: &str) -> Option<&Address> {
        reply_address::address_for_site(&self.replies_to, site)
    }

    /// Whether the server may be used. `Trial`: only by the caller who reserves the attempt with [`Mailer::try_once`].
    pub fn state(&self) -> State {
        let now = Instant::now();
        match self.refusals.lock().pause(now) {
            Some(Duration::ZERO) => State::Trial,
            Some(pause) => State::Open(pause),
            None => self.breaker.lock().state(now),
        }
    }

    /// Reserves the single trial attempt while sending is paused.
    pub fn try_once(&self) -> bool {
        let (now, mut refusals) = (Instant::now(), self.refusals.lock());
        match refusals.pause(now) {
            Some(_) => refusals.try_once(now, TRIAL_TIMEOUT),
            None => self.breaker.lock().try_once(now, TRIAL_TIMEOUT),
        }
    }

    /// Whether the account is refused, so that nothing can be sent until it is corrected.
    pub fn is_paused(&self) -> bool {
        self.refusals.lock().pause(Instant::now()).is_some()
    }

    /// How long an email must wait, because the server keeps refusing those of its site.
    pub fn site_pause(&self, origin: Origin) -> Option<Duration> {
        self.refusals.lock().site_pause(Instant::now(), origin)
    }

    /// The emails that failed before the account was known to be refused.
    pub fn take_requeued(&self) -> Vec<Refused> {
        self.refusals.lock().take_requeued(Instant::now())
    }

    /// Counts one more email for the site in this hour. Returns false if the limit is reached.
    pub fn has_room(&self, site: SiteId) -> bool {
        self.limit.has_room(site)
    }

    /// Sends an email in its own task, so that a caller who stops waiting does not interrupt an email that the server
    /// may already have accepted.
    /// # Errors
    /// `SendError`.
    pub async fn send(self: Arc<Self>, message: Message, origin: Origin, is_trial: bool) -> Result<(), SendError> {
        if message.formatted().len() > EMAIL_BYTES_MAX {
            return Err(SendError { reason: "it is too long".to_owned(), fault: Fault::Email });
        }
        self.send_with_files(message, origin, is_trial).await.map(drop)
    }

    /// Like [`Mailer::send`], for an email whose size the caller has limited. Returns the refused recipients, like
    /// [`super::Connection::deliver`].
    /// # Errors
    /// `SendError`.
    pub async fn send_with_files(
        self: Arc<Self>,
        message: Message,
        origin: Origin,
        is_trial: bool,
    ) -> Result<Vec<String>, SendError> {
        let mailer = self.clone();
        let sending = self.runtime.spawn(catch("smtp", async move { mailer.deliver(message, origin, is_trial).await }));
        let ended = || Err(SendError { reason: "sending was interrupted".to_owned(), fault: Fault::Transient });
        sending.await.ok().flatten().unwrap_or_else(ended)
    }

    async fn deliver(&self, message: Message, origin: Origin, is_trial: bool) -> Result<Vec<String>, SendError> {
        let _permit = self.connections.acquire().await;
        let started = Instant::now();
        let sent = Box::pin(self.run(Some(&message))).await;
        let refused = sent.as_ref().cloned().unwrap_or_default();
        let outcome = self.classify(sent.map(drop), &message, origin, is_trial);
        let result = match &outcome {
            Ok(()) => "sent",
            Err(SendError { fault: Fault::Email, .. }) => "refused",
            Err(SendError { fault: Fault::Account, .. }) => "account",
            Err(SendError { fault: Fault::Transient, .. }) => "failed",
        };
        metrics::counter!("chat_email_sent_total", "result" => result).increment(1);
        metrics::histogram!("chat_email_send_seconds").record(started.elapsed().as_secs_f64());
        outcome.map(|()| refused)
    }

    async fn run(&self, message: Option<&Message>) -> Result<Vec<String>, Failure> {
        let mut was_rejected = false;
        loop {
            let login = self.oauth_login(was_rejected).await?;
            match self.server.run(login.as_ref(), message).await {
                Err(failure) if failure.stage == Stage::Login && login.is_some() && !was_rejected => {
                    was_rejected = true
                }
                result => return result,
            }
        }
    }

    async fn oauth_login(&self, was_rejected: bool) -> Result<Option<Login>, Failure> {
        let Some(mailbox) = &self.oauth_mailbox else { return Ok(None) };
        let login = match self.token_source.get() {
            Some(source) => source(mailbox.clone(), was_rejected).await,
            None => Err(channels::Failure::retry("this node is still starting")),
        };
        login.map(Some).map_err(|failure| {
            let is_unsupported = matches!(failure, channels::Failure::Setup(_));
            Failure { stage: Stage::Login, code: None, is_unsupported, reason: failure.to_string() }
        })
    }

    /// Determines what the server's response means for this email and for later ones.
    fn classify(
        &self,
        sent: Result<(), Failure>,
        message: &Message,
        origin: Origin,
        is_trial: bool,
    ) -> Result<(), SendError> {
        let now = Instant::now();
        let Err(failure) = sent else {
            self.breaker.lock().record_result(now, true, is_trial);
            if self.refusals.lock().record_success() {
                self.warn(None);
            }
            return Ok(());
        };
        let to = message.envelope().to().first().map(ToString::to_string).unwrap_or_default();
        let fault = self.refusals.lock().classify(now, &failure, &to, origin);
        // A server that refuses one email may accept another.
        self.breaker.lock().record_result(now, fault != Fault::Transient || is_healthy(failure.code), is_trial);
        if fault == Fault::Account {
            let scope = if self.is_paused() { String::new() } else { format!(" (so far only for {})", origin.site) };
            self.warn(Some(&format!("{}{scope}", failure.reason)));
        }
        Err(SendError { reason: failure.reason, fault })
    }

    /// Warns the operator that the account is refused, or removes the warning.
    fn warn(&self, reason: Option<&str>) {
        metrics::gauge!("chat_email_account_refused").set(if reason.is_some() { 1.0 } else { 0.0 });
        let warning = reason.map(|reason| Warning::EmailAccount { why: reason.to_owned() });
        let is_about = |known: &Warning| matches!(known, Warning::EmailAccount { .. });
        warnings::update(warning, is_about, "the SMTP server is accepting email again");
    }
}

/// Whether a server that returned this code would accept another email. It would not if it is closing or cannot
/// authenticate.
fn is_healthy(code: Option<u16>) -> bool {
    code.is_some_and(|code| !matches!(code, 421 | 454))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mailer(url: &str, per_hour: u32) -> Result<Option<Arc<Mailer>>, String> {
        let mail_from = Some("chat@example.com".to_owned());
        let smtp_url = Some(url.to_owned());
        let settings = SmtpSettings { smtp_url, mail_from, mails_per_hour: per_hour, ..SmtpSettings::default() };
        Mailer::new(&settings, &Handle::current())
    }

    #[tokio::test]
    async fn invalid_smtp_settings_are_reported_without_the_password() {
        assert!(Mailer::new(&SmtpSettings::default(), &Handle::current()).unwrap().is_none());
        for (url, part) in [
            ("smtp://ada:secret@mail.example", "--smtp-password-file"),
            ("smtp://ada@mail.example", "no password"),
            ("http://mail.example", "must start with"),
            ("smtp://", "must include a host"),
            ("mail.example", "must be a valid URL"),
        ] {
            let error = mailer(url, 1).err().unwrap_or_default();
            assert!(error.contains(part) && !error.contains("secret"), "{url}: {error}");
        }
    }

    #[tokio::test]
    async fn an_empty_password_file_is_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "\r\n").unwrap();
        let settings = SmtpSettings {
            smtp_url: Some("smtp://ada@mail.example".into()),
            smtp_password_file: Some(file.path().into()),
            mail_from: Some("chat@example.com".into()),
            ..SmtpSettings::default()
        };
        assert!(Mailer::new(&settings, &Handle::current()).is_err_and(|error| error.contains("is empty")));
    }

    #[tokio::test]
    async fn hourly_limit_applies_to_each_site_separately() {
        let mailer = mailer("smtp-plain://127.0.0.1:1", 2).unwrap().unwrap();
        let room: Vec<bool> = (0..4).map(|_| mailer.has_room(SiteId(1))).collect();
        // The hour may change during the test.
        assert!(room[0] && room.iter().filter(|has| **has).count() <= 3, "{room:?}");
        assert!(mailer.has_room(SiteId(2)));
        assert_eq!(mailer.from().domain(), "example.com");
    }

    #[test]
    fn mailer_can_be_dropped_after_its_runtime() {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let created = runtime.block_on(async { mailer("smtp-plain://127.0.0.1:1", 1) }).unwrap();
        drop(runtime);
        assert!(created.is_some());
    }
}
