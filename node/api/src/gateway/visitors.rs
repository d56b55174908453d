//! Creates visitors, logs them out, and reports whether a site is open.
//! Invariant: a token is returned only after its session is durable.

use super::read_body;
use actix_web::web::{Bytes, Data, Path};
use actix_web::{HttpRequest, HttpResponse};
use chat::limits::MERGED_MAX;
use chat::session_of;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use host::Host as _;
use node_base::http::refusal::{refuse, refuse_with, refuse_with_challenge};
use node_base::shedding::{self, Work};
use node_base::util::client_address;
use node_base::util::secrets::{self, Bearer, IdentityKey, Secret};
use node_services::app::App;
use node_services::auth::restore_record::sign_out;
use node_services::extensions::NodeHost;
use node_sockets::calls::meta::find_site;
use node_sockets::calls::sessions::read_session;
use node_sockets::calls::shards::call_shard;
use node_sockets::connection::error_of;
use node_sockets::identity::tokens::{self, Given, VerifiedIdentity};
use node_sockets::reads::known_customer;
use node_sockets::site::storage_quota;
use proto::client::http::SiteState;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{Command, IdentityMode, Party, Target};
use proto::model::action::{Act, Whose};
use proto::model::customer::{CustomerChange, Trust};
use proto::model::identity::IDENTITY_NAMES;
use proto::model::reader::Reader;
use proto::peer::{Refused, ShardCall, ShardReply};
use serde::Deserialize;
use utoipa::ToSchema;

pub(crate) const IDENTITY_DEVICE: &str = chat::IDENTITY_DEVICE;
/// Random IDs to try per shard. If only one shard is available, all tries miss it about once in nine million times.
const ID_TRIES_PER_SHARD: u32 = 16;

/// Optional parameters for creating a visitor.
#[derive(Debug, Default, Deserialize, ToSchema)]
pub struct NewVisitor {
    /// Proof of the visitor's identity.
    identity: Option<Given>,
    /// The page's previous visitor token. Its session is merged into the verified visitor's session.
    was: Option<String>,
    /// The `challenge` from a 429 response and its `solution`, in ALTCHA version 2 format.
    #[schema(value_type = Option<Object>)]
    altcha: Option<serde_json::Value>,
}

/// `POST /v1/sites/{site}/visitors`
pub async fn create(
    app: Data<App>,
    request: HttpRequest,
    site: Path<String>,
    body: Result<Bytes, actix_web::Error>,
) -> HttpResponse {
    let NewVisitor { identity: given, was, altcha } = match read_body(&request, body) {
        Ok(body) => body,
        Err(error) => return refuse_with(error),
    };
    if was.is_some() && given.is_none() {
        return refuse(ErrorCode::BadRequest, "was: this field requires identity");
    }
    let name = site.into_inner();
    let result = match admit(&app, &request, &name, given).await {
        Ok((site, Some(proven))) => verified_visitor(&app, site, proven, was.as_deref()).await,
        Ok((site, None)) => {
            if let Err(shed) = shedding::admit(Work::NewVisitors) {
                return refuse_with(shed.into());
            }
            if let Err(full) = storage_quota::check_room(&app.hub, &app.cluster, site) {
                return refuse_with(ErrorInfo::retry(ErrorCode::Overloaded, full.detail, storage_quota::RETRY_AFTER));
            }
            let network = client_address::of(&request, &app.trusted_proxies).and_then(client_address::public_network);
            if let Err((limited, challenge)) =
                node_services::auth::challenge::admit_visitor(&app, site, network, altcha).await
            {
                return refuse_with_challenge(limited.into(), challenge.as_deref());
            }
            let cluster = app.cluster.clone();
            app.on_cluster_runtime(async move { new_visitor(&cluster, &name).await })
                .await
                .unwrap_or_else(|| Err(internal_error()))
        }
        Err(error) => Err(error),
    };
    match result {
        Ok(body) => {
            metrics::counter!("chat_gateway_visitors_total").increment(1);
            HttpResponse::Ok().json(body)
        }
        Err(error) => refuse_with(error),
    }
}

fn internal_error() -> ErrorInfo<'static> {
    ErrorInfo::new(ErrorCode::Internal, "internal server error")
}

/// Verifies the visitor's identity, then checks whether the site blocks their IP address.
async fn admit(
    app: &Data<App>,
    request: &HttpRequest,
    name: &str,
    given: Option<Given>,
) -> Result<(SiteId, Option<VerifiedIdentity>), ErrorInfo<'static>> {
    let address = client_address::of(request, &app.trusted_proxies);
    let (site, proven) = verify_identity(app, name, given).await?;
    let (hub, cluster) = (app.hub.clone(), app.cluster.clone());
    let list =
        app.on_cluster_runtime(async move { hub.blocklists.ensure(&cluster, site).await }).await.unwrap_or_default();
    if address.is_some_and(|address| list.has_address(address)) {
        return Err(ErrorInfo::new(ErrorCode::Forbidden, "this IP address is blocked"));
    }
    Ok((site, proven))
}

/// Verifies the visitor's proof of identity, if the page sends one. A site can require it.
async fn verify_identity(
    app: &Data<App>,
    name: &str,
    given: Option<Given>,
) -> Result<(SiteId, Option<VerifiedIdentity>), ErrorInfo<'static>> {
    let (cluster, site_name) = (app.cluster.clone(), name.to_owned());
    let found = app.on_cluster_runtime(async move { find_site(&cluster, &site_name).await });
    let site = found.await.unwrap_or_else(|| Err(internal_error()))?;
    let read = |state: &MetaState| {
        let mode = state.site_configs.get(&site).map(|row| row.identity).unwrap_or_default();
        // A proof contains the site's name as stored. The name in the URL may differ in letter case.
        let name = state.sites.get(&site).map(|row| row.name.clone()).unwrap_or_default();
        (mode, name, state.identity_keys.get(&site).cloned().unwrap_or_default())
    };
    let (mode, name, row) = app.cluster.with_meta(read).unwrap_or_default();
    let refused = |why: String| ErrorInfo::new(ErrorCode::Unauthorized, format!("identity: {why}"));
    match given {
        Some(given) => {
            let proven = tokens::verify(&row.keys, &name, &given, now_ms()).map_err(|why| refused(why.to_string()))?;
            Ok((site, Some(proven)))
        }
        None if mode == IdentityMode::Required => Err(refused("this site requires identity verification".into())),
        None => Ok((site, None)),
    }
}

/// Opens a verified visitor's session, which is the same on every device.
async fn verified_visitor(
    app: &Data<App>,
    site: SiteId,
    proven: VerifiedIdentity,
    was: Option<&str>,
) -> Result<serde_json::Value, ErrorInfo<'static>> {
    let VerifiedIdentity { identity, is_email_verified, proof, until_ms, signed_by } = proven;
    let visitor = node_helpdesk::customers::derive_visitor_id(site, "user", identity.user());
    let session = session_of(site, visitor);
    let proven_by = Some(IdentityKey::new(site, &signed_by));
    let token = secrets::mint_visitor_token(session, proven_by).map_err(|_| internal_error())?;
    let command = Command::Identify { session, site, visitor, token: token.hash(), proof, until_ms };
    let shard = app.cluster.router.shard_of(Target::Session(session));
    match call_shard(app, shard, ShardCall::Propose(command)).await {
        ShardReply::Done => {}
        ShardReply::Refused(Refused::BadToken) => {
            return Err(ErrorInfo::new(ErrorCode::Unauthorized, "identity: the token has already been used"));
        }
        refused => return Err(error_of(&refused)),
    }
    let view = read_session(app, Reader::visitor(session), session).await.ok();
    let is_stored = view.as_ref().is_some_and(|view| view.identity.as_ref() == Some(&identity));
    if !is_stored {
        let command = Command::SetIdentity { session, token: token.hash(), identity: Box::new(identity.clone()) };
        match call_shard(app, shard, ShardCall::Propose(command)).await {
            ShardReply::Done => {}
            refused => return Err(error_of(&refused)),
        }
    }
    let has_room = view.as_ref().is_some_and(|view| view.merged.len() < MERGED_MAX);
    let known = view.map(|view| view.shown.attributes.visitor).unwrap_or_default();
    // Agents and routing rules see these as attributes. If storing them fails, the next verification stores them.
    for name in IDENTITY_NAMES {
        let value = identity.get(name).map(str::to_owned);
        if value.is_none() || known.get(name) == value.as_ref() {
            continue;
        }
        let (device, n, from) = (IDENTITY_DEVICE.into(), 0, Party::System);
        let cid = format!("{}{name}", hex::encode(&proof[..16])).into();
        let act = Act::Attribute { whose: Whose::Visitor, name: name.to_owned(), value };
        call_shard(
            app,
            shard,
            ShardCall::Propose(Command::Act { session, site: Some(site), from, device, n, cid, act }),
        )
        .await;
    }
    let verified_email = identity.get("email").filter(|_| is_email_verified).map(str::to_owned);
    Box::pin(find_customer(app, site, session, verified_email)).await?;
    let mut body = created(visitor, session, &token);
    if let Some(was) = was {
        body["merged"] = (has_room && merge(app, site, was, session).await?).into();
    }
    Ok(body)
}

/// Stores whether the token's address is verified, and copies the customer's attributes for the first message.
async fn find_customer(
    app: &Data<App>,
    site: SiteId,
    session: SessionId,
    verified_email: Option<String>,
) -> Result<(), ErrorInfo<'static>> {
    let host = NodeHost(app.clone());
    let known = host.session_details(site, session).await.ok().flatten();
    if known.is_none_or(|known| (known.trust == Trust::Verified) != verified_email.is_some()) {
        let command =
            Command::Customer { session, site, change: Box::new(CustomerChange::VerifyEmail(verified_email)) };
        match call_shard(app, app.cluster.router.shard_of(Target::Session(session)), ShardCall::Propose(command)).await
        {
            ShardReply::Done => {}
            refused => return Err(error_of(&refused)),
        }
    }
    // If this is slow, it finishes in the background, and reroutes the conversation.
    let copy = app.on_cluster_runtime(known_customer::refresh(app.cluster.clone(), site, session));
    drop(tokio::time::timeout(channels::customer::READ_TIMEOUT, copy).await);
    Ok(())
}

/// Merges the session of the previous token (`was`) into the verified visitor's session. Returns false unless that
/// token belongs to an anonymous visitor of this site.
/// # Errors
/// The cluster is unavailable.
async fn merge(app: &Data<App>, site: SiteId, was: &str, into: SessionId) -> Result<bool, ErrorInfo<'static>> {
    let Some((Bearer::Visitor { session, .. }, token)) = secrets::parse_token(was) else { return Ok(false) };
    match read_session(app, Reader::visitor(session), session).await {
        Ok(view) if view.site == site => {}
        Err(problem) if problem.status != 404 => return Err(error_of(&ShardReply::Unknown)),
        _ => return Ok(false),
    }
    let shard = app.cluster.router.shard_of(Target::Session(session));
    match call_shard(app, shard, ShardCall::Propose(Command::Merge { session, token, into })).await {
        ShardReply::Done => Ok(true),
        ShardReply::Refused(_) => Ok(false),
        other => Err(error_of(&other)),
    }
}

fn created(visitor: VisitorId, session: SessionId, token: &Secret) -> serde_json::Value {
    serde_json::json!({
        "visitor": visitor.to_string(),
        "session": session.to_string(),
        "token": token.expose(),
    })
}

/// `POST /v1/visitors/logout`: revokes the token in the header. A token that is no longer valid gets the same response.
pub async fn logout(app: Data<App>, request: HttpRequest) -> HttpResponse {
    let token = secrets::credential(request.headers(), "Bearer").and_then(secrets::parse_token);
    let Some((Bearer::Visitor { session, .. }, hash)) = token else {
        return refuse(ErrorCode::Unauthorized, "a visitor token is required");
    };
    match sign_out(&app, session, hash).await {
        ShardReply::Done | ShardReply::Refused(Refused::UnknownSession) => HttpResponse::NoContent().finish(),
        other => refuse_with(error_of(&other)),
    }
}

/// Creates an anonymous visitor of a site, and returns their IDs and token.
/// # Errors
/// There is no such site, or the cluster is unavailable.
pub async fn new_visitor(cluster: &ClusterNode, name: &str) -> Result<serde_json::Value, ErrorInfo<'static>> {
    open(cluster, find_site(cluster, name).await?).await
}

/// `GET /v1/sites/{site}`
pub async fn site(app: Data<App>, site: Path<String>) -> HttpResponse {
    let (cluster, name) = (app.cluster.clone(), site.into_inner());
    let found = app.on_cluster_runtime(async move {
        let site = find_site(&cluster, &name).await?;
        let shard = cluster.router.shard_of(Target::Desk(site));
        match cluster.router.call(shard, ShardCall::Hours { site }).await {
            ShardReply::Hours { closed } => {
                Ok(SiteState { open: closed.is_none(), opens: closed.filter(|opens| *opens > 0) })
            }
            other => Err(error_of(&other)),
        }
    });
    match found.await {
        Some(Ok(state)) => HttpResponse::Ok().json(state),
        Some(Err(error)) => refuse_with(error),
        None => refuse(ErrorCode::Internal, "internal server error"),
    }
}

/// Generates the ID of an anonymous visitor, in a shard that is available if there is one.
fn new_visitor_id(cluster: &ClusterNode, site: SiteId) -> Result<VisitorId, ErrorInfo<'static>> {
    let mut visitor = VisitorId(0);
    for _ in 0..ID_TRIES_PER_SHARD * cluster.shards {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).map_err(|_| internal_error())?;
        visitor = VisitorId(u128::from_be_bytes(bytes));
        if cluster.is_available(cluster.router.shard_of(Target::Session(session_of(site, visitor)))) {
            break;
        }
    }
    Ok(visitor)
}

async fn open(cluster: &ClusterNode, site: SiteId) -> Result<serde_json::Value, ErrorInfo<'static>> {
    let (router, visitor) = (&cluster.router, new_visitor_id(cluster, site)?);
    let session = session_of(site, visitor);
    let token = secrets::mint_visitor_token(session, None).map_err(|_| internal_error())?;
    let command = Command::OpenSession { session, site, visitor, token: token.hash() };
    let shard = router.shard_of(Target::Session(session));
    match router.call(shard, ShardCall::Propose(command)).await {
        ShardReply::Done => Ok(created(visitor, session, &token)),
        refused => Err(error_of(&refused)),
    }
}
