//! The routes for experiments.

use actix_web::web;
use node_bots::experiments::ExperimentSettings;
use node_helpdesk::content::experiments;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Admin, Viewer};

pub(super) fn experiment_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Viewer, Scope::ReadReports).except_agents(), Access::new(Admin, Scope::WriteDesk));
    let (experiment, report) = ("/v1/experiments/{name}", "/v1/experiments/{name}/report");
    vec![
        Route::get("/v1/experiments", read, "experiments list", "List experiments", || {
            web::get().to(experiments::list)
        })
        .answers::<experiments::ExperimentList>(200),
        Route::put(experiment, write, "experiments set", "Create or update an experiment", || {
            web::put().to(experiments::set)
        })
        .audited()
        .takes::<ExperimentSettings>()
        .answers::<experiments::ExperimentView>(200),
        Route::delete(experiment, write, "experiments remove", "Delete an experiment", || {
            web::delete().to(experiments::remove)
        })
        .audited(),
        Route::get(report, read, "experiments report", "Compare an experiment's variants", || {
            web::get().to(experiments::report)
        })
        .answers::<experiments::ExperimentReport>(200),
    ]
}
