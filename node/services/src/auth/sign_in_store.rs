//! Reads and changes the sign-in records in the meta group.
//! Invariant: a change applies only to the record that it was computed from, so a one-time code works only once in the
//! cluster.

use crate::app::App;
use cluster::meta::SIGN_IN_CONFLICT;
use node_base::http::problem::Problem;
use node_base::sign_in::records::parse;
use node_sockets::calls::meta::{META_TIMEOUT, propose, read_meta};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{MetaCommand, SecretBytes, TokenHash};
use proto::model::sign_in::{SignInOwner, SignInRow};
use serde::Serialize;
use serde::de::DeserializeOwned;
use signin::signer::Signer;

pub use node_base::sign_in::records::{Account, FIELD_BYTES_MAX, Policy, SsoSettings, Stored, is_linked};

/// How many times a change is attempted when it conflicts with another one.
const ATTEMPTS_MAX: usize = 5;

pub fn read<T: Default + DeserializeOwned>(app: &App, owner: SignInOwner) -> Result<Stored<T>, Problem> {
    read_meta(app, |state| parse(state, owner))?
}

pub fn account(app: &App, agent: AgentId) -> Result<Account, Problem> {
    Ok(read(app, SignInOwner::Agent(agent))?.record)
}

pub fn policy(app: &App, site: SiteId) -> Result<Policy, Problem> {
    Ok(read(app, SignInOwner::Site(site))?.record)
}

/// Changes a record, and returns the result of `change` once the change is committed. Nothing is stored if `change`
/// fails.
pub async fn update<T, R>(
    app: &App,
    owner: SignInOwner,
    mut change: impl FnMut(&mut Stored<T>) -> Result<R, Problem>,
) -> Result<R, Problem>
where
    T: Clone + Default + PartialEq + Serialize + DeserializeOwned,
{
    for _ in 0..ATTEMPTS_MAX {
        let node = app.cluster.clone();
        if app.on_cluster_runtime(async move { node.meta_catch_up(META_TIMEOUT).await }).await != Some(true) {
            break;
        }
        let before = read::<T>(app, owner)?;
        let mut after = before.clone();
        let result = change(&mut after)?;
        if after == before {
            return Ok(result);
        }
        let record = serde_json::to_string(&after.record).expect("a record is plain data");
        let row =
            SignInRow { revision: before.revision + 1, writer: signin::random(), identity: after.identity, record };
        match propose(app, MetaCommand::PutSignIn { owner, row, secret: SecretBytes(after.secret) }).await {
            Err(problem) if problem.detail == SIGN_IN_CONFLICT => {}
            outcome => return outcome.map(|_| result),
        }
    }
    Err(Problem::unavailable("the sign-in could not be recorded right now: try again"))
}

/// Links an agent to an identity at the site's provider. `None` unlinks them.
/// # Errors
/// Another agent has that identity.
pub async fn set_identity(app: &App, site: SiteId, agent: AgentId, identity: Option<TokenHash>) -> Result<(), Problem> {
    let issuer = identity.and(policy(app, site)?.sso).map(|sso| sso.issuer);
    update::<Account, _>(app, SignInOwner::Agent(agent), |stored| {
        (stored.identity, stored.record.issuer) = (identity, issuer.clone());
        Ok(())
    })
    .await
}

/// The key for tickets and challenges. The first node that needs it creates it.
pub async fn signer(app: &App) -> Result<Signer, Problem> {
    let key = read::<()>(app, SignInOwner::Cluster)?.secret;
    if !key.is_empty() {
        return Ok(Signer::new(&key));
    }
    update::<(), _>(app, SignInOwner::Cluster, |stored| {
        if stored.secret.is_empty() {
            stored.secret = signin::random().to_vec();
        }
        Ok(Signer::new(&stored.secret))
    })
    .await
}
