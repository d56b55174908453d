//! The route that shows the customer beside a conversation.
//! Invariant: a sender who may be someone else is shown as their session alone, and the customer is only suggested.

use super::timeline::{TimelineEntry, newest_others};
use super::{if_exists, sessions, tree, view};
use crate::customers::read;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path};
use chat::{InternalView, KnownCustomer};
use futures_util::future::try_join;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, parse_session_id};
use node_sockets::reads::customers::{Customer, DETAILS};
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::model::customer::Trust;
use proto::model::directory::DirectoryQuery;
use serde::Serialize;
use std::time::Duration;
use utoipa::ToSchema;

/// How many of the customer's other sessions are listed.
const OTHERS_MAX: usize = 10;
/// How long an agent waits for the customer, before only the session's data is used.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

pub fn routes() -> Vec<Route<Access>> {
    let access = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![Route::get(
        "/v1/conversations/{session}/customer",
        access,
        "conversations customer",
        "Get a conversation's customer",
        show,
    )]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ConversationCustomer {
    sender: Trust,
    scope: CustomerScope,
    customer: Customer,
    /// A customer who has the sender's address or number. Nothing proves that they are this person.
    suggestion: Option<Customer>,
    /// The customer's newest other sessions that have conversations.
    others: Vec<TimelineEntry>,
    /// Whether the customer's timeline has more sessions.
    more: bool,
    /// Whether only the session is shown because a shard currently has no leader.
    partial: bool,
}

/// `customer`: the details are those of the whole customer, and edits go to `customer.session`. `session`: they are those
/// of this session alone.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum CustomerScope {
    Customer,
    Session,
}

async fn show(app: Data<App>, Tenant(site): Tenant, path: Path<SessionPath>) -> Answer<ConversationCustomer> {
    Ok(Json(of_session(&app, site, parse_session_id(&path.session)?).await?))
}

/// # Errors
/// There is no such session, or its own shard has no leader.
pub async fn of_session(app: &Data<App>, site: SiteId, session: SessionId) -> Result<ConversationCustomer, Problem> {
    let ((own, _), (known, partial)) =
        try_join(read(app, site, session), Box::pin(known_or_session(app, site, session))).await?;
    let mut panel = ConversationCustomer {
        sender: known.trust,
        scope: CustomerScope::Session,
        customer: own,
        suggestion: None,
        others: Vec::new(),
        more: false,
        partial,
    };
    if !partial {
        match Box::pin(add_customer(app, site, &known, &mut panel)).await {
            Err(problem) if problem.status == 503 => panel.partial = true,
            result => result?,
        }
    }
    Ok(panel)
}

/// The customer behind a conversation.
/// # Errors
/// There is no such session, or a shard has no leader.
pub async fn known(app: &Data<App>, site: SiteId, session: SessionId) -> Result<KnownCustomer, Problem> {
    let host = NodeHost(app.clone());
    let read = tokio::time::timeout(READ_TIMEOUT, Box::pin(channels::customer::read(&host, site, session))).await;
    let read =
        read.map_err(|_| Problem::unavailable("the customer cannot be read right now: try again in a moment"))?;
    read?.ok_or_else(|| Problem::not_found("no such session"))
}

/// Like [`known`], but returns only the session, and true, while a shard with the rest is down.
/// # Errors
/// There is no such session, or its own shard has no leader.
pub async fn known_or_session(
    app: &Data<App>,
    site: SiteId,
    session: SessionId,
) -> Result<(KnownCustomer, bool), Problem> {
    match known(app, site, session).await {
        Err(problem) if problem.status == 503 => {
            let host = NodeHost(app.clone());
            let own = channels::customer::CustomerSource::details(&host, site, session).await?;
            Ok((KnownCustomer::alone(&own.ok_or(problem)?), true))
        }
        known => Ok((known?, false)),
    }
}

/// Changes the panel only if all reads succeed.
async fn add_customer(
    app: &App,
    site: SiteId,
    known: &KnownCustomer,
    panel: &mut ConversationCustomer,
) -> Result<(), Problem> {
    let session = panel.customer.session;
    let Some(root) = known.root else {
        panel.suggestion = suggestion(app, site, session, known.trust).await?;
        return Ok(());
    };
    let customer = async { if_exists(Box::pin(view::customer(app, site, root)).await) };
    let others = Box::pin(newest_others(app, site, root, session, OTHERS_MAX + 1));
    let (customer, mut others) = try_join(customer, others).await?;
    // A thread whose sender has no session is its own customer.
    let customer = customer.unwrap_or_else(|| panel.customer.clone());
    panel.more = others.len() > OTHERS_MAX;
    others.truncate(OTHERS_MAX);
    panel.others = others;
    panel.customer = with_details(customer, &known.internal);
    panel.scope = CustomerScope::Customer;
    Ok(())
}

fn with_details(customer: Customer, view: &InternalView) -> Customer {
    let mut attributes = view.attributes().clone();
    let user = attributes.remove("user");
    attributes.retain(|name, _| !DETAILS.contains(&name.as_str()));
    let [name, email, phone] = DETAILS.map(|name| view.value(name).map(str::to_owned));
    Customer { user, name, email, phone, attributes, ..customer }
}

async fn suggestion(app: &App, site: SiteId, session: SessionId, trust: Trust) -> Result<Option<Customer>, Problem> {
    let mut root = None;
    if trust == Trust::Failed {
        // Every sender has a session, which is not worth suggesting if this is their only thread.
        let tree = tree(app, site, session).await?;
        if tree.members.len() > 1 {
            return if_exists(view::customer(app, site, tree.root()).await);
        }
        root = (tree.members[0].threads > 1).then(|| tree.root());
    }
    let root = sessions(app, site, DirectoryQuery::Suggestions(session)).await?.first().copied().or(root);
    let Some(root) = root else { return Ok(None) };
    if_exists(view::customer(app, site, root).await)
}
