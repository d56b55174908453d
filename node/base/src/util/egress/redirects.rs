//! Decides which redirects a client follows.
//! Invariant: the target of a redirect passes the same checks as the first URL.

use super::Allowed;
use reqwest::header::{AUTHORIZATION, COOKIE, LOCATION};
use reqwest::redirect::Policy;
use reqwest::{Request, Response, StatusCode, Url};
use std::sync::Arc;

/// The maximum number of redirects to follow.
pub(super) const REDIRECTS_MAX: usize = 3;

/// Which redirects a client follows. It returns any other as the response.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Redirects {
    Never,
    /// A redirect repeats the headers and the body, so a request with a secret must stay on its origin.
    #[default]
    SameOrigin,
    AnyOrigin,
}

impl Redirects {
    pub(super) fn policy(self, allowed: Arc<Allowed>) -> Policy {
        Policy::custom(move |attempt| {
            let verdict = self.follows(&allowed, attempt.status(), attempt.previous(), attempt.url());
            match verdict {
                Ok(true) => attempt.follow(),
                Ok(false) => attempt.stop(),
                Err(why) => attempt.error(why),
            }
        })
    }

    /// The request that follows a response, for a client without a policy. `previous` ends with the request's URL.
    pub(super) fn next_request(
        self,
        allowed: &Allowed,
        previous: &[Url],
        mut request: Request,
        response: &Response,
    ) -> Result<Option<Request>, &'static str> {
        let location = response.headers().get(LOCATION).and_then(|value| value.to_str().ok());
        let Some(to) = location.and_then(|location| request.url().join(location).ok()) else { return Ok(None) };
        if !self.follows(allowed, response.status(), previous, &to)? {
            return Ok(None);
        }
        if to.origin() != request.url().origin() {
            request.headers_mut().remove(AUTHORIZATION);
            request.headers_mut().remove(COOKIE);
        }
        *request.url_mut() = to;
        Ok(Some(request))
    }

    /// Follows a redirect only if it keeps the POST and leads to an address that is allowed itself.
    fn follows(self, allowed: &Allowed, status: StatusCode, previous: &[Url], to: &Url) -> Result<bool, &'static str> {
        let keeps_method = matches!(status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
        let is_in_scope = match self {
            Redirects::Never => false,
            Redirects::SameOrigin => previous.last().is_some_and(|from| keeps_origin(from, to)),
            Redirects::AnyOrigin => true,
        };
        if !keeps_method || !is_in_scope {
            return Ok(false);
        }
        if previous.len() > REDIRECTS_MAX {
            return Err("too many redirects");
        }
        if previous.last().is_some_and(|url| url.scheme() == "https") && to.scheme() != "https" {
            return Err("a redirect from https to http is not followed");
        }
        allowed.check(to).map(|()| true)
    }
}

/// An upgrade from HTTP to HTTPS on the default ports also counts.
pub(super) fn keeps_origin(from: &Url, to: &Url) -> bool {
    let is_upgrade = to.scheme() == "https" && from.host() == to.host() && from.port().or(to.port()).is_none();
    is_upgrade || from.origin() == to.origin()
}
