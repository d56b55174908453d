//! The routes for the API keys with which other systems use a site's API.
//! Invariant: a key is shown once. The meta group stores only its hash.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, ReqData};
use cluster::meta::ApiKeyRow;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, SCOPES, Scope, Who};
use node_services::auth::caller::KEY_PREFIX;
use node_services::auth::credentials::expires_ms;
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::openapi::words;
use node_services::http::route::Route;
use node_sockets::calls::meta::{propose, read_meta};
use proto::ids::AgentId;
use proto::log::command::{AgentRole, MetaCommand};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::{RefOr, Schema};

/// Stored with the scopes of a key that has `people:write`. Only nodes of 0.5.0 read it: during an upgrade or after a
/// rollback, they would let a key without it set passwords.
const NO_PASSWORDS: &str = "-passwords";

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get("/v1/keys", Access::new(AgentRole::Admin, Scope::Nothing), "keys list", "List API keys", list),
        Route::post(
            "/v1/keys",
            Access::new(AgentRole::Admin, Scope::Nothing),
            "keys create",
            "Create an API key",
            create,
        )
        .audited()
        .answers::<CreatedKey>(201)
        .secret(),
        Route::delete(
            "/v1/keys/{name}",
            Access::new(AgentRole::Admin, Scope::Nothing),
            "keys revoke",
            "Revoke an API key",
            revoke,
        )
        .works_without_desk()
        .audited(),
    ]
}

fn stored_scopes(mut scopes: Vec<String>) -> Vec<String> {
    if scopes.iter().any(|scope| Scope::WritePeople.name() == Some(scope.as_str())) {
        scopes.push(NO_PASSWORDS.to_owned());
    }
    scopes
}

/// The stored scopes of a key, as the API shows them.
pub fn display_scopes(scopes: &[String]) -> Vec<String> {
    scopes
        .iter()
        .filter(|scope| *scope != NO_PASSWORDS && !scope.starts_with(ApiKeyRow::CREATOR_PREFIX))
        .cloned()
        .collect()
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewKey {
    /// 1 to 64 characters: letters, digits or -_.@
    #[schema(min_length = 1, max_length = 64, example = "crm")]
    pub name: String,
    #[schema(schema_with = scopes)]
    pub scopes: Vec<String>,
    /// Seconds until the key expires. If omitted, the key is valid until you revoke it.
    #[schema(minimum = 1, maximum = 315_360_000)]
    #[serde(default)]
    pub expires_in_s: Option<u64>,
}

fn scopes() -> RefOr<Schema> {
    words(SCOPES.iter().map(|(_, name)| *name), 1, "The scopes granted to the key.")
}

/// A newly created API key.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeKey)]
pub struct CreatedKey {
    pub name: String,
    /// The API key. It is returned only once, so store it now.
    pub key: String,
}

/// An API key, without its secret.
#[derive(Debug, Serialize, ToSchema)]
pub struct KeyView {
    pub name: String,
    pub scopes: Vec<String>,
    /// When the key was created, in milliseconds since 1970.
    pub created_ms: u64,
    /// The agent who created the key. It is revoked if they are removed, suspended or demoted below admin. Null for a
    /// key from release 0.5.0 or earlier.
    #[schema(value_type = Option<String>, example = "a17")]
    pub created_by: Option<AgentId>,
    pub expires_ms: Option<u64>,
    pub expired: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Keys {
    pub keys: Vec<KeyView>,
}

/// The path parameter that identifies a key.
#[derive(Debug, Deserialize)]
pub struct KeyPath {
    name: String,
}

async fn create(app: Data<App>, caller: ReqData<Caller>, body: Json<NewKey>) -> Result<HttpResponse, Problem> {
    let site = caller.site;
    let NewKey { name, mut scopes, expires_in_s } = body.into_inner();
    let expires_ms = expires_ms(expires_in_s)?;
    scopes.sort_unstable();
    scopes.dedup();
    let is_scope = |scope: &String| SCOPES.iter().any(|(_, known)| known == scope);
    if scopes.is_empty() || !scopes.iter().all(is_scope) {
        let known: Vec<&str> = SCOPES.iter().map(|(_, name)| *name).collect();
        return Err(Problem::refused(format!("scopes: must be one or more of {}", known.join(", "))));
    }
    changes::record(&(), &serde_json::json!({ "api_key": name, "scopes": scopes, "expires_in_s": expires_in_s }));
    let mut scopes = stored_scopes(scopes);
    if let Who::Agent { agent, .. } = caller.who
        && app.cluster.has(Feature::KeyCreators)
    {
        scopes.push(format!("{}{agent}", ApiKeyRow::CREATOR_PREFIX));
    }
    let secret = secrets::mint_plain_token("key").map_err(|_| Problem::fault("failed to generate random bytes"))?;
    assert!(secret.expose().starts_with(KEY_PREFIX));
    let command = MetaCommand::CreateApiKey { key: secret.hash(), site, name: name.clone(), scopes, expires_ms };
    propose(&app, command).await?;
    Ok(HttpResponse::Created().json(CreatedKey { name, key: secret.expose().to_owned() }))
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<Keys> {
    let now_ms = now_ms();
    let mut keys: Vec<KeyView> = read_meta(&app, |state| {
        let view = |row: &ApiKeyRow| KeyView {
            name: row.name.clone(),
            scopes: display_scopes(&row.scopes),
            created_ms: row.created_ms,
            created_by: row.creator(),
            expires_ms: row.expires_ms,
            expired: row.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms),
        };
        state.api_keys.values().filter(|row| row.site == site).map(view).collect()
    })?;
    keys.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(Json(Keys { keys }))
}

async fn revoke(app: Data<App>, Tenant(site): Tenant, path: Path<KeyPath>) -> Result<HttpResponse, Problem> {
    if !read_meta(&app, |state| state.api_keys.values().any(|row| row.site == site && row.name == path.name))? {
        return Err(Problem::not_found("no such key"));
    }
    propose(&app, MetaCommand::RevokeApiKey { site, name: path.name.clone() }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_for_people_cannot_set_passwords_after_a_rollback() {
        let stored = stored_scopes(vec!["people:write".to_owned()]);
        assert_eq!(stored, ["people:write", "-passwords"]);
        assert_eq!(display_scopes(&stored), ["people:write"]);
        assert_eq!(stored_scopes(vec!["people:read".to_owned()]), ["people:read"]);
    }
}
