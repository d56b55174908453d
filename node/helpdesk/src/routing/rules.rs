//! The routes for how a site assigns conversations. The desk stores these rules in its shard.
//! Invariant: concurrent changes never overwrite each other.

use super::desk::{desk_of, set};
use crate::names::Named;
use crate::tenant::Tenant;
use actix_web::http::StatusCode;
use actix_web::http::header::{ETAG, IF_MATCH};
use actix_web::web::Data;
use actix_web::{HttpRequest, HttpResponse};
use chat::limits::OPEN_MAX_PER_AGENT;
use chat::{invalid_site_field, rules_hash};
use node_base::http::problem::Problem;
use node_base::util::secrets::hash_token;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_sockets::calls::shards::call_shard;
use node_sockets::conditions::facts::FactUse;
use node_sockets::conditions::{ConditionView, check};
use node_sockets::site::routing::Rules;
use proto::ids::SiteId;
use proto::log::command::{AgentRole, Command, Role, Target};
use proto::model::ownership::OwnershipChange;
use proto::peer::{Refused, ShardCall, ShardReply};
use proto::version::Feature;
use serde_json::Value;

/// How many times a change is attempted when it conflicts with concurrent changes.
const ATTEMPTS_MAX: usize = 5;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadDesk);
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    vec![
        Route::get("/v1/rules", read, "desk rules", "Get the routing rules", show).answers::<Rules>(200),
        Route::put("/v1/rules", write, "desk set-rules", "Update the routing rules", set_rules)
            .audited()
            .answers::<Rules>(200)
            .also(&[412]),
    ]
}

pub fn operator_routes() -> Vec<Route> {
    vec![
        Route::put(
            "/admin/v1/sites/{site}/rules",
            Role::Operator,
            "desks set-rules",
            "Update a site's routing rules",
            set_rules,
        )
        .audited()
        .answers::<Rules>(200)
        .also(&[412]),
    ]
}

/// Applies a request to the current rules, in a cluster at this format version.
fn changed(current: &Rules, patch: &Patch<Rules>, version: u16) -> Result<Rules, Problem> {
    let mut rules = patch.apply(Some(current))?;
    // Only new routes get their URLs normalized as browsers do, because stored routes are compared byte for byte.
    if patch.get("routes").is_some() {
        let stored: Vec<ConditionView> = current.routes.iter().flat_map(|route| route.when.clone()).collect();
        for (at, route) in rules.routes.iter_mut().enumerate() {
            check(&format!("routes[{at}].when"), &route.when, &stored, FactUse::Routes, version)?;
            route.when.iter_mut().for_each(ConditionView::normalize_hosts);
        }
    }
    Ok(rules)
}

async fn rules_of(app: &App, site: SiteId) -> Result<Rules, Problem> {
    Ok(desk_of(app, site).await?.rules)
}

/// The `ETag` of these rules.
fn etag_of(rules: &Rules) -> String {
    let text = serde_json::to_string(rules).unwrap_or_default();
    format!("\"{}\"", &hex::encode(hash_token(&text))[..16])
}

fn to_response(rules: &Rules) -> HttpResponse {
    HttpResponse::Ok().insert_header((ETAG, etag_of(rules))).json(rules)
}

async fn show(app: Data<App>, Tenant(site): Tenant) -> Result<HttpResponse, Problem> {
    Ok(to_response(&rules_of(&app, site).await?))
}

/// With `If-Match`, changes the rules only if they still have that `ETag`.
async fn set_rules(
    app: Data<App>,
    Tenant(site): Tenant,
    request: HttpRequest,
    Named(mut patch): Named<Patch<Rules>>,
) -> Result<HttpResponse, Problem> {
    if patch.get("ticket_ownership").is_some() {
        let detail = "agents always keep their tickets: remove `ticket_ownership`, and use `ticket_limits`";
        return Err(Problem::bad_request(detail));
    }
    // Some generated clients send null for what the caller omits. Only `hours` can be absent.
    for name in ["routes", "sticky_s", "requeue_s", "ticket_limits"] {
        if patch.get(name).is_some_and(Value::is_null) {
            patch.take(name);
        }
    }
    let expected = request.headers().get(IF_MATCH).and_then(|value| value.to_str().ok());
    for _ in 0..ATTEMPTS_MAX {
        let current = rules_of(&app, site).await?;
        if expected.is_some_and(|tag| tag != "*" && tag != etag_of(&current)) {
            let changed = "someone else has changed the rules: reload, then make your change again";
            return Err(Problem::new(StatusCode::PRECONDITION_FAILED, changed));
        }
        let before = rules_hash(&current.clone().rules()?);
        let ownership_before = current.ownership();
        if ownership_before.is_none() && patch.get("ticket_limits").is_some() {
            app.cluster.require(Feature::DeskDefaults).map_err(Problem::refused)?;
            return Err(Problem::unavailable("the upgrade is being finalized: try again in a moment"));
        }
        let new = changed(&current, &patch, app.cluster.version())?;
        let ownership = new.ownership();
        if ownership.is_some_and(|rules| !(1..=OPEN_MAX_PER_AGENT).contains(&rules.capacity)) {
            return Err(Problem::refused(format!("ticket_limits.capacity must be 1 to {OPEN_MAX_PER_AGENT}")));
        }
        let rules = new.rules()?;
        if let Some(what) = invalid_site_field(&rules) {
            return Err(Problem::refused(format!("{what} is empty, too long, out of range, or has too many entries")));
        }
        let shard = app.cluster.router.shard_of(Target::Desk(site));
        let command = Command::PutSiteIfUnchanged { site, rules: Box::new(rules.clone()), before };
        match call_shard(&app, shard, ShardCall::Propose(command)).await {
            ShardReply::Done => {
                if let Some(changed) = ownership.filter(|_| ownership != ownership_before) {
                    set(&app, site, Command::Ownership { site, change: OwnershipChange::Rules(changed) }, None).await?;
                }
                return Ok(to_response(&Rules::of(rules).with_ownership(ownership).for_api()));
            }
            ShardReply::Refused(Refused::Changed) => {}
            ShardReply::Refused(_) => return Err(Problem::refused("this change is not allowed")),
            _ => return Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"))),
        }
    }
    Err(Problem::conflict("the rules are being changed by another request: try again"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::desk::{Condition, Predicate, Route, SiteRules};

    #[test]
    fn hosts_in_new_routes_are_normalized_like_browsers() {
        let body = r#"{"routes":[{"when":[{"fact":"page","is":["https://Shop.example","/cart"]},
            {"fact":"page","starts_with":"HTTPS://Shop.example:443/Cart"},{"fact":"page","contains":"Shop"},
            {"fact":"page","starts_with":"https://Shop"}]}]}"#;
        let rules = changed(&Rules::unset(), &serde_json::from_str(body).unwrap(), 7).unwrap();
        let when = &rules.routes[0].when;
        assert_eq!(when[0].is.as_deref(), Some(&["https://shop.example/".to_owned(), "/cart".to_owned()][..]));
        assert_eq!(when[1].starts_with.as_deref(), Some("https://shop.example/Cart"));
        assert_eq!(when[2].contains.as_deref(), Some("Shop"));
        assert_eq!(when[3].starts_with.as_deref(), Some("https://shop"));
    }

    #[test]
    fn rules_hash_is_unchanged_by_a_round_trip() {
        for text in ["https://shop.example/鞋", "https://Shop.example/%e9%9e%8b?to=%2F", "50%25 off"] {
            let when = vec![Condition { fact: "page".into(), test: Predicate::StartsWith(text.into()) }];
            let rules = SiteRules { routes: vec![Route { when, ..Route::default() }], ..SiteRules::default() };
            let read = Rules::of(rules.clone()).rules().unwrap();
            assert_eq!(rules_hash(&read), rules_hash(&rules), "{text}");
        }
    }
}
