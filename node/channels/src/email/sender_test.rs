//! Finds a mailbox's `trusted_authserv` in an email that an admin sends to it from outside.
//! Invariant: only an email with the test's random subject counts, and its server is only proposed.

use crate::status::{self, Statuses};
use channels::Account;
use channels::email::{Incoming, probe};
use node_base::http::problem::Problem;
use node_services::app::App;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The status item of the newest test.
const ITEM: &str = "sender-test";

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SenderTest {
    /// Send an email with this subject to the mailbox, from an address at another provider. It opens no conversation.
    subject: String,
    /// Whether that email has arrived.
    arrived: bool,
    /// The value to confirm as `trusted_authserv`. Null if the mail server added no DMARC result to the email.
    authserv: Option<String>,
}

/// Starts a test, which replaces the previous one.
/// # Errors
/// The site's desk is not available.
pub async fn start(app: &App, account: &Account) -> Result<SenderTest, Problem> {
    let mut random = [0_u8; 6];
    getrandom::fill(&mut random).map_err(|_| Problem::fault("failed to generate a random number"))?;
    let test = SenderTest { subject: probe::outside_subject(&hex::encode(random)), arrived: false, authserv: None };
    status::put(app, account, ITEM, Some(&test)).await?;
    Ok(test)
}

pub fn newest(statuses: &Statuses, account: &str) -> Option<SenderTest> {
    statuses.get(account, ITEM)
}

/// Returns whether the email belongs to the account's test. The first one decides.
pub(super) async fn record_arrival(app: &App, account: &Account, email: &Incoming) -> Result<bool, Problem> {
    let Some(subject) = probe::outside_subject_of(email) else { return Ok(false) };
    let test = newest(&Statuses::read(app, account.site).await?, &account.name);
    let Some(test) = test.filter(|test| subject.contains(&test.subject)) else { return Ok(false) };
    if !test.arrived {
        let result = SenderTest { arrived: true, authserv: probe::proposed_authserv(email), ..test };
        status::put(app, account, ITEM, Some(&result)).await?;
    }
    Ok(true)
}
