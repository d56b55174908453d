//! The route that lists the facts that a site's conditions can test.

use crate::customers::attributes::{AttributeBody, Kind};
use crate::tenant::Tenant;
use actix_web::web::{Data, Json};
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::conditions::facts::{EVERYWHERE, FACTS, Fact, FactType, FactUse};
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use serde::Serialize;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadDesk);
    vec![Route::get("/v1/facts", read, "desk facts", "List the facts that conditions can test", list)]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct FactList {
    /// The built-in facts, then the site's visitor attributes. A condition can also name any page data.
    pub facts: Vec<FactDefinition>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct FactDefinition {
    #[schema(example = "attribute.plan")]
    pub name: String,
    /// The display name of an attribute. It is empty for a built-in fact.
    pub title: String,
    #[serde(rename = "type")]
    pub kind: FactType,
    /// The features whose conditions can test it.
    pub uses: Vec<FactUse>,
    /// The operators that suit its type, the most common one first.
    pub operators: Vec<String>,
    /// The values of a choice. It is empty for teams and mailboxes, which have their own lists.
    pub values: Vec<String>,
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<FactList> {
    let attributes: Vec<(String, AttributeBody)> = resources::all(&app, site, ItemKind::Attribute).await?;
    let facts = FACTS.iter().map(built_in).chain(attributes.into_iter().filter_map(of_attribute));
    Ok(Json(FactList { facts: facts.collect() }))
}

fn built_in(fact: &Fact) -> FactDefinition {
    FactDefinition {
        name: fact.name.to_owned(),
        title: String::new(),
        kind: fact.kind,
        uses: fact.uses.to_vec(),
        operators: owned(fact.kind.operators()),
        values: owned(fact.values),
    }
}

/// Returns `None` for a conversation's attribute.
fn of_attribute((item_name, attribute): (String, AttributeBody)) -> Option<FactDefinition> {
    let kind = match attribute.kind {
        Kind::Text | Kind::Date => FactType::Text,
        Kind::Number => FactType::Number,
        Kind::Boolean => FactType::Boolean,
        Kind::Choice => FactType::Choice,
    };
    Some(FactDefinition {
        name: format!("attribute.{}", item_name.strip_prefix("visitor/")?),
        title: attribute.title,
        kind,
        uses: EVERYWHERE.to_vec(),
        operators: owned(kind.operators()),
        values: attribute.options,
    })
}

fn owned(all: &[&str]) -> Vec<String> {
    all.iter().map(|text| (*text).to_owned()).collect()
}
