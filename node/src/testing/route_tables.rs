//! Prints the route tables for the tests of real nodes. If they linked the handlers, every edit of a handler would
//! compile them again.

use node_services::auth::access::Access;
use node_services::http::route::Route;
use serde_json::{Value, json};

/// The first argument with which the test build prints the tables.
pub(crate) const ARGUMENT: &str = "--print-route-tables";

pub(crate) fn print() {
    let site_access = |Access { role, scope, except_agents }: Access| {
        json!([role.map(|role| format!("{role:?}")), format!("{scope:?}"), except_agents])
    };
    let site: Vec<Value> = node_api::table().iter().map(|route| describe(route, site_access(route.access))).collect();
    let admin = node_admin::api::table();
    let admin: Vec<Value> = admin.iter().map(|route| describe(route, format!("{:?}", route.access).into())).collect();
    println!("{}", json!({ "site": site, "admin": admin }));
}

fn describe<A>(route: &Route<A>, access: Value) -> Value {
    json!({
        "method": route.method.name(),
        "path": route.path,
        "words": route.words,
        "access": access,
        "has_body": route.body.is_some(),
        "success": route.success.0,
        "refusals": route.refusals(),
    })
}
