//! The routes for reports, exports and the SLA.

use actix_web::web;
use node_helpdesk::reports::query::ReportQuery;
use node_helpdesk::reports::{self, conversations, drilldown, export, rows};
use node_helpdesk::routing::sla;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use node_sockets::sla::settings::SlaSettings;
use proto::log::command::AgentRole::{Supervisor, Viewer};

pub fn report_routes() -> Vec<Route<Access>> {
    // Reports include figures about colleagues, so every role except `agent` can read them.
    let read = Access::new(Viewer, Scope::ReadReports).except_agents();
    vec![
        Route::get("/v1/reports/summary", read, "reports summary", "Get a report as JSON or CSV", || {
            web::get().to(reports::summary)
        })
        .query::<ReportQuery>()
        .answers::<rows::ReportView>(200),
        Route::get("/v1/reports/export", read, "reports export", "Export a report for spreadsheets", || {
            web::get().to(export::export)
        })
        .query::<ReportQuery>()
        .sends(&["text/csv"]),
        Route::get(
            "/v1/reports/drilldown",
            Access::new(Viewer, Scope::ReadConversations).except_agents(),
            "reports drilldown",
            "List the conversations that a figure counts",
            || web::get().to(drilldown::list),
        )
        .query::<drilldown::DrilldownQuery>()
        .answers::<drilldown::DrilldownView>(200),
        Route::get(
            "/v1/reports/conversations",
            Access::new(Supervisor, Scope::ReadConversations),
            "reports conversations",
            "Export conversations as CSV",
            || web::get().to(conversations::export),
        )
        .audited()
        .query::<conversations::ExportQuery>()
        .sends(&["text/csv"]),
        Route::get(
            "/v1/sla",
            Access::new(Viewer, Scope::ReadDesk),
            "sla show",
            "Get the response time targets",
            || web::get().to(sla::show),
        )
        .answers::<SlaSettings>(200),
        Route::put(
            "/v1/sla",
            Access::new(Supervisor, Scope::WriteDesk),
            "sla set",
            "Set the response time targets",
            || web::put().to(sla::set),
        )
        .audited()
        .takes::<SlaSettings>()
        .answers::<SlaSettings>(200),
    ]
}
