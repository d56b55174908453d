//! The routes for customers.

use crate::customers;
use actix_web::web;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use node_sockets::reads::customers::Customer;
use proto::log::command::AgentRole::{Agent, Supervisor, Viewer};

pub fn customer_routes() -> Vec<Route<Access>> {
    let read = Access::new(Viewer, Scope::ReadConversations);
    let write = Access::new(Agent, Scope::WriteConversations);
    let manage = Access::new(Supervisor, Scope::WriteConversations);
    let (all, one) = ("/v1/customers", "/v1/customers/{session}");
    vec![
        Route::get(all, read, "customers list", "List or search customers", || web::get().to(customers::list))
            .query::<customers::CustomersQuery>()
            .answers::<customers::Customers>(200),
        Route::post(all, write, "customers add", "Add a customer", || web::post().to(customers::add))
            .audited()
            .takes::<customers::NewCustomer>()
            .answers::<Customer>(200)
            .also(&[404, 409, 507]),
        Route::put(all, manage, "customers import", "Add or update up to 500 customers", || {
            web::put().to(customers::import)
        })
        .audited()
        .takes::<customers::ImportBody>()
        .answers::<customers::Imported>(200)
        .also(&[409, 507]),
        Route::get(one, read, "customers show", "Get a customer", || web::get().to(customers::show))
            .answers::<Customer>(200),
        Route::put(one, write, "customers set", "Update a customer's details", || web::put().to(customers::update))
            .audited()
            .takes::<customers::CustomerBody>()
            .answers::<Customer>(200)
            .also(&[409]),
        Route::post(
            "/v1/customers/{session}/merge",
            manage,
            "customers merge",
            "Merge a customer into another",
            || web::post().to(customers::merge),
        )
        .audited()
        .takes::<customers::MergeBody>()
        .answers::<Customer>(200)
        .also(&[409]),
    ]
}
