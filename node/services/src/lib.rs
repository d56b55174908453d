//! The features that both the routes and the actors use: authentication, attachments, SMTP, automation, webhooks
//! and plug-ins.
//! `app` has the state that all request handlers share.

pub mod activity;
pub mod app;
pub mod appearance;
pub mod attachments;
pub mod audit;
pub mod auth;
pub mod automation;
pub mod extensions;
pub mod health;
pub mod http;
pub mod passwords;
pub mod plugins;
pub mod resources;
mod site_share;
pub mod smtp;
pub mod transcript;
pub mod webhooks;
