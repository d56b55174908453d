//! The routes for reports.

use crate::api::access::{Access, Scope};
use crate::api::{report_rows, reports};
use crate::http::route::Route;
use actix_web::web;
use proto::log::command::AgentRole::Viewer;

pub fn report_routes() -> Vec<Route<Access>> {
    // Figures about colleagues are for supervisors and those above them, and for viewers.
    let read = Access::new(Viewer, Scope::ReadReports).except_agents();
    vec![
        Route::get("/v1/reports/summary", read, "reports summary", "Get a report as JSON or CSV", || {
            web::get().to(reports::summary)
        })
        .query::<reports::ReportQuery>()
        .answers::<report_rows::ReportView>(200),
    ]
}
