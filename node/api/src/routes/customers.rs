//! The routes for customers.

use actix_web::web;
use node_helpdesk::customers;
use node_helpdesk::customers::directory::{links, panel, person, profile, timeline};
use node_helpdesk::customers::visitors;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use node_sockets::reads::customers::Customer;
use proto::log::command::AgentRole::{Admin, Agent, Supervisor, Viewer};

pub fn customer_routes() -> Vec<Route<Access>> {
    let read = Access::new(Viewer, Scope::ReadConversations);
    let write = Access::new(Agent, Scope::WriteConversations);
    let manage = Access::new(Supervisor, Scope::WriteConversations);
    let (all, one) = ("/v1/customers", "/v1/customers/{session}");
    let mut routes = vec![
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
    ];
    routes.extend(directory_routes(read, manage));
    routes
}

/// The routes for all sessions of a customer.
fn directory_routes(read: Access, manage: Access) -> Vec<Route<Access>> {
    let (export, erase) = (Access::new(Admin, Scope::ReadConversations), Access::new(Admin, Scope::ErasePeople));
    let (parent, block) = ("/v1/customers/{session}/parent", "/v1/customers/{session}/block");
    vec![
        Route::get(
            "/v1/customers/{session}/profile",
            read,
            "customers profile",
            "Get a customer's identities and channels",
            || web::get().to(profile::show),
        )
        .answers::<profile::CustomerProfile>(200),
        Route::get(
            "/v1/conversations/{session}/customer",
            read,
            "conversations customer",
            "Get a conversation's customer",
            || web::get().to(panel::show),
        )
        .answers::<panel::ConversationCustomer>(200),
        Route::get(
            "/v1/customers/{session}/timeline",
            read,
            "customers timeline",
            "List a customer's sessions",
            || web::get().to(timeline::list),
        )
        .query::<timeline::TimelineQuery>()
        .answers::<timeline::CustomerTimeline>(200)
        .also(&[422]),
        Route::put(parent, manage, "customers link", "Link two customers", || web::put().to(links::link))
            .audited()
            .takes::<links::ParentBody>()
            .answers::<Customer>(200)
            .also(&[409]),
        Route::delete(parent, manage, "customers unlink", "Unlink a session from its customer", || {
            web::delete().to(links::unlink)
        })
        .audited()
        .answers::<Customer>(200)
        .also(&[409]),
        Route::put(block, manage, "customers block", "Block a customer on all channels", || {
            web::put().to(links::block)
        })
        .audited()
        .takes::<visitors::BlockBody>()
        .answers::<Customer>(200)
        .also(&[409]),
        Route::delete(block, manage, "customers unblock", "Unblock a customer", || web::delete().to(links::unblock))
            .audited()
            .answers::<Customer>(200)
            .also(&[409]),
        Route::get("/v1/customers/{session}/export", export, "customers export", "Export a customer's data", || {
            web::get().to(person::export)
        })
        .query::<visitors::ExportQuery>()
        .answers::<visitors::Export>(200)
        .also(&[422]),
        Route::get(
            "/v1/customers/{session}/erasure",
            export,
            "customers preview-erasure",
            "Preview a customer's erasure",
            || web::get().to(person::preview),
        )
        .answers::<person::ErasurePreview>(200)
        .also(&[422]),
        Route::delete("/v1/customers/{session}", erase, "customers erase", "Erase a customer's data", || {
            web::delete().to(person::erase)
        })
        .audited()
        .answers::<visitors::Erased>(200)
        .also(&[409]),
    ]
}
