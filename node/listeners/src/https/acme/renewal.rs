//! Decides when to order a certificate: in the window that the CA suggests (ARI, RFC 9773).
//! Invariant: renewal begins at the latest when a third of the validity period is left.

use super::client::CaClient;
use super::state::State;
use crate::https::certificate::Certificate;
use cluster::shard::now_ms;
use instant_acme::{Account, CertificateIdentifier};

/// The minimum and maximum time between two checks of the renewal window. The CA chooses a value in this range.
const CHECK_MS_MIN: u64 = 60_000;
const CHECK_MS_MAX: u64 = 6 * 3_600_000;
/// A certificate is kept for at least this long, or for a third of its validity period if that is shorter. This keeps a
/// wrong clock or renewal window from causing a flood of orders.
const KEEP_MS_MIN: u64 = 3_600_000;

/// The renewal schedule of the current certificate. Only the meta leader keeps it; the next leader asks the CA again.
#[derive(Default)]
pub struct Schedule {
    /// The `at_ms` of the certificate that the times are for.
    issued_ms: u64,
    renew_ms: u64,
    check_ms: u64,
}

impl Schedule {
    /// Whether to begin or resume an order now.
    pub async fn is_due(&mut self, state: &State, client: &CaClient) -> bool {
        if state.failure.as_ref().is_some_and(|failure| now_ms() < failure.retry_ms) {
            return false;
        }
        let Some(issued) = state.matching_certificate().filter(|_| state.order.is_none() && state.failure.is_none())
        else {
            return true;
        };
        if issued.at_ms != self.issued_ms || now_ms() >= self.check_ms {
            let Ok(certificate) = issued.parse() else { return true };
            let account = match &state.account {
                Some(credentials) => client.account(credentials).await.ok(),
                None => None,
            };
            *self = Schedule::of(&certificate, issued.at_ms, account.as_ref()).await;
        }
        now_ms() >= self.renew_ms
    }

    async fn of(certificate: &Certificate, issued_ms: u64, account: Option<&Account>) -> Schedule {
        let (mut renew_ms, mut pause_ms) = (certificate.final_fraction_start_ms(3), CHECK_MS_MAX);
        if let (Some(account), Some(identifier)) = (account, identifier_of(certificate))
            && let Ok((info, pause)) = account.renewal_info(&identifier).await
        {
            let window = [info.suggested_window.start, info.suggested_window.end];
            let [start_ms, end_ms] = window.map(|time| u64::try_from(time.unix_timestamp()).unwrap_or(0) * 1_000);
            // The RFC asks for a random time in the window. A hash gives every leader the same one.
            let offset_ms = xxhash_rust::xxh3::xxh3_64(&certificate.chain[0]) % end_ms.saturating_sub(start_ms).max(1);
            renew_ms = renew_ms.min(start_ms + offset_ms);
            pause_ms = pause.as_secs().saturating_mul(1_000).clamp(CHECK_MS_MIN, CHECK_MS_MAX);
        }
        let keep_ms = KEEP_MS_MIN.min(certificate.expires_ms - certificate.final_fraction_start_ms(3));
        Schedule { issued_ms, renew_ms: renew_ms.max(issued_ms + keep_ms), check_ms: now_ms() + pause_ms }
    }
}

/// How the CA identifies a certificate. `None` if the certificate does not name its issuer's key.
pub fn identifier_of(certificate: &Certificate) -> Option<CertificateIdentifier<'static>> {
    CertificateIdentifier::try_from(&certificate.chain[0]).ok().map(CertificateIdentifier::into_owned)
}

#[cfg(test)]
#[path = "renewal_tests.rs"]
mod tests;
