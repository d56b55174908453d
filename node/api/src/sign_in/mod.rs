//! Signs people in with second factors, passkeys and single sign-on. The crate `signin` has the rules,
//! `node_services::auth::sign_in_store` stores their state, and this module serves the routes.
//! Invariant: every first step of a sign-in ends in `gate::admit`, which asks for the second factor.

mod gate;
pub mod operator;
mod own;
mod provider;
mod routes;
mod second_step;
mod site;
mod sso;
mod sso_limit;

pub use gate::{Denied, Proof, admit, check_passwords_allowed};
pub use routes::{open_routes, operator_routes, site_routes};
pub use site::remove as remove_settings;

use node_base::http::problem::Problem;

fn expired() -> Problem {
    Problem::refused("this sign-in has expired: start again").of_kind("sign-in-expired")
}
