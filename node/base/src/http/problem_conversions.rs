//! Converts sign-in and extension errors to problems, and problems to extension errors.

use super::problem::Problem;
use actix_web::http::StatusCode;
use host::Error;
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

impl From<Problem> for Error {
    fn from(Problem { kind, status, detail, retry_after_ms, .. }: Problem) -> Error {
        Error { status, detail, kind: Some(kind), retry_after_ms }
    }
}

impl From<Error> for Problem {
    fn from(Error { status, detail, kind, retry_after_ms }: Error) -> Problem {
        let problem = Problem::new(StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), detail);
        let retry_after_ms = retry_after_ms.or(problem.retry_after_ms);
        Problem { kind: kind.unwrap_or(problem.kind), retry_after_ms, ..problem }
    }
}
