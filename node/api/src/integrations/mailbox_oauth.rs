//! The route that completes an admin's sign-in at a mailbox's OAuth provider.
//! Invariant: the code comes with the admin's own credentials, never through an open callback.

use super::channel_accounts::{ChannelTest, agent_of, find};
use actix_web::web::{Data, Json, Path, ReqData};
use channels::email::oauth::Grant;
use node_base::http::problem::Problem;
use node_channels::email;
use node_channels::status::{self, ChannelError};
use node_helpdesk::bots::NamePath;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use proto::log::command::AgentRole;
use serde::Deserialize;
use utoipa::ToSchema;

const FIELD_BYTES_MAX: usize = 4_096;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Admin, Scope::WriteChannels);
    vec![
        Route::post(
            "/v1/channel-accounts/{name}/authorize",
            write,
            "channels authorize",
            "Complete a mailbox's OAuth sign-in",
            authorize,
        )
        .audited()
        .once(),
    ]
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MailboxAuthorizeBody {
    /// The authorization code that the provider added to `redirect_uri`.
    #[schema(max_length = 4096, format = "password", write_only)]
    code: String,
    /// The same as in the request for consent.
    #[schema(max_length = 4096)]
    redirect_uri: String,
    /// The PKCE verifier.
    #[schema(max_length = 4096, format = "password", write_only)]
    code_verifier: String,
}

async fn authorize(
    app: Data<App>,
    caller: ReqData<Caller>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Json(body): Json<MailboxAuthorizeBody>,
) -> Answer<ChannelTest> {
    let account = find(&app, site, &path.name).await.ok_or_else(|| Problem::not_found("no such channel"))?;
    if [&body.code, &body.redirect_uri, &body.code_verifier].iter().any(|text| text.len() > FIELD_BYTES_MAX) {
        return Err(Problem::refused(format!("each field must be at most {FIELD_BYTES_MAX} bytes")));
    }
    let grant = Grant::Code { code: &body.code, redirect_uri: &body.redirect_uri, verifier: &body.code_verifier };
    let result = Box::pin(email::authorize(&app, &account, grant, agent_of(&caller))).await;
    if result.is_ok() {
        status::put(&app, &account, "error", None::<&ChannelError>).await?;
    }
    Ok(Json(ChannelTest::new(result.err().map(|failure| failure.to_string()))))
}
