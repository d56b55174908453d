//! Finds the site that a request is for. Operators name it in the path. All other callers get their credential's site.
//! Invariant: no path gives a credential access to another site.

use crate::routing::desk::site_id_by_name;
use actix_web::dev::Payload;
use actix_web::web::Data;
use actix_web::{FromRequest, HttpMessage, HttpRequest};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::Caller;
use node_services::http::signature::Input;
use proto::ids::SiteId;
use proto::model::reader::Reader;
use std::future::{Ready, ready};

/// The site that a handler works on.
#[derive(Debug, Clone, Copy)]
pub struct Tenant(pub SiteId);

impl Input for Tenant {}

impl FromRequest for Tenant {
    type Error = Problem;
    type Future = Ready<Result<Tenant, Problem>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        if let Some(caller) = request.extensions().get::<Caller>() {
            return ready(Ok(Tenant(caller.site)));
        }
        let no_site = || Problem::not_found("no such site");
        let app = request.app_data::<Data<App>>();
        let found = request.match_info().get("site").zip(app).ok_or_else(no_site);
        ready(found.and_then(|(name, app)| site_id_by_name(app, name)).map(Tenant))
    }
}

/// Replaces [`Tenant`] in a handler that reads conversations.
#[derive(Debug, Clone, Copy)]
pub struct AsReader(pub Reader);

impl Input for AsReader {}

impl FromRequest for AsReader {
    type Error = Problem;
    type Future = Ready<Result<AsReader, Problem>>;

    #[expect(clippy::disallowed_methods, reason = "the operator's admin API names the site in the path")]
    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        if let Some(caller) = request.extensions().get::<Caller>() {
            return ready(Ok(AsReader(caller.reader())));
        }
        ready(
            Tenant::from_request(request, payload)
                .into_inner()
                .map(|Tenant(site)| AsReader(Reader::system(Some(site)))),
        )
    }
}
