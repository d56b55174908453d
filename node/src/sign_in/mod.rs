//! Signs people in with second factors, passkeys and single sign-on. The crate `signin` has the rules; this module stores their state and serves
//! their routes. Invariant: every first step of a sign-in ends in `gate::admit`, which asks for the second factor.

mod gate;
pub mod operator;
mod own;
mod provider;
mod routes;
mod second_step;
mod site;
mod sso;
mod store;

pub use gate::{Denied, Proof, admit, check_passwords_allowed};
pub use routes::{open_routes, operator_routes, site_routes};
pub use site::remove as remove_settings;
pub use store::is_linked;

use crate::http::problem::Problem;
use actix_web::http::StatusCode;
use signin::factors::Rejected;
use signin::passkey::Invalid;

impl From<Rejected> for Problem {
    fn from(rejected: Rejected) -> Problem {
        let kind = match rejected {
            Rejected::Blocked { wait_ms } => {
                let problem = Problem::new(StatusCode::TOO_MANY_REQUESTS, rejected.to_string());
                return Problem { retry_after_ms: Some(wait_ms), ..problem };
            }
            Rejected::WrongCode => "wrong-code",
            Rejected::UsedCode => "used-code",
            Rejected::LostSecret => "recovery-code-required",
            Rejected::Spent => "sign-in-expired",
            Rejected::TooManyPasskeys => "too-many-passkeys",
        };
        Problem::refused(rejected.to_string()).of_kind(kind)
    }
}

impl From<Invalid> for Problem {
    fn from(invalid: Invalid) -> Problem {
        Problem::refused(invalid.to_string()).of_kind("invalid-passkey")
    }
}

fn expired() -> Problem {
    Problem::refused("this sign-in has expired: start again").of_kind("sign-in-expired")
}
