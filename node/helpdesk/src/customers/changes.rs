//! The routes that add, change, import and merge customers.
//! Invariant: every request is idempotent.

use super::details::{Detail, checked_detail, comparable_name, digits, visitor_of};
use super::directory::{contacts, if_exists, links, lookup, names, view};
use super::find;
use crate::customers::attributes::Definitions;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use chat::limits::ATTRIBUTES_MAX;
use chat::session_of;
use futures_util::future::join_all;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::changes::record;
use node_services::http::extractors::Answer;
use node_services::http::redaction::{customer_for, is_placeholder};
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, parse_session_id};
use node_sockets::calls::shards::{call_shard, done};
use node_sockets::reads::customers::{Customer, DETAILS};
use node_sockets::site::storage_quota;
use proto::ids::SessionId;
use proto::log::command::{AgentRole, Command, Target};
use proto::model::action::Whose;
use proto::model::customer::CustomerChange;
use proto::peer::{Refused, ShardCall, ShardReply};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

/// Maximum number of customers per import request, and how many are stored concurrently.
const IMPORT_MAX: usize = 500;
const IMPORT_IN_FLIGHT: usize = 128;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteConversations);
    let manage = Access::new(AgentRole::Supervisor, Scope::WriteConversations);
    vec![
        Route::post("/v1/customers", write, "customers add", "Add or update a customer", add)
            .audited()
            .also(&[404, 409, 507]),
        Route::put("/v1/customers", manage, "customers import", "Add or update up to 500 customers", import)
            .audited()
            .also(&[409, 507]),
        Route::put("/v1/customers/{session}", write, "customers set", "Update a customer's details", update)
            .audited()
            .also(&[409]),
        Route::post("/v1/customers/{session}/merge", write, "customers merge", "Merge a customer into another", merge)
            .audited()
            .also(&[409]),
    ]
}

/// The details to change. Omitted fields stay unchanged, and null or an empty string removes a value.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerBody {
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<String>, max_length = 256)]
    name: Option<Value>,
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<String>, max_length = 256)]
    email: Option<Value>,
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<String>, max_length = 256)]
    phone: Option<Value>,
    /// Values of the site's visitor attributes, by name.
    #[serde(default)]
    #[schema(value_type = Object)]
    attributes: BTreeMap<String, Value>,
}

/// Distinguishes null from an omitted field.
fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}

/// A customer to add or update. `session` or `user` identifies them, or else a known `email`, or a known `phone`
/// unless its customer has another name. Empty values are ignored: use `clear` to remove one.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCustomer {
    /// The session ID of an existing customer.
    session: Option<String>,
    /// The customer's user ID on your site, as used for identity verification. Requires the supervisor role.
    #[schema(max_length = 256)]
    user: Option<String>,
    #[schema(max_length = 256)]
    name: Option<String>,
    #[schema(max_length = 256)]
    email: Option<String>,
    #[schema(max_length = 256)]
    phone: Option<String>,
    /// Values of the site's visitor attributes, by name. Numbers and booleans can be strings.
    #[serde(default)]
    #[schema(value_type = Object)]
    attributes: BTreeMap<String, Value>,
    /// The values to remove: `name`, `email`, `phone`, or the names of attributes.
    #[schema(max_items = 35)]
    clear: Option<Vec<String>>,
}

/// Returns a removal for each name.
fn checked_removals(names: &[String], values: &[Detail], definitions: &Definitions) -> Result<Vec<Detail>, Problem> {
    if names.len() > ATTRIBUTES_MAX + DETAILS.len() {
        return Err(Problem::refused("clear: must have at most 35 entries"));
    }
    let removal = |name: &String| {
        let removal = match DETAILS.contains(&name.as_str()) {
            true => (name.clone(), None),
            false => definitions
                .checked(Whose::Visitor, name, &Value::Null)
                .map_err(|problem| Problem::refused(format!("clear: {}", problem.detail)))?,
        };
        if values.iter().any(|(set, _)| *set == removal.0) {
            return Err(Problem::refused(format!("clear: {name} cannot be both set and cleared")));
        }
        Ok(removal)
    };
    names.iter().map(removal).collect()
}

fn checked<const N: usize>(
    caller: &Caller,
    details: [(&str, Option<Value>); N],
    attributes: BTreeMap<String, Value>,
    definitions: &Definitions,
) -> Result<Vec<Detail>, Problem> {
    if attributes.len() > ATTRIBUTES_MAX {
        return Err(Problem::refused("attributes: must have at most 32 entries"));
    }
    let details = details.into_iter().filter_map(|(name, value)| {
        Some(checked_detail(name, &value.filter(|value| !is_placeholder(caller, name, value))?))
    });
    let attribute = |(name, value): (String, Value)| {
        let is_blank = value.as_str().is_some_and(|text| text.trim().is_empty());
        definitions.checked(
            Whose::Visitor,
            &name,
            &if is_blank { Value::Null } else { definitions.typed(&name, value) },
        )
    };
    details.chain(attributes.into_iter().map(attribute)).collect()
}

async fn propose(app: &App, caller: &Caller, session: SessionId, change: CustomerChange) -> ShardReply {
    let command = Command::Customer { session, site: caller.site, change: Box::new(change) };
    call_shard(app, app.cluster.router.shard_of(Target::Session(session)), ShardCall::Propose(command)).await
}

/// Stores details in the session, or in the one that it was merged into. Returns that session.
async fn store(
    app: &App,
    caller: &Caller,
    mut session: SessionId,
    change: CustomerChange,
) -> Result<SessionId, Problem> {
    let mut reply = propose(app, caller, session, change.clone()).await;
    if matches!(reply, ShardReply::Refused(Refused::Changed)) {
        session = find(app, caller.site, session).await?.session;
        reply = propose(app, caller, session, change).await;
    }
    done(reply).map(|_| session)
}

/// Only supervisors can redirect the emails of a verified customer.
fn check_email_change(caller: &Caller, customer: &Customer, values: &[Detail]) -> Result<(), Problem> {
    let is_changed = values.iter().any(|(name, value)| name == "email" && *value != customer.email);
    match customer.identified && customer.email.is_some() && is_changed {
        true => {
            require_supervisor(caller, "email: changing a verified customer's address requires the supervisor role")
        }
        false => Ok(()),
    }
}

fn require_supervisor(caller: &Caller, detail: &str) -> Result<(), Problem> {
    if caller.role() >= AgentRole::Supervisor { Ok(()) } else { Err(Problem::new(StatusCode::FORBIDDEN, detail)) }
}

/// Changes the details of an existing session.
pub async fn change_details(
    app: &App,
    caller: &Caller,
    session: SessionId,
    values: Vec<Detail>,
) -> Result<(), Problem> {
    let customer = find(app, caller.site, session).await?;
    check_email_change(caller, &customer, &values)?;
    let change = CustomerChange::Set { by: caller.party(), create: None, values: values.clone() };
    let session = store(app, caller, customer.session, change).await?;
    names::refresh_if_named(app, caller.site, session, &values).await
}

/// How a request names a customer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NamedBy {
    UserId,
    Session,
    /// An email address or a phone number.
    Address,
}

/// Changes the details of the customer that the session belongs to.
async fn change_customer(
    app: &App,
    caller: &Caller,
    session: SessionId,
    named_by: NamedBy,
    values: &[Detail],
) -> Result<(), Problem> {
    let (root, tree) = view::root(app, caller.site, session).await?;
    check_email_change(caller, &root, values)?;
    // A user may have given the site someone else's address, and then stands for that person here.
    let may_be_for_another = match named_by {
        NamedBy::UserId => false,
        NamedBy::Session => tree.members.iter().skip(1).any(|member| member.identifiers.merged_into.is_none()),
        NamedBy::Address => true,
    };
    let by = caller.party();
    let change = if root.user.is_some() && may_be_for_another {
        CustomerChange::SetShared { by, values: values.to_vec() }
    } else {
        CustomerChange::Set { by, create: None, values: values.to_vec() }
    };
    let session = store(app, caller, root.session, change).await?;
    lookup::wait_for_reports(app, caller.site, vec![(session, values.to_vec())]).await;
    names::refresh_if_named(app, caller.site, session, values).await
}

pub async fn update(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<CustomerBody>,
) -> Answer<Customer> {
    let CustomerBody { name, email, phone, attributes } = body.into_inner();
    let root = view::root(&app, caller.site, parse_session_id(&path.session)?).await?.0.session;
    let definitions = Definitions::of(&app, caller.site).await?;
    let values = checked(&caller, [("name", name), ("email", email), ("phone", phone)], attributes, &definitions)?;
    change_customer(&app, &caller, root, NamedBy::Session, &values).await?;
    let removals = values.iter().filter(|(_, value)| value.is_none()).cloned().collect();
    Box::pin(clear_linked(&app, &caller, root, removals)).await?;
    Ok(Json(customer_for(&caller, view::customer(&app, caller.site, root).await?, values)))
}

/// A customer who was added or updated.
struct Upserted {
    session: SessionId,
    values: Vec<Detail>,
    /// Whether the caller must still wait for the directory to receive the values.
    is_unreported: bool,
}

/// Adds or updates one customer. `is_phone_shared`: the request also gives their number to someone with another name.
async fn upsert(
    app: &App,
    caller: &Caller,
    definitions: &Definitions,
    new: NewCustomer,
    is_phone_shared: bool,
) -> Result<Upserted, Problem> {
    let NewCustomer { session, user, name, email, phone, attributes, clear } = new;
    let details = [("user", user), ("name", name), ("email", email), ("phone", phone)];
    let mut values =
        checked(caller, details.map(|(name, text)| (name, text.map(Value::String))), attributes, definitions)?;
    values.retain(|(_, value)| value.is_some());
    let removals = checked_removals(&clear.unwrap_or_default(), &values, definitions)?;
    values.extend(removals.iter().cloned());
    let upserted = Box::pin(upsert_values(app, caller, session, values, is_phone_shared)).await?;
    Box::pin(clear_linked(app, caller, upserted.session, removals)).await?;
    Ok(upserted)
}

/// Removes attributes from the customer's other sessions too, which would otherwise supply their values. Addresses and
/// numbers stay there, because they link those sessions.
async fn clear_linked(app: &App, caller: &Caller, session: SessionId, mut values: Vec<Detail>) -> Result<(), Problem> {
    values.retain(|(name, _)| !DETAILS.contains(&name.as_str()) && chat::further_identifier(name).is_none());
    if values.is_empty() {
        return Ok(());
    }
    for member in view::root(app, caller.site, session).await?.1.members {
        if member.identifiers.merged_into.is_none() {
            let change = CustomerChange::Set { by: caller.party(), create: None, values: values.clone() };
            if_exists(store(app, caller, member.session, change).await)?;
        }
    }
    Ok(())
}

/// Finds or creates the customer that `session` or the values identify, and stores the values.
async fn upsert_values(
    app: &App,
    caller: &Caller,
    session: Option<String>,
    mut values: Vec<Detail>,
    is_phone_shared: bool,
) -> Result<Upserted, Problem> {
    if let Some(session) = session.filter(|session| !session.trim().is_empty()) {
        let session = parse_session_id(session.trim())?;
        // The session ID identifies the customer, so `user` only restores the user ID from which it is derived.
        let is_own_user = caller.role() >= AgentRole::Supervisor
            && values.iter().any(|(name, _)| name == "user")
            && visitor_of(caller.site, &values).is_some_and(|visitor| session_of(caller.site, visitor) == session);
        values.retain(|(name, _)| is_own_user || name != "user");
        let named_by = if is_own_user { NamedBy::UserId } else { NamedBy::Session };
        return change_customer(app, caller, session, named_by, &values).await.map(|()| Upserted {
            session,
            values,
            is_unreported: false,
        });
    }
    let has_user = values.iter().any(|(name, _)| name == "user");
    if has_user {
        require_supervisor(caller, "user: requires the supervisor role")?;
    }
    let visitor = visitor_of(caller.site, &values)
        .ok_or_else(|| Problem::refused("email: a customer needs an email address, a phone number or a user ID"))?;
    let session = session_of(caller.site, visitor);
    // A user has a session of their own, which the directory then links to the others.
    let known = if has_user {
        None
    } else {
        lookup::find_by_contact_details(app, caller.site, &values, is_phone_shared).await?
    };
    if let Some((root, found_by)) = known.filter(|(root, _)| *root != session) {
        // The address may be that of another member, and must not replace the root's.
        let others: Vec<Detail> = values.iter().filter(|(name, _)| name != found_by).cloned().collect();
        return change_customer(app, caller, root, NamedBy::Address, &others).await.map(|()| Upserted {
            session: root,
            values,
            is_unreported: false,
        });
    }
    if caller.role() < AgentRole::Supervisor {
        // This customer may have been merged into a verified one.
        match find(app, caller.site, session).await {
            Ok(customer) => check_email_change(caller, &customer, &values)?,
            Err(problem) if problem.status == 404 => {}
            Err(problem) => return Err(problem),
        }
    }
    let change = CustomerChange::Set { by: caller.party(), create: Some(visitor), values: values.clone() };
    let session = store(app, caller, session, change).await?;
    if has_user || known.is_some() {
        names::refresh_if_named(app, caller.site, session, &values).await?;
    }
    Ok(Upserted { session, values, is_unreported: true })
}

/// Adds or updates the customer who has this user ID, and returns their session.
pub(crate) async fn upsert_user(
    app: &App,
    caller: &Caller,
    user: String,
    name: Option<String>,
    email: Option<String>,
) -> Result<SessionId, Problem> {
    let details = [("user", Some(user)), ("name", name), ("email", email)];
    let values = details.into_iter().filter(|(_, text)| text.is_some()).map(|(name, text)| (name.to_owned(), text));
    let Upserted { session, values, .. } = upsert_values(app, caller, None, values.collect(), false).await?;
    lookup::wait_for_reports(app, caller.site, vec![(session, values)]).await;
    Ok(session)
}

pub async fn add(app: Data<App>, caller: ReqData<Caller>, body: Json<NewCustomer>) -> Answer<Customer> {
    storage_quota::check_room(&app.hub, &app.cluster, caller.site)?;
    let definitions = Definitions::of(&app, caller.site).await?;
    let Upserted { session, values, is_unreported } =
        upsert(&app, &caller, &definitions, body.into_inner(), false).await?;
    if is_unreported {
        lookup::wait_for_reports(&app, caller.site, vec![(session, values.clone())]).await;
    }
    Ok(Json(customer_for(&caller, view::customer(&app, caller.site, session).await?, values)))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = CustomerImportBody)]
pub struct ImportBody {
    #[schema(min_items = 1, max_items = 500)]
    customers: Vec<NewCustomer>,
}

#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = ImportedCustomers)]
pub struct Imported {
    /// The number of customers that were added or updated.
    imported: usize,
    rejected: Vec<RejectedCustomer>,
    /// The positions in `customers` of those whose phone number another customer has too. They stay separate customers.
    /// Omitted if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    shared_phones: Vec<usize>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct RejectedCustomer {
    /// The position in `customers`, from 0.
    index: usize,
    /// What is wrong. It starts with the name of the field, if one is at fault.
    detail: String,
}

/// The digits of the phone numbers that these customers have under several names.
fn phones_with_several_names(customers: &[NewCustomer]) -> BTreeSet<String> {
    let mut names: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (phone, name) in customers.iter().filter_map(|new| new.phone.as_deref().zip(new.name.as_deref())) {
        names.entry(digits(phone)).or_default().insert(comparable_name(name));
    }
    names.into_iter().filter(|(_, names)| names.len() > 1).map(|(phone, _)| phone).collect()
}

pub async fn import(app: Data<App>, caller: ReqData<Caller>, body: Json<ImportBody>) -> Answer<Imported> {
    let customers = body.into_inner().customers;
    if !(1..=IMPORT_MAX).contains(&customers.len()) {
        return Err(Problem::refused("send 1 to 500 customers per request"));
    }
    storage_quota::check_room(&app.hub, &app.cluster, caller.site)?;
    let definitions = Definitions::of(&app, caller.site).await?;
    let shared = phones_with_several_names(&customers);
    let (mut rows, mut result) = (customers.into_iter(), Imported::default());
    for first in (0..rows.len()).step_by(IMPORT_IN_FLIGHT) {
        let upserts = rows.by_ref().take(IMPORT_IN_FLIGHT).map(|new| {
            let is_phone_shared = new.phone.as_deref().is_some_and(|phone| shared.contains(&digits(phone)));
            upsert(&app, &caller, &definitions, new, is_phone_shared)
        });
        let mut phones = Vec::new();
        let mut sessions = Vec::new();
        let mut unreported = Vec::new();
        for (index, outcome) in (first..).zip(join_all(upserts).await) {
            match outcome {
                Ok(Upserted { session, values, is_unreported }) => {
                    result.imported += 1;
                    sessions.push(session);
                    phones.extend(lookup::phone_hash(caller.site, &values).map(|hash| (index, hash)));
                    unreported.extend(is_unreported.then_some((session, values)));
                }
                Err(problem) if matches!(problem.status, 400 | 404 | 409 | 422) => {
                    result.rejected.push(RejectedCustomer { index, detail: problem.detail });
                }
                Err(problem) => return Err(problem),
            }
        }
        // Later rows must find these customers.
        lookup::wait_for_reports(&app, caller.site, unreported).await;
        contacts::list_hidden_last(&app, caller.site, &sessions).await;
        let hashes = phones.iter().map(|(_, hash)| *hash).collect();
        let hashes = Box::pin(lookup::shared_phones(&app, caller.site, hashes)).await?;
        result.shared_phones.extend(phones.iter().filter(|(_, hash)| hashes.contains(hash)).map(|(index, _)| *index));
    }
    record(&(), &serde_json::json!({ "imported": result.imported, "rejected": result.rejected.len() }));
    Ok(Json(result))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MergeBody {
    /// Any session of the other customer. Its details take precedence, unless only this one has a user ID or was added.
    #[schema(value_type = String)]
    into: SessionId,
}

pub async fn merge(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    body: Json<MergeBody>,
) -> Answer<Customer> {
    let session = parse_session_id(&path.session)?;
    links::join(&app, &caller, session, body.into).await
}
