//! Limits new anonymous visitors. If the rate limit is exceeded or the node is overloaded, a visitor must solve a
//! proof-of-work challenge (ALTCHA version 2).
//! Invariant: a solution is valid for one site and address, for two minutes, and once at each node.

use crate::app::App;
use actix_web::web;
use altcha::{Challenge, CreateChallengeOptions, Payload, VerifySolutionOptions};
use node_base::rate_limit_rules::Limit;
use node_base::shedding::{self, Work};
use node_sockets::rate_limits::buckets::Rate;
use node_sockets::rate_limits::{Key, LimitExceeded};
use proto::ids::SiteId;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

const VALID_FOR: Duration = Duration::from_secs(120);
/// The PBKDF2 iterations per attempt, and the maximum number of attempts that a challenge needs.
const COST: u32 = 5_000;
const TRIES_MAX: u32 = 512;

/// Counts a new visitor. `network` is `None` for private addresses.
/// # Errors
/// The rate is exceeded, and `solution` is missing or not valid. The error includes a challenge unless requests exceed
/// ten times the rate.
pub async fn admit_visitor(
    app: &App,
    site: SiteId,
    network: Option<IpAddr>,
    solution: Option<Value>,
) -> Result<(), (LimitExceeded, Option<Box<Challenge>>)> {
    let limits = &app.hub.rate_limits;
    let address_limit = network.map(|network| (Limit::AddressVisitors, Key::from(network)));
    let mut counts = address_limit.into_iter().chain([(Limit::SiteVisitors, Key::from(site))]);
    let limited = counts.clone().try_for_each(|(limit, key)| limits.take(limit, key, 1)).err();
    let shed = shedding::is_shed(Work::UnchallengedVisitors).then_some(LimitExceeded::BY_SHEDDING);
    let Some(limited) = limited.or(shed) else { return Ok(()) };
    let Some(secret) = secret(app) else { return Err((limited, None)) };
    let data = BTreeMap::from([("for".to_owned(), Value::from(format!("{site} {network:?}")))]);
    if solution.is_some_and(|solution| redeem(app, solution, &data, &secret)) {
        return Ok(());
    }
    if !counts.all(|(limit, key)| limits.take_challenge(limit, key)) || !limits.take_node_challenge() {
        return Err((limited, None));
    }
    Err((limited, web::block(move || create(data, secret)).await.ok().flatten().map(Box::new)))
}

/// The key that signs challenges. Every node derives it from secrets that only the meta group holds.
fn secret(app: &App) -> Option<String> {
    let row = app.cluster.with_meta(|state| state.cluster.clone())??;
    Some(hex::encode(node_base::util::secrets::hash_token(&format!(
        "challenge {} {}",
        hex::encode(row.admin_token),
        row.admin_password
    ))))
}

fn create(data: BTreeMap<String, Value>, secret: String) -> Option<Challenge> {
    // With a known counter and a signed key, checking a solution takes two HMACs and no PBKDF2.
    let options = CreateChallengeOptions {
        cost: COST,
        counter: Some(getrandom::u32().ok()? % TRIES_MAX),
        data: Some(data),
        expires_at: i64::try_from(cluster::shard::now_ms() / 1_000 + VALID_FOR.as_secs()).ok(),
        hmac_key_signature_secret: Some(format!("key {secret}")),
        hmac_signature_secret: Some(secret),
        ..CreateChallengeOptions::default()
    };
    altcha::create_challenge(options).ok()
}

/// Checks a solution and uses it up.
fn redeem(app: &App, solution: Value, data: &BTreeMap<String, Value>, secret: &str) -> bool {
    let Ok(Payload { challenge, solution }) = serde_json::from_value(solution) else { return false };
    let options = VerifySolutionOptions {
        hmac_key_signature_secret: Some(format!("key {secret}")),
        ..VerifySolutionOptions::new(&challenge, &solution, secret)
    };
    // Remember a solution for twice the challenge's lifetime, because the clock of the node that created it may be
    // ahead.
    let once = Rate { interval: 2 * VALID_FOR, burst: 1 };
    challenge.parameters.data.as_ref() == Some(data)
        && altcha::verify_solution(options).is_ok_and(|result| result.verified)
        && app.hub.rate_limits.solutions.lock().take(challenge.parameters.nonce, once, 1, Instant::now()).is_ok()
}
