//! The route that shows a customer's identities, suggested links and channels.
//! Invariant: a channel is listed only if a message that is sent through it now can arrive.

use super::addresses::{self, CustomerAddress};
use super::chats::{self, WithChats};
use super::person::members_of;
use super::{READS_IN_FLIGHT, if_exists, sessions, view};
use crate::tenant::AsReader;
use actix_web::web::{Data, Json, Path};
use cluster::shard::now_ms;
use futures_util::{StreamExt, TryStreamExt, stream};
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::catch_up;
use node_sockets::calls::sessions::{SessionPath, SessionView, parse_session_id, read_session};
use node_sockets::reads::customers::Customer;
use node_sockets::site::desk::ChannelName;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::model::directory::{DirectoryQuery, Identifier, IdentifierKind, LinkKind, Member, Source, Tree};
use proto::model::import::UNVERIFIED_FACT;
use serde::Serialize;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![Route::get(
        "/v1/customers/{session}/profile",
        read,
        "customers profile",
        "Get a customer's identities and channels",
        show,
    )]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CustomerProfile {
    customer: Customer,
    /// The customer's sessions, without email threads. The first is the one that receives edits.
    identities: Vec<CustomerIdentity>,
    /// The email addresses of these sessions.
    addresses: Vec<CustomerAddress>,
    /// Other customers with one of the same email addresses or phone numbers. Nothing proves that they are this person.
    suggestions: Vec<Customer>,
    /// Which of the customer's `email`, `phone`, `email_2` and so on link no sessions, such as what a visitor typed.
    unverified: Vec<String>,
    /// The ways to contact the customer. If there is none, a message reaches nobody.
    reach: Vec<CustomerReach>,
    /// Whether the customer is being erased.
    erasing: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CustomerIdentity {
    /// The session with only its own details.
    details: Customer,
    source: IdentitySource,
    /// Why the session belongs to the customer. Null for the first.
    link: Option<IdentityLink>,
}

/// How a session began: with a user ID, added by an agent or an import, on a channel, or as an anonymous visitor.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum IdentitySource {
    User,
    Added,
    Channel,
    Anonymous,
}

/// `match`: a shared address or number. `staff`: an agent merged it. `merge`: its visitor signed in.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum IdentityLink {
    Match,
    Staff,
    Merge,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CustomerReach {
    channel: ChannelName,
    /// The session to write in. Null for a new email, which needs `mailbox` and `address`.
    #[schema(value_type = Option<String>)]
    session: Option<SessionId>,
    mailbox: Option<String>,
    address: Option<String>,
}

/// What an export keeps of a customer.
#[derive(Debug, Serialize, ToSchema)]
pub struct ExportedCustomer {
    details: Customer,
    /// Which of `email`, `phone`, `email_2` and so on link no sessions, such as what a visitor typed.
    unverified: Vec<String>,
    /// Whether one of the customer's sessions began with a user ID.
    is_user: bool,
    /// The email addresses of the customer's sessions, without the chats from which they signed in.
    #[schema(required = false)]
    addresses: Vec<CustomerAddress>,
}

/// The customer of each session. `None`: the session does not exist.
pub(crate) async fn exported_customers(
    app: &App,
    site: SiteId,
    sessions: &[SessionId],
) -> Result<Vec<Option<ExportedCustomer>>, Problem> {
    let found = view::customers_of(app, site, sessions).await?;
    stream::iter(found).map(|found| Box::pin(exported(app, site, found))).buffered(READS_IN_FLIGHT).try_collect().await
}

async fn exported(
    app: &App,
    site: SiteId,
    found: Option<(Customer, Tree)>,
) -> Result<Option<ExportedCustomer>, Problem> {
    let Some((details, tree)) = found else { return Ok(None) };
    let mut claims = Vec::new();
    for Member { session, identifiers, .. } in &tree.members {
        if identifiers.merged_into.is_none()
            && identifiers.main_address().is_some()
            && let Some(member) = WithChats::read(app, site, *session).await?
        {
            claims.extend(member.own.claims.into_iter().map(|claim| (*session, claim)));
        }
    }
    Ok(Some(ExportedCustomer {
        addresses: addresses::list(app, site, &tree, claims).await?,
        unverified: unverified(site, &details, &tree),
        is_user: tree.members.iter().any(|member| member.identifiers.source == Source::User),
        details,
    }))
}

fn identity(member: &Member, details: Customer) -> CustomerIdentity {
    let source = match member.identifiers.source {
        Source::User => IdentitySource::User,
        Source::Added => IdentitySource::Added,
        Source::Channel => IdentitySource::Channel,
        Source::Anonymous => IdentitySource::Anonymous,
    };
    let link = member.parent.map(|(_, kind)| match kind {
        LinkKind::Match => IdentityLink::Match,
        LinkKind::Staff | LinkKind::Thread => IdentityLink::Staff,
    });
    CustomerIdentity { details, source, link }
}

fn unverified(site: SiteId, customer: &Customer, tree: &Tree) -> Vec<String> {
    let mut names = Vec::new();
    let first = [
        ("email", IdentifierKind::Email, customer.email.as_ref()),
        ("phone", IdentifierKind::Phone, customer.phone.as_ref()),
    ];
    let further = customer
        .attributes
        .iter()
        .filter_map(|(name, value)| Some((name.as_str(), chat::further_identifier(name)?, Some(value))));
    for (name, kind, value) in first.into_iter().chain(further) {
        let Some(value) = value else { continue };
        let trusted = chat::identifier_hash(site, kind, value).map(|hash| Identifier { kind, hash, is_trusted: true });
        if !trusted.is_some_and(|one| tree.members.iter().any(|member| member.identifiers.list.contains(&one))) {
            names.push(name.to_owned());
        }
    }
    names
}

/// A web session reaches its visitor when they come back. One that no page has ever opened reaches nobody.
fn reach_of(app: &App, view: &SessionView, source: Source) -> Option<CustomerReach> {
    let is_reachable = match &view.link {
        Some(link) => {
            accounts::find(app, view.site, &link.account).is_some_and(|account| account.settings.on)
                && link.reply_until_ms.is_none_or(|until_ms| until_ms > now_ms())
                && link.messages_left != Some(0)
        }
        None if view.facts.iter().any(|fact| (fact.name.as_str(), fact.value.as_str()) == UNVERIFIED_FACT) => false,
        None => view.merged_into.is_none() && (view.identified || source == Source::Anonymous),
    };
    let address = view.link.as_ref().map(|link| link.address.clone());
    is_reachable.then_some(CustomerReach { channel: view.channel, session: Some(view.session), mailbox: None, address })
}

async fn show(app: Data<App>, AsReader(reader): AsReader, path: Path<SessionPath>) -> Answer<CustomerProfile> {
    let site = reader.site();
    let (root, tree) = view::root(&app, site, parse_session_id(&path.session)?).await?;
    let customer = view::completed(&app, site, root, &tree).await?;
    catch_up(&app).await;
    let (mut identities, mut reach) = (Vec::new(), Vec::new());
    let mut claims = Vec::new();
    for (details, merged_into) in view::read_all(&app, site, members_of(&tree)).await? {
        let member = tree.members.iter().find(|member| member.session == details.session);
        // A merged session is listed after its target.
        let Some(member) = member.filter(|_| merged_into.is_none() || identities.is_empty()) else { continue };
        let view = if_exists(read_session(&app, reader, member.session).await)?;
        reach.extend(view.and_then(|view| reach_of(&app, &view, member.identifiers.source)));
        identities.push(identity(member, details));
        let Some(WithChats { own, chats }) = WithChats::read(&app, site, member.session).await? else { continue };
        claims.extend(own.claims.into_iter().map(|claim| (member.session, claim)));
        for (session, chat) in chats {
            claims.extend(chat.claims.into_iter().map(|claim| (session, claim)));
            let Some(details) = chats::details(&app, site, session).await? else { continue };
            let is_sign_in = !own.is_anonymous && chat.merged_into == Some(member.session);
            let link = Some(if is_sign_in { IdentityLink::Merge } else { IdentityLink::Staff });
            identities.push(match tree.members.iter().find(|member| member.session == session) {
                Some(member) => CustomerIdentity { link, ..identity(member, details) },
                None => CustomerIdentity { details, source: IdentitySource::Anonymous, link },
            });
        }
    }
    let addresses = Box::pin(addresses::list(&app, site, &tree, claims)).await?;
    if customer.email.is_some() {
        reach.extend(accounts::mailboxes(&app, site).iter().map(|account| CustomerReach {
            channel: ChannelName::Email,
            session: None,
            mailbox: Some(account.name.clone()),
            address: customer.email.clone(),
        }));
    }
    let roots = sessions(&app, site, DirectoryQuery::Suggestions(tree.root())).await?;
    let roots: Vec<Customer> = view::read_all(&app, site, roots).await?.into_iter().map(|(root, _)| root).collect();
    let suggestions = view::listed(&app, site, &roots, None).await?;
    let unverified = unverified(site, &customer, &tree);
    Ok(Json(CustomerProfile {
        customer,
        identities,
        addresses,
        suggestions,
        unverified,
        reach,
        erasing: tree.sealed_ms.is_some(),
    }))
}
