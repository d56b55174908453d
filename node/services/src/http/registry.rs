//! Registers routes on a listener. Clippy forbids every other way, so a route either has a guard or is registered as
//! public.
//! Invariant: the guard is part of the route that the router has matched. It never looks up a route by the request's
//! path.

use super::query::NumberParameters;
use super::route::Route;
use crate::app::App;
use actix_web::body::BoxBody;
use actix_web::dev::{HttpServiceFactory, ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderValue};
use actix_web::middleware::{Next, from_fn};
use actix_web::web::{self, Data, ServiceConfig};
use actix_web::{Resource, ResponseError};
use node_base::http::problem::Problem;

/// Enforces the access rules of a table's routes.
#[expect(async_fn_in_trait, reason = "actix-web needs no `Send` futures")]
pub trait Guard: 'static {
    /// The rule that each route of the table has.
    type Access;

    /// Authenticates the caller, checks the route's rule, writes the audit log, and only then calls `next`.
    /// If `route` is `None`, any valid credential is enough.
    async fn guard(
        app: Data<App>,
        route: Option<&'static Route<Self::Access>>,
        request: ServiceRequest,
        next: Next<BoxBody>,
    ) -> Result<ServiceResponse<BoxBody>, actix_web::Error>;
}

/// Registers one resource for each path of a table. If two paths match a request, a fixed segment wins over a
/// parameter. `finish` adds the resource's settings and middleware.
pub fn register<G: Guard, S: HttpServiceFactory + 'static>(
    config: &mut ServiceConfig,
    table: &'static [Route<G::Access>],
    finish: impl Fn(Resource) -> S,
) {
    let mut paths: Vec<&str> = Vec::new();
    for route in table {
        if !paths.contains(&route.path) {
            paths.push(route.path);
        }
    }
    paths.sort_by_cached_key(|path| path.split('/').map(|segment| segment.starts_with('{')).collect::<Vec<bool>>());
    for path in paths {
        let routes = table.iter().filter(|route| route.path == path);
        let numbers = NumberParameters::of(routes.clone().flat_map(|route| &route.query));
        let mut resource = web::resource(path).app_data(numbers);
        let mut methods = Vec::new();
        for route in routes {
            resource = resource.route(guarded::<G>(Some(route), (route.handler)()));
            methods.push(route.method.name());
        }
        add(config, finish(resource.default_service(authenticated::<G>(only(&methods)))));
    }
}

/// Registers a handler that needs a valid credential with any role.
pub fn register_authenticated<G: Guard>(config: &mut ServiceConfig, path: &str, handler: actix_web::Route) {
    add(config, web::resource(path).route(authenticated::<G>(handler)));
}

/// Registers a service that anybody can reach. If it needs a visitor's token or a signature, its handler checks that.
pub fn register_public(config: &mut ServiceConfig, service: impl HttpServiceFactory + 'static) {
    add(config, service);
}

/// Requires a valid credential with any role for a handler that is not in a route table.
pub fn authenticated<G: Guard>(handler: actix_web::Route) -> actix_web::Route {
    guarded::<G>(None, handler)
}

fn guarded<G: Guard>(route: Option<&'static Route<G::Access>>, handler: actix_web::Route) -> actix_web::Route {
    handler.wrap(from_fn(move |app: Data<App>, request: ServiceRequest, next: Next<BoxBody>| {
        G::guard(app, route, request, next)
    }))
}

#[expect(clippy::disallowed_methods, reason = "the one place that registers routes")]
fn add(config: &mut ServiceConfig, service: impl HttpServiceFactory + 'static) {
    config.service(service);
}

/// Returns 405 and lists the methods of the path.
fn only(methods: &[&str]) -> actix_web::Route {
    let methods = methods.join(", ");
    web::to(move || {
        let methods = methods.clone();
        async move {
            let detail = format!("use {}", methods.replace(", ", " or "));
            let mut response = Problem::new(StatusCode::METHOD_NOT_ALLOWED, detail).error_response();
            let allowed = HeaderValue::from_str(&methods).expect("names of methods are plain text");
            response.headers_mut().insert(header::ALLOW, allowed);
            response
        }
    })
}
