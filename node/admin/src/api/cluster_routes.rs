//! The part of the route table for nodes, shards and onboarding.

use super::{figures, history, nodes, setup_links, shards, tokens};
use actix_web::web;
use node_services::http::route::Route;
use proto::log::command::Role::{Admin, Monitor, Operator};

pub fn node_routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/cluster", Monitor, "cluster show", "Get the cluster status as seen by this node", || {
            web::get().to(nodes::cluster)
        })
        .answers::<nodes::ClusterView>(200),
        Route::get("/admin/v1/nodes", Monitor, "nodes list", "List nodes", || web::get().to(nodes::list))
            .answers::<nodes::Nodes>(200),
        Route::get("/admin/v1/nodes/{node}", Monitor, "nodes show", "Get a node", || web::get().to(nodes::get_node))
            .answers::<nodes::NodeView>(200),
        Route::get(
            "/admin/v1/nodes/{node}/figures",
            Monitor,
            "nodes figures",
            "Get a node's connection, message, CPU, memory and disk metrics for the last ten minutes",
            || web::get().to(figures::show),
        )
        .answers::<figures::NodeMetrics>(200),
        Route::put(
            "/admin/v1/nodes/{node}/state",
            Operator,
            "nodes set-state",
            "Drain a node, remove it, or return it to service",
            || web::put().to(nodes::set_state),
        )
        .audited()
        .takes::<nodes::NodeStateBody>()
        .answers::<nodes::NodeStateView>(200),
        Route::post(
            "/admin/v1/replicas/{replica}/move",
            Operator,
            "replicas move",
            "Move a replica to another node",
            || web::post().to(nodes::move_replica),
        )
        .audited()
        .takes::<nodes::MoveBody>()
        .answers::<nodes::MovedReplica>(202),
    ]
}

pub fn shard_routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/shards", Monitor, "shards list", "List shards and the state of their replicas", || {
            web::get().to(shards::list)
        })
        .answers::<shards::Shards>(200),
        Route::get("/admin/v1/shards/{shard}", Monitor, "shards show", "Get a shard", || {
            web::get().to(shards::get_shard)
        })
        .answers::<shards::ShardView>(200),
        Route::post(
            "/admin/v1/shards/{shard}/leader",
            Operator,
            "shards lead",
            "Transfer a shard's leadership to another node",
            || web::post().to(shards::set_leader),
        )
        .audited()
        .takes::<shards::LeaderBody>()
        .answers::<shards::LeaderView>(200),
        Route::get(
            "/admin/v1/history/leaders",
            Monitor,
            "history leaders",
            "List leader changes and leaderless periods",
            || web::get().to(history::leaders),
        )
        .answers::<history::LeaderChanges>(200),
    ]
}

/// The routes for the caller's role, join tokens and the first owner's setup link.
pub fn onboarding_routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/me", Monitor, "me show", "Get the caller's role", || web::get().to(tokens::me))
            .answers::<tokens::Operator>(200),
        Route::post("/admin/v1/join-tokens", Admin, "join-tokens create", "Create a join token for one node", || {
            web::post().to(tokens::create_join)
        })
        .audited()
        .answers::<tokens::JoinToken>(200)
        .secret(),
        Route::post(
            "/admin/v1/setup-links",
            Admin,
            "setup-links create",
            "Create a setup link for the cluster's first owner",
            || web::post().to(setup_links::create),
        )
        .audited()
        .answers::<setup_links::CreatedSetupLink>(200)
        .secret(),
    ]
}
