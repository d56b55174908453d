//! Describes a route: its path, who may use it, and what it may return. Handlers, OpenAPI documents and commands are
//! generated from these descriptions.
//! Invariant: every status that a route may return follows from its description.

use super::signature::{Shape, Signature, TypedHandler};
use actix_web::web;
use proto::log::command::Role;
use std::collections::BTreeSet;
use utoipa::openapi::path::{Parameter, ParameterIn};
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Get,
    Post,
    Put,
    Delete,
}

impl Method {
    pub fn name(self) -> &'static str {
        match self {
            Method::Get => "GET",
            Method::Post => "POST",
            Method::Put => "PUT",
            Method::Delete => "DELETE",
        }
    }

    pub fn is_write(self) -> bool {
        self != Method::Get
    }

    fn filter(self) -> actix_web::Route {
        match self {
            Method::Get => web::get(),
            Method::Post => web::post(),
            Method::Put => web::put(),
            Method::Delete => web::delete(),
        }
    }
}

/// The body of a successful response.
pub enum Content {
    Json(Box<Shape>),
    /// One of these content types, selected by the query.
    Other(&'static [&'static str]),
    Nothing,
}

/// Who may use a route that needs neither an agent's login nor an API key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Open {
    Anyone,
    /// Visitors, with the token that they were given.
    Visitors,
    /// Anyone with a signed URL, or with a token that may read the session.
    Readers,
    /// Anyone with a signed URL.
    Signed,
    /// Messaging platforms, which sign their requests.
    Platforms,
}

impl Open {
    /// Who may use the route, as human-readable text.
    pub fn who(self) -> &'static str {
        match self {
            Open::Anyone => "anyone",
            Open::Visitors => "a visitor with their token",
            Open::Readers => "anyone with a signed URL, or with a token that can read the session",
            Open::Signed => "anyone with a signed URL",
            Open::Platforms => "a messaging platform with its signature",
        }
    }
}

/// One route. `A` is its access rule. The schemas of its query, body and response come from the handler's signature.
pub struct Route<A = Role> {
    pub method: Method,
    pub path: &'static str,
    pub access: A,
    /// The equivalent command, such as `nodes list`. OpenAPI uses it as the operation ID.
    pub words: &'static str,
    /// What the route does, in one sentence.
    pub about: &'static str,
    pub handler: Box<dyn Fn() -> actix_web::Route + Send + Sync>,
    pub query: Vec<Parameter>,
    pub body: Option<Shape>,
    pub success: (u16, Content),
    also: Vec<u16>,
    /// The response contains a secret, so it is not stored for retries.
    pub is_secret: bool,
    /// The route itself detects retries with the same key, so its responses need not be stored.
    pub is_idempotent: bool,
    /// The route helps to diagnose an outage, so it runs even while the audit log has no majority.
    pub works_without_quorum: bool,
    /// The route does not use the site's desk, so it runs even while the desk's shard has no majority.
    pub works_without_desk: bool,
    /// Whether the audit log records it. If `None`, only writes are recorded.
    pub audit: Option<bool>,
    /// The body contains a password.
    pub has_password: bool,
    /// The body is a file.
    pub has_file: bool,
    /// The handler reads its JSON body under a limit of its own, so no middleware may read it.
    pub has_large_body: bool,
    /// The body is a whole list, which replaces the stored one. Every other update keeps what it omits.
    pub replaces_list: bool,
    /// All refusals of a route that no guard protects. `None`: they follow from the rest of the description.
    refuses: Option<&'static [u16]>,
}

impl<A> Route<A> {
    /// A route without schemas, for a table that has no OpenAPI document.
    pub fn without_schemas(
        method: Method,
        path: &'static str,
        access: A,
        handler: impl Fn() -> actix_web::Route + Send + Sync + 'static,
    ) -> Route<A> {
        Route {
            method,
            path,
            access,
            words: "",
            about: "",
            handler: Box::new(handler),
            query: Vec::new(),
            body: None,
            success: (204, Content::Nothing),
            also: Vec::new(),
            is_secret: false,
            is_idempotent: false,
            works_without_quorum: false,
            works_without_desk: false,
            audit: None,
            has_password: false,
            has_file: false,
            has_large_body: false,
            replaces_list: false,
            refuses: None,
        }
    }

    fn new<Args>(
        method: Method,
        path: &'static str,
        access: A,
        words: &'static str,
        about: &'static str,
        handler: impl TypedHandler<Args>,
    ) -> Route<A> {
        let Signature { query, body, response } = handler.signature();
        let route = Route::without_schemas(method, path, access, move || handler.attach(method.filter()));
        let success = response.map_or((204, Content::Nothing), |shape| (200, Content::Json(Box::new(shape))));
        let has_password = body.as_ref().is_some_and(Shape::has_password);
        Route { words, about, query, body, success, has_password, ..route }
    }

    pub fn get<Args>(
        path: &'static str,
        access: A,
        words: &'static str,
        about: &'static str,
        handler: impl TypedHandler<Args>,
    ) -> Route<A> {
        Route::new(Method::Get, path, access, words, about, handler)
    }

    pub fn post<Args>(
        path: &'static str,
        access: A,
        words: &'static str,
        about: &'static str,
        handler: impl TypedHandler<Args>,
    ) -> Route<A> {
        Route::new(Method::Post, path, access, words, about, handler)
    }

    pub fn put<Args>(
        path: &'static str,
        access: A,
        words: &'static str,
        about: &'static str,
        handler: impl TypedHandler<Args>,
    ) -> Route<A> {
        Route::new(Method::Put, path, access, words, about, handler)
    }

    pub fn delete<Args>(
        path: &'static str,
        access: A,
        words: &'static str,
        about: &'static str,
        handler: impl TypedHandler<Args>,
    ) -> Route<A> {
        Route::new(Method::Delete, path, access, words, about, handler)
    }

    /// Describes a query that the handler parses itself.
    pub fn query<T: IntoParams>(mut self) -> Route<A> {
        self.query = T::into_params(|| Some(ParameterIn::Query));
        self
    }

    /// Describes a JSON body that the handler parses itself.
    pub fn takes<T: ToSchema>(mut self) -> Route<A> {
        let shape = Shape::of::<T>();
        self.has_password = shape.has_password();
        self.body = Some(shape);
        self
    }

    /// Like `takes`, for a body above the usual limit. The route must be `unaudited`, and detect retries itself.
    pub fn takes_large<T: ToSchema>(mut self) -> Route<A> {
        self.has_large_body = true;
        self.takes::<T>().once()
    }

    /// Describes the JSON body of a handler that returns an `HttpResponse`.
    pub fn answers<T: ToSchema>(mut self, status: u16) -> Route<A> {
        self.success = (status, Content::Json(Box::new(Shape::of::<T>())));
        self
    }

    pub fn sends(mut self, types: &'static [&'static str]) -> Route<A> {
        self.success = (200, Content::Other(types));
        self
    }

    /// Returns 202 without a body. The work continues afterwards.
    pub fn accepts(mut self) -> Route<A> {
        self.success = (202, Content::Nothing);
        self
    }

    /// Adds refusals that do not follow from the rest of the description.
    pub fn also(mut self, statuses: &[u16]) -> Route<A> {
        self.also.extend_from_slice(statuses);
        self
    }

    /// Lists all error statuses of a route that is open to visitors or to anyone.
    pub fn refuses(mut self, statuses: &'static [u16]) -> Route<A> {
        self.refuses = Some(statuses);
        self
    }

    pub fn replaces_list(mut self) -> Route<A> {
        self.replaces_list = true;
        self
    }

    pub fn takes_file(mut self) -> Route<A> {
        self.has_file = true;
        self
    }

    /// Whether a retry with the same `Idempotency-Key` gets the original response.
    pub fn supports_idempotency_key(&self) -> bool {
        self.method.is_write() && (self.refuses.is_none() || self.is_idempotent)
    }

    pub fn once(mut self) -> Route<A> {
        self.is_idempotent = true;
        self
    }

    pub fn works_without_quorum(mut self) -> Route<A> {
        self.works_without_quorum = true;
        self
    }

    pub fn works_without_desk(mut self) -> Route<A> {
        self.works_without_desk = true;
        self
    }

    pub fn secret(mut self) -> Route<A> {
        self.is_secret = true;
        self
    }

    /// Marks an administrative action, which the audit log records before it runs.
    pub fn audited(mut self) -> Route<A> {
        self.audit = Some(true);
        self
    }

    /// Marks agents' routine work, which is recorded in the sessions but not in the audit log. It also marks queries
    /// that have a body but change nothing.
    pub fn unaudited(mut self) -> Route<A> {
        self.audit = Some(false);
        self
    }

    /// Whether the audit log records it. This is true for every write that is not marked `unaudited`, and for reads marked
    /// `audited`.
    pub fn is_audited(&self) -> bool {
        self.audit.unwrap_or(self.method.is_write())
    }

    /// Whether the route writes into a conversation, and so counts as a send for the rate limits.
    pub fn writes_conversation(&self) -> bool {
        self.method.is_write() && self.path.starts_with("/v1/conversations/")
    }

    /// The names in braces.
    pub fn path_parameters(&self) -> impl Iterator<Item = &'static str> + use<A> {
        self.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'))
    }

    /// Every status with which the route may refuse.
    pub fn refusals(&self) -> BTreeSet<u16> {
        if let Some(statuses) = self.refuses {
            return statuses.iter().copied().collect();
        }
        let mut statuses: BTreeSet<u16> = [401, 403, 503].into_iter().chain(self.also.iter().copied()).collect();
        if self.path_parameters().next().is_some() {
            statuses.insert(404);
        }
        if !self.query.is_empty() {
            statuses.insert(400);
        }
        if self.method.is_write() {
            // These come from the `Idempotency-Key`: malformed, in progress or secret, body too large, used for another
            // request.
            statuses.extend([400, 409, 413, 422]);
        }
        if self.body.is_some() {
            statuses.insert(415);
        }
        if self.writes_conversation() {
            statuses.insert(429);
            statuses.extend(self.has_file.then_some(507));
        }
        statuses
    }
}

/// The role's name in documents, bodies and commands.
pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Monitor => "monitor",
        Role::Viewer => "viewer",
        Role::Operator => "operator",
        Role::Admin => "admin",
    }
}

/// For tests: checks that the guide has a row for each route, in any order. `cells` writes the middle cells of a row.
pub fn assert_routes_documented<A>(guide: &str, table: &[Route<A>], cells: impl Fn(&Route<A>) -> String) {
    let row = |route: &Route<A>| {
        let refusals: Vec<String> = route.refusals().iter().map(u16::to_string).collect();
        let (method, success) = (route.method.name(), route.success.0);
        format!("| {method} | `{}` | {} | {success} | {} |", route.path, cells(route), refusals.join(" "))
    };
    let rows: BTreeSet<String> = table.iter().map(row).collect();
    let text = std::fs::read_to_string(format!("../../docs/{guide}")).expect("the guide exists");
    let own_tables = text.split("\n\n").filter(|block| block.lines().any(|line| rows.contains(line)));
    let documented: BTreeSet<String> = own_tables.flat_map(|block| block.lines().skip(2)).map(str::to_owned).collect();
    let missing: Vec<&String> = rows.difference(&documented).collect();
    let outdated: Vec<&String> = documented.difference(&rows).collect();
    assert!(missing.is_empty() && outdated.is_empty(), "in docs/{guide}, add {missing:#?} and remove {outdated:#?}");
}

/// For tests: checks that each schema name identifies one schema. Otherwise one would replace the other in the
/// document.
pub fn assert_unique_schema_names<A>(table: &[Route<A>]) {
    let mut known: std::collections::BTreeMap<&str, String> = std::collections::BTreeMap::new();
    for route in table {
        let response = if let Content::Json(shape) = &route.success.1 { Some(shape.as_ref()) } else { None };
        for shape in route.body.iter().chain(response) {
            let own = std::iter::once((&shape.name, &shape.schema));
            for (name, schema) in own.chain(shape.uses.iter().map(|(name, schema)| (name, schema))) {
                let text = serde_json::to_string(schema).expect("a schema is plain data");
                assert_eq!(
                    known.entry(name).or_insert_with(|| text.clone()),
                    &text,
                    "{name}: rename one schema with `as`"
                );
            }
        }
    }
}
