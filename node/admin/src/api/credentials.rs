//! Rotates the two credentials that are created with the cluster: the admin password and the founder token.
//! Invariant: once the response is sent, no node accepts the old credential. The new one is shown only once.

use actix_web::web::{Data, Json, Path};
use node_base::http::problem::Problem;
use node_base::util::secrets::{self, Secret};
use node_services::app::App;
use node_services::auth::login_limit::Queue;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::passwords;
use node_sockets::calls::meta::propose;
use proto::log::command::{MetaCommand, Role};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::post(
            "/admin/v1/credentials/{name}",
            Role::Admin,
            "credentials renew",
            "Rotate the admin `password` or the `founder-token` on all nodes",
            renew,
        )
        .audited()
        .secret(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCredential {
    /// The new secret. Omit it to generate a random one. A password must have at least 8 characters and must not be a common password. A token must have at least 32 characters.
    #[schema(max_length = 1024, format = "password", write_only, nullable = false)]
    #[serde(default)]
    pub secret: Option<String>,
}

/// A rotated credential.
#[derive(Debug, Serialize, ToSchema)]
pub struct RenewedCredential {
    /// `password` or `founder-token`.
    pub name: String,
    /// The new secret. It is shown only once. Null if you provided it.
    pub secret: Option<String>,
}

async fn renew(app: Data<App>, name: Path<String>, body: Json<NewCredential>) -> Answer<RenewedCredential> {
    let given = body.into_inner().secret;
    let is_given = given.is_some();
    let secret = match name.as_str() {
        "password" => renew_password(&app, given).await?,
        "founder-token" => renew_founder_token(&app, given).await?,
        _ => return Err(Problem::not_found("no such credential: use `password` or `founder-token`")),
    };
    let secret = (!is_given).then(|| secret.expose().to_owned());
    Ok(Json(RenewedCredential { name: name.into_inner(), secret }))
}

async fn renew_password(app: &Data<App>, given: Option<String>) -> Result<Secret, Problem> {
    let secret = given.map_or_else(secrets::mint_password, |text| Ok(Secret::new(text)));
    let secret = secret.map_err(|_| Problem::fault("cannot generate random numbers"))?;
    let password = passwords::hash_new(app, Queue::Operators, "admin", secret.expose().to_owned()).await?;
    propose(app, MetaCommand::SetOperatorPassword { password }).await?;
    Ok(secret)
}

async fn renew_founder_token(app: &Data<App>, given: Option<String>) -> Result<Secret, Problem> {
    let secret = match given {
        Some(text) => secrets::checked_admin_token(&text).map_err(Problem::refused)?,
        None => secrets::mint_plain_token("admin").map_err(|_| Problem::fault("cannot generate random numbers"))?,
    };
    let token = secret.hash();
    if node_sockets::calls::meta::read_meta(app, |state| state.is_revoked_founder_token(&token))? {
        return Err(Problem::refused(
            "this token was used before, and reusing it would restore access for anyone who has it: choose another one",
        ));
    }
    propose(app, MetaCommand::SetFounderToken { token }).await?;
    Ok(secret)
}
