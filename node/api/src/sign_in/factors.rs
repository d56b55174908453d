//! Checks and changes an account's second factors.
//! Invariant: adding the first factor ends every other login, because none of them has passed it.

use super::expired;
use crate::members::accounts::end_other_logins;
use crate::members::change_notice::ChangeNotice;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_channels::mailer::Changed;
use node_services::app::App;
use node_services::auth::sign_in_store::{self, Account, Stored};
use node_sockets::calls::meta::catch_up;
use proto::ids::AgentId;
use proto::model::sign_in::SignInOwner;
use serde::{Deserialize, Serialize};
use signin::factors::Rejected;
use signin::passkey::PasskeyAssertion;
use signin::signer::Signed;

/// The challenge that a passkey signs.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Challenge;

impl Signed for Challenge {
    const PURPOSE: &'static str = "challenge";
    const VALID_MINUTES: u64 = 5;
}

/// Consumes a code, and the ticket if there is one. The inner error means that the code was rejected and the failed
/// attempt was recorded.
pub(super) async fn use_code(
    app: &App,
    agent: AgentId,
    code: &str,
    ticket: Option<&str>,
) -> Result<Result<(), Rejected>, Problem> {
    sign_in_store::update::<Account, _>(app, SignInOwner::Agent(agent), |stored| {
        let (factors, now_ms) = (&mut stored.record.factors, now_ms());
        // A used ticket must not reveal whether a code is right.
        ticket.map(|ticket| factors.clone().consume_token(ticket, now_ms)).transpose()?;
        let checked = factors.use_code(&stored.secret, code, now_ms);
        ticket.filter(|_| checked.is_ok()).map(|ticket| factors.consume_token(ticket, now_ms)).transpose()?;
        Ok(checked)
    })
    .await
}

/// Verifies a passkey, and consumes its challenge and the ticket. With `is_only_step`, the authenticator must also have
/// verified the user.
pub(super) async fn use_passkey(
    app: &App,
    agent: AgentId,
    passkey: &PasskeyAssertion,
    ticket: Option<&str>,
    is_only_step: bool,
) -> Result<(), Problem> {
    let signer = sign_in_store::signer(app).await?;
    sign_in_store::update::<Account, _>(app, SignInOwner::Agent(agent), |stored| {
        let (factors, now_ms) = (&mut stored.record.factors, now_ms());
        let challenge = passkey.verify(&mut factors.passkeys, is_only_step, now_ms)?;
        signer.verify::<Challenge>(&challenge, now_ms).ok_or_else(expired)?;
        for token in ticket.into_iter().chain([challenge.as_str()]) {
            factors.consume_token(token, now_ms)?;
        }
        Ok(())
    })
    .await
}

/// Changes how an agent signs in, and notifies them. `login` is the name of the login that makes the change, if any.
/// `apply` returns the new recovery codes.
pub(super) async fn change(
    app: &App,
    agent: AgentId,
    login: Option<u64>,
    apply: impl Fn(&mut Stored<Account>) -> Result<Vec<String>, Problem>,
) -> Result<Vec<String>, Problem> {
    let owner = SignInOwner::Agent(agent);
    catch_up(app).await;
    // The logins end first, so that a failure cannot leave an agent with a factor but without its recovery codes.
    let before = sign_in_store::read::<Account>(app, owner)?;
    let mut after = before.clone();
    apply(&mut after)?;
    if !before.record.factors.any() && after.record.factors.any() {
        end_other_logins(app, agent, login).await?;
    }
    let notice = ChangeNotice::prepare(app, agent).await;
    let changed = sign_in_store::update::<Account, _>(app, owner, |stored| {
        if !stored.record.factors.any() {
            stored.record.enrolled_by = login;
        }
        apply(stored)
    });
    let recovery_codes = changed.await?;
    if after != before {
        notice.send(app, Changed::Methods);
    }
    Ok(recovery_codes)
}
