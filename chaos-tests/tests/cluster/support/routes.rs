//! Reads the route tables from the server's test build, so that these tests do not link the handlers.

use anyhow::Context;
use node_services::auth::access::{Access, SCOPES, Scope};
use proto::log::command::{AgentRole, Role};
use serde::Deserialize;
use std::fmt::Debug;

/// A row of a route table.
#[derive(Deserialize)]
pub struct Route<A = Role> {
    pub method: &'static str,
    pub path: &'static str,
    /// The equivalent command, such as `nodes list`.
    pub words: &'static str,
    pub access: A,
    pub has_body: bool,
    pub success: u16,
    pub refusals: Vec<u16>,
}

#[derive(Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
struct Tables {
    /// The access is the lowest role, the scope, and whether agents are excluded.
    site: Vec<Route<(Option<String>, String, bool)>>,
    admin: Vec<Route<String>>,
}

pub fn site_routes() -> anyhow::Result<Vec<Route<Access>>> {
    use AgentRole::{Admin, Agent, Owner, Supervisor, Viewer};
    let convert = |route: Route<(Option<String>, String, bool)>| {
        let (role, scope, except_agents) = route.access.clone();
        let role = role.map(|role| variant([Viewer, Agent, Supervisor, Admin, Owner], &role)).transpose()?;
        let scope = variant(SCOPES.iter().map(|(scope, _)| *scope).chain([Scope::Nothing]), &scope)?;
        Ok(route.with_access(Access { role, scope, except_agents }))
    };
    read_tables()?.site.into_iter().map(convert).collect()
}

pub fn admin_routes() -> anyhow::Result<Vec<Route>> {
    let convert = |route: Route<String>| {
        let role = variant([Role::Monitor, Role::Viewer, Role::Operator, Role::Admin], &route.access)?;
        Ok(route.with_access(role))
    };
    read_tables()?.admin.into_iter().map(convert).collect()
}

impl<A> Route<A> {
    fn with_access<B>(self, access: B) -> Route<B> {
        let Route { method, path, words, has_body, success, refusals, .. } = self;
        Route { method, path, words, access, has_body, success, refusals }
    }
}

fn read_tables() -> anyhow::Result<Tables> {
    let output = std::process::Command::new(harness::cluster::binary()?).arg("--print-route-tables").output()?;
    serde_json::from_slice(output.stdout.leak()).context("EVERDESK_BIN is not the test build: run `make test`")
}

fn variant<T: Debug>(all: impl IntoIterator<Item = T>, name: &str) -> anyhow::Result<T> {
    all.into_iter().find(|one| format!("{one:?}") == name).with_context(|| format!("unknown role or scope {name}"))
}
