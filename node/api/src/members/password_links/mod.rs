//! Creates, checks and revokes the links with which agents set a password.
//! Invariant: a link works only while the account is as it was when the link was created, and while its creator could
//! create it again.
//!
//! A link is `invite.STAMP.SECRET`. The stamp is a hash of the account's state and the creator's credential. The meta
//! group stores the hash of the whole link, so nobody can change the stamp.
//! An emailed link is `invite.STAMP-ADDRESS.SECRET`, with a hash of the address. It works only while the account has
//! that address. A link that the agent requested ends with `-reset`.

pub(crate) mod addresses;
pub(crate) mod base_url;
pub(crate) mod emails;
mod link_routes;
mod redeem;

pub(crate) use base_url::fill_base_url;
pub(crate) use redeem::{LinkUse, NewMethod};

use super::accounts::{LoggedIn, check_not_removed, of_site};
use super::people::AgentPath;
use crate::sign_in::{Denied, admit_with_link, check_passwords_allowed};
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use addresses::AddressBook;
use cluster::meta::{AgentRow, MetaState};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::auth::credentials::Credential;
use node_services::auth::login_limit::Queue;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::passwords;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AccountChange, AgentRole, ChangedBy, MetaCommand, TokenHash};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// The route that redeems a link.
pub const LINK_PATH: &str = "/v1/agents/password";
/// How long a link is valid, in milliseconds.
const LINK_MS: u64 = 3 * 86_400_000;
/// How long to wait for this node to catch up with the meta group.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);
/// The prefix of a link.
const LINK_KIND: &str = "invite";
/// The end of a link that was requested with "Forgot password".
const RESET_SUFFIX: &str = "-reset";
/// Length of a stamp, in bytes.
const STAMP_BYTES: usize = 12;

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![
        Route::post(
            "/v1/agents/{agent}/link",
            Access::new(AgentRole::Admin, Scope::Nothing),
            "agents link",
            "Create a password link for an agent",
            create_password_link,
        )
        .audited()
        .secret(),
    ]
}

/// A link that lets an agent set their own password.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeLink)]
pub struct CreatedPasswordLink {
    /// Give this to the agent, who sends it to `POST /v1/agents/password`. It can be used once and is returned only
    /// once.
    pub link: String,
    /// When the link expires, in milliseconds since 1970.
    pub until_ms: u64,
}

/// The credential on which a link depends.
#[derive(Debug, Clone, Copy)]
enum Creator {
    /// An agent, and the generation of their logins.
    Agent(AgentId, u32),
    /// The hash of an operator's token, or of the stored admin password.
    Operator(TokenHash),
    /// A node's own credential, which other nodes do not know. Also used for a reset that goes to an address that the
    /// agent saved.
    Node,
}

async fn create_password_link(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<AgentPath>,
) -> Answer<CreatedPasswordLink> {
    let agent = of_site(&app, &caller, &path)?;
    Ok(Json(new_link(&app, agent, caller.credential).await?))
}

/// Creates a link with which the agent sets a new password. An earlier link stops working.
/// # Errors
/// The caller may not do this for that agent.
pub async fn new_link(app: &App, agent: AgentId, credential: Credential) -> Result<CreatedPasswordLink, Problem> {
    let creator = creator_of(app, agent, credential).await?;
    store_link(app, agent, creator, LINK_MS, None).await
}

async fn creator_of(app: &App, agent: AgentId, credential: Credential) -> Result<(Creator, ChangedBy), Problem> {
    catch_up(app).await;
    check_not_removed(app, agent)?;
    let founder_token = read_meta(app, |state| state.cluster.as_ref().map(|row| row.admin_token))?;
    let local_token = *app.local_token.lock();
    let (creator, by) = match credential {
        // With a link for their own account, someone who stole a login could set a password without knowing the old
        // one.
        Credential::Login(login) if login.agent == agent => {
            return Err(Problem::refused("you cannot create a link for yourself: use PUT /v1/me/password"));
        }
        Credential::Login(login) if !can_manage(app, login.agent, agent)? => {
            return Err(Problem::refused("you can create a link only for someone with a lower role than yours"));
        }
        Credential::Login(login) => (Creator::Agent(login.agent, login.generation), ChangedBy::Agent(login.agent)),
        Credential::Operator(hash) if hash == local_token && Some(hash) != founder_token => {
            (Creator::Node, ChangedBy::Operator)
        }
        Credential::Operator(hash) | Credential::Password(hash) => (Creator::Operator(hash), ChangedBy::Operator),
        Credential::Key(_) => return Err(Problem::new(StatusCode::FORBIDDEN, "API keys cannot create password links")),
    };
    if read_meta(app, |state| state.accounts.get(&agent).is_some_and(|account| account.suspended))? {
        return Err(Problem::refused("the agent is suspended: lift the suspension first"));
    }
    Ok((creator, by))
}

/// Whether `admin` may create a link or set the address for `agent`.
fn can_manage(app: &App, admin: AgentId, agent: AgentId) -> Result<bool, Problem> {
    read_meta(app, |state| state.agents.get(&admin).is_some_and(|row| state.can_manage_sign_in(row.role, agent)))
}

/// Creates a link and replaces the agent's earlier one. `address` is the stamp of the address that it is emailed to.
async fn store_link(
    app: &App,
    agent: AgentId,
    (creator, by): (Creator, ChangedBy),
    valid_ms: u64,
    address: Option<&str>,
) -> Result<CreatedPasswordLink, Problem> {
    let address = address.map(|stamp| format!("-{stamp}")).unwrap_or_default();
    let kind = format!("{LINK_KIND}.{}{address}", read_meta(app, |state| stamp(state, agent, creator))?);
    let link = secrets::mint_plain_token(&kind).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    // Only a reset request creates a link in the name of its own agent.
    let link = format!("{}{}", link.expose(), if by == ChangedBy::Agent(agent) { RESET_SUFFIX } else { "" });
    let until_ms = now_ms() + valid_ms;
    let change = AccountChange::Link { link: secrets::hash_token(&link), until_ms };
    propose(app, MetaCommand::ChangeAccount { agent, by, change }).await?;
    Ok(CreatedPasswordLink { link, until_ms })
}

/// Revokes the agent's link if `change` must invalidate it. The stamp is not enough: a role can be changed back, and
/// links from earlier releases have none.
/// # Errors
/// The meta group has no leader.
pub async fn revoke_before(app: &App, agent: AgentId, change: &AccountChange) -> Result<(), Problem> {
    if !matches!(change, AccountChange::Role(_) | AccountChange::Suspended(true) | AccountChange::EndLogins) {
        return Ok(());
    }
    catch_up(app).await;
    let must_revoke = read_meta(app, |state| {
        let keeps_role = state.agents.get(&agent).is_some_and(|row| *change == AccountChange::Role(row.role));
        !keeps_role && state.link_expires_ms(now_ms(), agent).is_some()
    })?;
    if must_revoke { revoke(app, agent).await } else { Ok(()) }
}

/// Revokes the agent's link.
async fn revoke(app: &App, agent: AgentId) -> Result<(), Problem> {
    let change = AccountChange::Link { link: TokenHash::default(), until_ms: 0 };
    propose(app, MetaCommand::ChangeAccount { agent, by: ChangedBy::Operator, change }).await.map(drop)
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkBody {
    /// The password link that was created for you. It starts with `invite.`.
    link: String,
    /// Your new password: at least 8 characters, and not a common one.
    #[schema(max_length = 1024, format = "password", write_only)]
    password: String,
}

/// `POST /v1/agents/password`: sets the password of the agent who has the link, and logs them in.
pub async fn use_link(app: Data<App>, request: HttpRequest, body: Json<LinkBody>) -> Result<Json<LoggedIn>, Denied> {
    let LinkBody { link, password } = body.into_inner();
    // Hashing is expensive, so it runs only for a valid link. The link can become invalid while the hash is queued, so
    // it is checked again.
    let (agent, site, name) = check(&app, &link).await?;
    check_passwords_allowed(&app, agent)?;
    let password = passwords::hash_new(&app, Queue::Site(site), &name, password).await?;
    admit_with_link(&app, &request, LinkUse { link, method: NewMethod::Password(password) }, LINK_PATH).await.map(Json)
}

/// Checks a link against the newest state of the meta group, and returns its agent, site and username.
pub async fn check(app: &App, link: &str) -> Result<(AgentId, SiteId, String), Problem> {
    let node = app.cluster.clone();
    if app.on_cluster_runtime(async move { node.meta_catch_up(CATCH_UP_TIMEOUT).await }).await != Some(true) {
        return Err(Problem::unavailable("this node cannot verify the link right now: try again"));
    }
    let invalid = || Problem::refused("this link has already been used, has expired or was revoked: ask for a new one");
    let account = read_meta(app, |state| {
        account_of(state, now_ms(), link).map(|(agent, row)| (agent, row.site, row.name.clone()))
    })?;
    let (agent, site, name) = account.ok_or_else(invalid)?;
    let Some((_, Some(address))) = stamps_of(link) else { return Ok((agent, site, name)) };
    let stored = AddressBook::read(app, site).await?.addresses.remove(&agent);
    stored.filter(|stored| stored.stamp() == address).map(|_| (agent, site, name)).ok_or_else(invalid)
}

/// The stamps of the account and of the address. `None` for a link from an older build.
fn stamps_of(link: &str) -> Option<(&str, Option<&str>)> {
    let [_, stamps, _] = link.split('.').collect::<Vec<_>>()[..] else { return None };
    Some(stamps.split_once('-').map_or((stamps, None), |(account, address)| (account, Some(address))))
}

/// The account whose password this link can set.
fn account_of<'a>(state: &'a MetaState, now_ms: u64, link: &str) -> Option<(AgentId, &'a AgentRow)> {
    let agent = state.agent_of_link(now_ms, &secrets::hash_token(link))?;
    let row = state.active_agent(agent)?;
    let is_valid = match stamps_of(link) {
        Some((given, _)) => {
            creators(state, now_ms, row.site, agent).any(|creator| stamp(state, agent, creator) == given)
        }
        // An older build created this link, so its creator is unknown. It could be any admin who has lost access, and
        // it could predate a promotion.
        None => {
            let is_admin = |agent: &AgentId| state.agents[agent].role >= AgentRole::Admin;
            let admins_active =
                state.agents_of(row.site).filter(is_admin).all(|admin| state.active_agent(admin).is_some());
            admins_active && (row.role < AgentRole::Admin || row.password.is_empty())
        }
    };
    is_valid.then_some((agent, row))
}

/// All credentials that could create a link for this account now.
fn creators(state: &MetaState, now_ms: u64, site: SiteId, account: AgentId) -> impl Iterator<Item = Creator> {
    let outranks = move |row: &AgentRow| row.role >= AgentRole::Admin && state.can_manage_sign_in(row.role, account);
    let agents = state.agents_of(site).filter(move |agent| state.active_agent(*agent).is_some_and(outranks));
    let tokens = state.api_tokens.iter().filter(move |(_, row)| row.expires_ms.is_none_or(|at_ms| now_ms < at_ms));
    let built_in = state.cluster.iter().flat_map(|row| [row.admin_token, secrets::hash_token(&row.admin_password)]);
    let operators = tokens.map(|(hash, _)| *hash).chain(built_in).map(Creator::Operator);
    agents.map(|agent| Creator::Agent(agent, state.generation(agent))).chain(operators).chain([Creator::Node])
}

/// Hashes the account's state and the creator's credential. Links must stay valid across upgrades, so the hashed text
/// must not change.
fn stamp(state: &MetaState, agent: AgentId, creator: Creator) -> String {
    let creator = match creator {
        Creator::Agent(agent, generation) => format!("{agent}/{generation}"),
        Creator::Operator(hash) => hex::encode(hash),
        Creator::Node => "node".to_owned(),
    };
    let role = state.agents.get(&agent).map_or("", |row| node_services::auth::access::role_name(row.role));
    hex::encode(&secrets::hash_token(&format!("{agent}/{}/{role}/{creator}", state.generation(agent)))[..STAMP_BYTES])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::NodeAddress;
    use proto::peer::MetaReply;

    const ADMIN: AgentId = AgentId(1);
    const ANN: AgentId = AgentId(2);

    fn change(state: &mut MetaState, agent: AgentId, change: AccountChange) {
        let reply = state.apply(1, MetaCommand::ChangeAccount { agent, by: ChangedBy::Operator, change });
        assert_eq!(reply, MetaReply::Agent { agent });
    }

    fn cluster() -> MetaState {
        let address = NodeAddress { peer: String::new(), client: String::new(), admin: String::new() };
        let (mut state, admin_token, admin_password) = (MetaState::default(), [1; 32], String::new());
        state.apply(1, MetaCommand::Bootstrap { cluster: 1, shards: 1, address, admin_token, admin_password });
        for name in ["admin", "ann"] {
            state.apply(1, MetaCommand::AddAgent { site: "demo".into(), name: name.into(), password: "hash".into() });
        }
        change(&mut state, ADMIN, AccountChange::Role(AgentRole::Admin));
        state
    }

    /// The changes are applied without `revoke_before`, as a node with an older build applies them.
    #[test]
    fn changes_through_older_nodes_invalidate_links() {
        for (agent, ending, ends_unstamped) in [
            (ANN, AccountChange::Role(AgentRole::Owner), true),
            (ANN, AccountChange::Role(AgentRole::Supervisor), false),
            (ANN, AccountChange::Suspended(true), true),
            (ANN, AccountChange::EndLogins, false),
            (ADMIN, AccountChange::Removed, true),
            (ADMIN, AccountChange::Suspended(true), true),
            (ADMIN, AccountChange::Role(AgentRole::Supervisor), false),
            (ADMIN, AccountChange::Password("new".into()), false),
        ] {
            let stamped = format!("invite.{}.secret", stamp(&cluster(), ANN, Creator::Agent(ADMIN, 0)));
            for (link, ends) in [(stamped.as_str(), true), ("invite.secret", ends_unstamped)] {
                let mut state = cluster();
                change(&mut state, ANN, AccountChange::Link { link: secrets::hash_token(link), until_ms: 100 });
                assert!(account_of(&state, 99, link).is_some() && account_of(&state, 100, link).is_none());
                change(&mut state, agent, ending.clone());
                assert_eq!(account_of(&state, 99, link).is_none(), ends, "{link}: {agent} {ending:?}");
            }
        }
    }
}
