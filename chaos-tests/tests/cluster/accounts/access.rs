//! Tests which roles, scopes and tenants may use each route. The cases are generated from the route table.

use crate::bots::plugins;
use crate::channels;
use crate::data::end_to_end;
use crate::support::routes::{Route, site_routes};
use crate::support::*;
use harness::http as plain;
use harness::receiver::Receiver;
use node_services::auth::access::{Access, SCOPES, Scope, Who};
use proto::log::command::AgentRole;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

const ROLES: [(AgentRole, &str); 5] = [
    (AgentRole::Viewer, "viewer"),
    (AgentRole::Agent, "agent"),
    (AgentRole::Supervisor, "supervisor"),
    (AgentRole::Admin, "admin"),
    (AgentRole::Owner, "owner"),
];

/// API keys cannot use this route with any scope, because only an agent can invite a visitor.
const NOT_FOR_KEYS: &str = "conversations invite";
/// Routes that an agent may use only in their own conversation.
const OWN_CONVERSATION_ONLY: [&str; 3] =
    ["conversations change-customer", "conversations read", "conversations typing"];
/// Routes where agents may change only their personal entries, while supervisors may also change shared ones.
const PERSONAL_OR_SHARED: [&str; 4] = ["canned set", "canned remove", "views set", "views remove"];

/// The route that ends every login of its caller.
pub const ENDS_OWN_LOGINS: &str = "me log-out-everywhere";
/// Routes that end the logins of the agent in the path. They target a spare agent, so that later checks can still
/// use the main agent's token.
const ENDS_AGENT: [&str; 5] =
    ["agents suspend", "agents remove", "agents log-out", "agents reset-factors", "agents reset-sign-in"];

/// IDs and names that exist in the first site.
pub struct Resources {
    pub session: String,
    pub visitor: String,
    pub agent: AgentId,
    /// A mock server that receives the node's webhooks, push notifications and LLM requests.
    pub receiver_url: String,
}

/// Makes the name of each new agent unique.
static NAME_COUNTER: AtomicU64 = AtomicU64::new(0);

impl Resources {
    pub fn path(&self, route: &Route<Access>) -> String {
        let name = if route.path.starts_with("/v1/keys") { "crm-key" } else { "crm" };
        let path = route.path.replace("{session}", &self.session).replace("{agent}", &self.agent.to_string());
        let query = match route.words {
            "inbox lines" | "tickets list" | "conversations export" => format!("?sessions={}", self.session),
            _ => String::new(),
        };
        path.replace("{team}", "t2")
            .replace("{name}", name)
            .replace("{letter}", "g1-1")
            .replace("{shortcut}", "hello")
            .replace("{label}", "hello")
            .replace("{number}", "1")
            .replace("{device}", "1")
            .replace("{visitor}", &self.visitor)
            .replace("{whose}", "visitor")
            .replace("{seq}", "1")
            .replace("{image}", "9f86d081884c7d65")
            .replace("{login}", "0000000000000001")
            + &query
    }

    /// Returns a body that would change the site if the request were allowed.
    pub fn body(&self, route: &Route<Access>) -> Option<Value> {
        let body = match route.words {
            "conversations send" => json!({ "note": { "text": "by somebody else" } }),
            "conversations mark" => json!({ "priority": "high" }),
            "conversations close" => json!({ "reason": "by somebody else" }),
            "conversations transfer" => json!({ "note": "by somebody else" }),
            "conversations accept" | "conversations decline" => json!({ "offer": 1 }),
            "conversations take" => json!({ "conversation": 1 }),
            "conversations read" => json!({ "read": 1 }),
            "conversations typing" => json!({ "on": true }),
            "me set-push" => crate::requests::push_subscription(&self.receiver_url),
            "me set-seat" => json!({ "state": "busy" }),
            "desk dry-run" => json!({}),
            "desk set-rules" => json!({ "sticky_s": 77 }),
            "teams set" => json!({ "name": "by somebody else" }),
            "seats set" => json!({ "capacity": 77 }),
            "agents add" => {
                json!({ "name": format!("mallory-{}", NAME_COUNTER.fetch_add(1, Ordering::Relaxed)) })
            }
            "agents set-role" => json!({ "role": "agent" }),
            "agents suspend" => json!({ "suspended": true }),
            "me set-password" => json!({ "old": "not the right one", "new": PASSWORD }),
            "me set-email" => json!({ "email": "somebody@else.example", "password": "not the right one" }),
            "agents set-email" => json!({ "email": "somebody@else.example" }),
            "agents mail-link" => json!({}),
            "keys create" => json!({ "name": format!("k{}", std::process::id()), "scopes": ["desk:read"] }),
            "webhooks set" => json!({ "url": self.receiver_url }),
            "plugins set" => json!({ "config": { "by": "somebody else" } }),
            "experiments set" => experiment("by somebody else"),
            "webhooks replay" | "plugins replay" => json!({}),
            "conversations set-attributes" => json!({ "visitor": { "crm": "by somebody else" } }),
            "conversations block" | "customers block" => json!({}),
            "visitors erase-many" => json!({ "visitors": [self.visitor] }),
            "attributes set" => json!({ "type": "text", "title": "by somebody else" }),
            "blocklist set" => json!({ "word": "by somebody else" }),
            "mail set" => json!({ "sender": "by somebody else" }),
            "mail test" => json!({ "to": "somebody@else.example" }),
            "conversations mail-transcript" => json!({}),
            "settings set" => json!({ "retention_days": 77 }),
            "me set-profile" | "agents set-profile" => json!({ "name": "by somebody else" }),
            "conversations invite" | "conversations email" => json!({ "text": "by somebody else" }),
            "bots set" => json!({ "display_name": "by somebody else", "on": false }),
            "bots set-mode" => json!({ "llm_decides": true }),
            "bots test" | "conversations suggest" => json!({ "text": "by somebody else" }),
            "sources set" => json!({ "url": self.receiver_url, "prefixes": ["by somebody else"], "on": false }),
            "actions set" => json!({ "url": self.receiver_url.clone() + "/{{identity.user}}" }),
            "actions test" => json!({ "variables": { "identity.user": "somebody" } }),
            "knowledge set" | "knowledge preview" => json!({ "answer": "by somebody else" }),
            "knowledge change" => json!({ "names": ["crm"], "category": "by somebody else" }),
            "customers add" | "customers set" => json!({ "email": "somebody@else.example" }),
            "customers import" => json!({ "customers": [{ "session": self.session, "name": "by somebody else" }] }),
            "customers merge" | "conversations merge" => json!({ "into": self.session }),
            "customers link" => json!({ "parent": self.session }),
            "reviews dismiss" => json!({ "ids": ["by somebody else"] }),
            "connectors set" => json!({ "url": self.receiver_url, "model": "by somebody else", "key": "other" }),
            "conversations answer" => json!({ "question_seq": 1, "text": "by somebody else" }),
            "conversations assist" => json!({ "task": "summary" }),
            "filtered release" => json!({}),
            "conversations change-customer" => json!({ "address": "somebody@else.example" }),
            "conversations resend" => json!({ "seq": 1 }),
            "whatsapp open" => json!({ "phone": "+15550100199" }),
            "conversations fill-template" => json!({ "name": "shipped", "language": "en" }),
            "tickets create" => {
                json!({ "customer": { "email": "somebody@else.example" }, "subject": "Hi", "text": "Hi" })
            }
            "mailboxes open" => json!({ "to": "somebody@else.example", "subject": "by somebody else" }),
            "channels set" => channels::api_account(&self.receiver_url),
            "channels authorize" => json!({ "code": "a", "redirect_uri": self.receiver_url, "code_verifier": "b" }),
            "channels test" => json!({ "public_url": self.receiver_url }),
            words if words.starts_with("end-to-end") => return end_to_end::sample_body(words),
            words => return content_body(words).or_else(|| sign_in_body(words)),
        };
        Some(body)
    }
}

/// Returns a sample body for a route that sets reusable content or rules. `words` is the route's command name.
fn content_body(words: &str) -> Option<Value> {
    Some(match words {
        "views set" => json!({ "filters": { "q": "by somebody else" } }),
        "sla set" => json!({ "first_response_seconds": 77 }),
        "labels set" => json!({ "color": "#b42318" }),
        "macros email" => json!({ "to": ["somebody@else.example"] }),
        "macros set" => json!({ "actions": [{ "note": "by somebody else" }] }),
        "triggers set" => json!({ "text": "by somebody else" }),
        "appearance set" => json!({ "name": "by somebody else" }),
        "wechat-files set" => json!({ "files": [{ "name": unused_wechat_name(), "content": "bySomebodyElse0123" }] }),
        "canned set" => json!({ "text": "by somebody else" }),
        "automations set" | "automations preview" => json!({ "trigger": "rated", "actions": [{ "note": "other" }] }),
        _ => return None,
    })
}

/// Two sites cannot have files with the same name.
fn unused_wechat_name() -> String {
    format!("{:010}.txt", NAME_COUNTER.fetch_add(1, Ordering::Relaxed))
}

fn experiment(control: &str) -> Value {
    json!({ "on": false, "variants": [{ "name": control, "percent": 90 }, { "name": "new", "percent": 10 }] })
}

/// Returns a sample body for a route that changes sign-in methods.
/// The passwords and confirmations are wrong on purpose, so that every agent can still sign in afterwards.
pub fn sign_in_body(words: &str) -> Option<Value> {
    let passkey = json!({ "id": "x", "client_data": "x", "authenticator_data": "x", "public_key": "x" });
    Some(match words {
        "me confirm" => json!({ "password": "not the right one", "code": "123456", "passkey": { "id": "x",
            "client_data": "x", "authenticator_data": "x", "signature": "x", "user_handle": "x" } }),
        "me remove-sign-in" => json!({ "confirmation": "x", "method": "totp" }),
        "me set-totp" => json!({ "confirmation": "x", "code": "123456" }),
        "me add-passkey" => json!({ "confirmation": "x", "name": "x", "passkey": passkey }),
        "me renew-recovery-codes" | "me start-sso" => json!({ "confirmation": "x" }),
        "me link-sso" => json!({ "flow": "x", "site": "x", "code": "x", "state": "x", "link": "x" }),
        "sign-in set" => json!({ "require_second_factor": true, "client_secret": "x", "sso": { "label": "x",
            "issuer": "x", "client_id": "x", "public_url": "x", "create_agents_for": "x" } }),
        _ => return None,
    })
}

/// Returns a snapshot of everything that the site's owner can see.
async fn site_snapshot(addr: &str, owner: &str, resources: &Resources) -> anyhow::Result<String> {
    let mut snapshot = String::new();
    for path in [
        "/v1/desk".to_owned(),
        "/v1/agents".to_owned(),
        "/v1/agent-emails".to_owned(),
        "/v1/keys".to_owned(),
        "/v1/webhooks".to_owned(),
        "/v1/mail".to_owned(),
        "/v1/canned".to_owned(),
        "/v1/macros".to_owned(),
        "/v1/automations".to_owned(),
        "/v1/triggers".to_owned(),
        "/v1/attributes".to_owned(),
        "/v1/settings".to_owned(),
        "/v1/sla".to_owned(),
        "/v1/sign-in".to_owned(),
        "/v1/blocklist".to_owned(),
        "/v1/views".to_owned(),
        "/v1/appearance".to_owned(),
        "/v1/wechat-files".to_owned(),
        "/v1/bots".to_owned(),
        "/v1/plugins".to_owned(),
        "/v1/experiments".to_owned(),
        "/v1/customers".to_owned(),
        "/v1/knowledge?limit=200".to_owned(),
        "/v1/knowledge-sources".to_owned(),
        "/v1/bot-actions".to_owned(),
        "/v1/connectors".to_owned(),
        "/v1/channel-accounts".to_owned(),
        format!("/v1/agents/{}/profile", resources.agent),
        format!("/v1/conversations/{}", resources.session),
        format!("/v1/conversations/{}/events", resources.session),
    ] {
        let response = call(addr, owner, "GET", &path, None).await?;
        ensure!(response.status == 200, "{path}: {}", response.text());
        snapshot.push_str(&response.text());
    }
    Ok(snapshot)
}

/// Two sites, and a credential for every kind of caller.
struct Callers {
    cluster: Cluster,
    resources: Resources,
    /// A login token for each role.
    people: BTreeMap<AgentRole, String>,
    visitor: String,
    /// An API key with every scope.
    every_scope: String,
    /// API keys that have every scope except one, indexed by the missing scope.
    lacking: BTreeMap<&'static str, String>,
    foreign_owner: String,
    foreign_key: String,
    _receiver: Receiver,
}

impl Callers {
    async fn start() -> anyhow::Result<Callers> {
        let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8"]).await?;
        let addr = cluster.node(1).client.clone();
        admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
        let (mut people, mut agents) = (BTreeMap::new(), BTreeMap::new());
        for (role, name) in ROLES {
            let (agent, token) = add_account(&cluster, SITE, &format!("demo-{name}"), name).await?;
            people.insert(role, token);
            agents.insert(role, agent);
        }
        let owner = people[&AgentRole::Owner].clone();
        let visitor = http::create_visitor(&addr, SITE).await?;
        let receiver = Receiver::start("127.0.0.1").await?;
        let resources = Resources {
            session: visitor.session.to_string(),
            visitor: visitor.visitor.to_string(),
            agent: agents[&AgentRole::Agent],
            receiver_url: receiver.url(),
        };
        let url = format!("{}/demo-hook", resources.receiver_url);
        for (method, path, body) in [
            ("PUT", "/v1/teams/t2", json!({ "name": "demo-team" })),
            ("PUT", "/v1/webhooks/crm", json!({ "url": url })),
            ("POST", "/v1/keys", json!({ "name": "crm-key", "scopes": ["desk:read"] })),
            ("PUT", "/v1/attributes/visitor/crm", json!({ "type": "text", "title": "demo-title" })),
            ("PUT", "/v1/blocklist/crm", json!({ "word": "demo-word" })),
            ("PUT", "/v1/canned/hello", json!({ "text": "demo-text" })),
            ("PUT", "/v1/views/crm", json!({ "filters": { "q": "demo-view" } })),
            ("PUT", "/v1/macros/crm", json!({ "actions": [{ "note": "demo-note" }] })),
            ("PUT", "/v1/triggers/crm", json!({ "text": "demo-trigger" })),
            ("PUT", "/v1/appearance", json!({ "name": "demo-name" })),
            ("PUT", "/v1/connectors/crm", json!({ "url": url, "model": "demo-model", "key": "demo-key" })),
            ("PUT", "/v1/channel-accounts/crm", channels::api_account(&url)),
            ("PUT", "/v1/knowledge/crm", json!({ "questions": ["demo-question"], "answer": "demo-answer" })),
            ("PUT", "/v1/knowledge-sources/crm", json!({ "url": url, "prefixes": ["demo-path"], "on": false })),
            (
                "PUT",
                "/v1/bot-actions/crm",
                json!({ "url": url.clone() + "/{{identity.user}}", "not_found": "demo-text" }),
            ),
            ("PUT", "/v1/experiments/crm", experiment("demo-variant")),
            ("PUT", "/v1/bots/crm", json!({ "display_name": "demo-bot" })),
        ] {
            let created = call(&addr, &owner, method, path, Some(&body)).await?;
            ensure!(created.status < 300, "{path}: {}", created.text());
        }
        wait_for_bots(&cluster, &owner).await?;
        plugins::upload(&addr, &owner, "crm", &plugins::module("i64.const 0", &[])?).await?;
        let names: Vec<&str> = SCOPES.iter().map(|(_, name)| *name).collect();
        let every_scope = create_key(&addr, &owner, "demo-all", &names).await?;
        let mut lacking = BTreeMap::new();
        for (scope, missing_scope) in SCOPES {
            let broader_scope = scope.included_in().and_then(Scope::name);
            let others: Vec<&str> =
                names.iter().copied().filter(|name| *name != missing_scope && Some(*name) != broader_scope).collect();
            let name = format!("demo-not-{}", missing_scope.replace(':', "-"));
            lacking.insert(missing_scope, create_key(&addr, &owner, &name, &others).await?);
        }
        // The other tenant has the highest role, and a key with every scope.
        let (_, foreign_owner) = add_account(&cluster, "shop", "eve", "owner").await?;
        let foreign_key = create_key(&addr, &foreign_owner, "all", &names).await?;
        let visitor = visitor.token;
        Ok(Callers {
            cluster,
            resources,
            people,
            visitor,
            every_scope,
            lacking,
            foreign_owner,
            foreign_key,
            _receiver: receiver,
        })
    }

    fn addr(&self) -> &str {
        &self.cluster.node(1).client
    }

    fn owner(&self) -> &str {
        &self.people[&AgentRole::Owner]
    }

    /// Returns the credentials that a route must deny, each with the expected status.
    fn denied(&self, route: &Route<Access>) -> anyhow::Result<Vec<(&'static str, String, u16)>> {
        let mut denied = vec![
            ("nobody", String::new(), 401),
            ("a wrong token", "a1.a1.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA".to_owned(), 401),
            ("a wrong key", "key.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA".to_owned(), 401),
            ("a visitor", self.visitor.clone(), 401),
            ("an operator", self.cluster.admin_token()?, 401),
        ];
        for (role, name) in ROLES {
            if !route.access.allows(&Who::Agent { agent: self.resources.agent, role }) {
                denied.push((name, self.people[&role].clone(), 403));
            }
        }
        match route.access.scope.name() {
            Some(scope) => denied.push(("a key without the scope", self.lacking[scope].clone(), 403)),
            None => denied.push(("a key with every scope", self.every_scope.clone(), 403)),
        }
        Ok(denied)
    }

    /// Sends a request with every credential that the route must deny. Returns those that were not denied.
    async fn check_denied(&self, route: &Route<Access>) -> anyhow::Result<Vec<String>> {
        let (path, body) = (self.resources.path(route), self.resources.body(route));
        let mut failures = Vec::new();
        for (caller, token, expected) in self.denied(route)? {
            let response = call(self.addr(), &token, route.method, &path, body.as_ref()).await?;
            let kind = plain::header(&response.head, "content-type");
            if response.status != expected || kind != Some("application/problem+json") {
                failures.push(format!("{} as {caller}: {} {kind:?}", route.words, response.status));
            }
        }
        Ok(failures)
    }

    /// Sends a request as the other tenant. Names resolve within that tenant's site, so the resources of this site are
    /// not found.
    async fn check_foreign(&self, route: &Route<Access>) -> anyhow::Result<Vec<String>> {
        let path = self.resources.path(route);
        let path_contains = |part: &str| route.path.contains(part);
        let is_upsert = route.words.ends_with(" set") || route.words.ends_with(" remove");
        let names_resource = path_contains("{session}")
            || path_contains("{agent}")
            || path_contains("{visitor}")
            || path_contains("{name}") && !is_upsert;
        let mut failures = Vec::new();
        if route.words == ENDS_OWN_LOGINS {
            return Ok(failures);
        }
        for (caller, token) in [("a foreign owner", &self.foreign_owner), ("a foreign key", &self.foreign_key)] {
            let body = self.resources.body(route);
            let response = call(self.addr(), token, route.method, &path, body.as_ref()).await?;
            let is_allowed = match caller {
                "a foreign owner" => route.access.role.is_some(),
                _ => route.access.scope != Scope::Nothing,
            };
            let is_expected = match (is_allowed, names_resource) {
                (false, _) => response.status == 403,
                // Only an upload creates a plug-in. This upload is empty, so no plug-in exists to configure.
                (true, _) if route.words == "plugins upload" => response.status == 422,
                (true, _) if route.words == "plugins set" => response.status == 404,
                (true, true) => response.status == 404,
                // The old password is wrong.
                (true, false) if matches!(route.words, "me set-password" | "me set-email") => response.status == 422,
                (true, false) if sign_in_body(route.words).is_some() => response.status == 422,
                (true, false) if path_contains("{device}") || path_contains("{image}") => response.status == 404,
                // The encryption keys in the sample body are empty.
                (true, false) if route.words.starts_with("end-to-end add") => response.status == 400,
                // The site has no mailbox.
                (true, false) if route.words == "tickets create" => response.status == 422,
                // The body is not an email.
                (true, false) if route.words == "mail receive" => response.status == 400,
                // The file is empty.
                (true, false)
                    if matches!(route.words, "knowledge import" | "knowledge upload-image" | "imports add") =>
                {
                    response.status == 422
                }
                (true, false) => response.status < 300,
            };
            if !is_expected || response.text().contains("demo-") || response.text().contains(&self.resources.session) {
                failures.push(format!("{} as {caller}: {} {}", route.words, response.status, response.text()));
            }
        }
        Ok(failures)
    }

    /// Sends a request with credentials that the route allows. It may fail for other reasons, but must not be denied.
    async fn check_allowed(&self, route: &Route<Access>) -> anyhow::Result<Vec<String>> {
        let min_role = route.access.role;
        let people = min_role
            .map(|min_role| [("the lowest role", self.people[&min_role].as_str()), ("the owner", self.owner())]);
        let mut allowed: Vec<_> = people.into_iter().flatten().collect();
        if route.access.scope.name().is_some() && route.words != NOT_FOR_KEYS {
            allowed.push(("a key", self.every_scope.as_str()));
        }
        let mut failures = Vec::new();
        // A new account costs two password hashes, so only the routes that end one get it.
        let mut spare = None;
        if route.words == ENDS_OWN_LOGINS || ENDS_AGENT.contains(&route.words) {
            let name = format!("spare-{}", NAME_COUNTER.fetch_add(1, Ordering::Relaxed));
            spare = Some(add_account(&self.cluster, SITE, &name, "agent").await?);
        }
        if let Some((_, token)) = &spare
            && route.words == ENDS_OWN_LOGINS
        {
            allowed = vec![("somebody else", token.as_str())];
        }
        for (caller, token) in allowed {
            let (mut path, mut body) = (self.resources.path(route), self.resources.body(route));
            if let Some((agent, _)) = &spare {
                path = path.replace(&self.resources.agent.to_string(), &agent.to_string());
            }
            if caller == "the lowest role"
                && min_role == Some(AgentRole::Agent)
                && PERSONAL_OR_SHARED.contains(&route.words)
            {
                // Agents may only change their own entries.
                match &mut body {
                    Some(body) => body["mine"] = json!(true),
                    None => path.push_str("?mine=true"),
                }
            }
            let response = call(self.addr(), token, route.method, &path, body.as_ref()).await?;
            let is_documented_status = response.status == route.success || route.refusals.contains(&response.status);
            // The conversation is assigned to another agent or to none, which is unrelated to roles.
            let is_not_assigned = OWN_CONVERSATION_ONLY.contains(&route.words)
                && ["is not yours", "not assigned to you"].iter().any(|part| response.text().contains(part));
            if !is_documented_status || matches!(response.status, 401 | 403) && !is_not_assigned {
                failures.push(format!("{} must allow {caller}: {} {}", route.words, response.status, response.text()));
            }
        }
        Ok(failures)
    }
}

#[tokio::test]
async fn every_route_enforces_roles_scopes_and_tenant_isolation() -> anyhow::Result<()> {
    let callers = Callers::start().await?;
    let before = site_snapshot(callers.addr(), callers.owner(), &callers.resources).await?;
    let (mut failures, mut denied) = (Vec::new(), 0);
    for route in site_routes()? {
        let body = callers.resources.body(&route);
        ensure!(route.has_body == body.is_some(), "{}: add a sample body to `Resources::body`", route.words);
        denied += callers.denied(&route)?.len() + 2;
        failures.extend(callers.check_denied(&route).await?);
        failures.extend(callers.check_foreign(&route).await?);
    }
    println!("{denied} pairs of route and credential were denied or confined to their own site");
    let after = site_snapshot(callers.addr(), callers.owner(), &callers.resources).await?;
    ensure!(after == before, "a denied caller changed the site:\n{before}\n{after}");
    for route in site_routes()? {
        failures.extend(callers.check_allowed(&route).await?);
    }
    ensure!(failures.is_empty(), "{failures:#?}");
    Ok(())
}
