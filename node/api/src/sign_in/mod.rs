//! Signs people in with second factors, passkeys and single sign-on. The crate `signin` has the rules,
//! `node_services::auth::sign_in_store` stores their state, and this module serves the routes.
//! Invariant: every sign-in ends in `gate::admit`, the only function that issues agents' tokens.

mod audit;
mod factors;
mod gate;
pub mod operator;
mod own;
mod provider;
mod reset;
mod routes;
mod second_step;
mod site;
mod sso;
mod sso_limit;

pub use gate::{Denied, check_passwords_allowed};
pub(crate) use gate::{admit_after_password_change, admit_with_link, admit_with_password};
pub(crate) use own::check_factor_confirmed;
pub use routes::{open_routes, operator_routes, site_routes};
pub use site::remove as remove_settings;

use node_base::http::problem::Problem;

fn expired() -> Problem {
    Problem::refused("this sign-in has expired: start again").of_kind("sign-in-expired")
}
