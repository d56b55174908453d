//! Decides which email address the widget shows, and whether the visitor can change it.
//! Invariant: a visitor learns only an address that they gave, or that the site has for them as a signed-in user.

use actix_web::web::Data;
use host::Host;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_services::transcript::fact;
use node_sockets::calls::sessions::SessionView;
use proto::model::claim::{Basis, Claim};
use proto::version::Feature;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct VisitorAddress {
    /// `None` if replies go nowhere, or to an address that the visitor must not learn.
    pub email: Option<String>,
    pub can_change: bool,
}

impl VisitorAddress {
    /// # Errors
    /// The session's shard has no leader.
    pub(super) async fn read(app: &Data<App>, view: &SessionView) -> Result<VisitorAddress, Problem> {
        // A format 6 merge can copy an address into the session of someone who only claims to be its owner.
        let is_own = view.identity.is_some() || view.merged.is_empty();
        let typed = fact(view, "email").filter(|_| is_own);
        if !app.cluster.has(Feature::Claims) {
            // Until then, every attribute takes precedence over a form's answer.
            let stored = view.attributes.visitor.get("email");
            let email = typed.filter(|typed| stored.is_none_or(|stored| stored.eq_ignore_ascii_case(typed)));
            return Ok(VisitorAddress { email: email.map(str::to_owned), can_change: stored.is_none() });
        }
        let details = NodeHost(app.clone()).session_details(view.site, view.session).await?.unwrap_or_default();
        Ok(VisitorAddress::of(&details.claims, details.is_anonymous, typed))
    }

    fn of(claims: &[Claim], is_anonymous: bool, typed: Option<&str>) -> VisitorAddress {
        let Some(claim) = chat::recipient(claims, is_anonymous, &[]) else {
            return VisitorAddress { email: None, can_change: true };
        };
        // These are the addresses that `CustomerChange::Form` replaces.
        let can_change = match claim.basis {
            Basis::Typed | Basis::Confirmed | Basis::Sender(_) => true,
            Basis::Unrecorded => is_anonymous,
            Basis::Agent | Basis::Site { .. } => false,
        };
        let is_users = !is_anonymous && matches!(claim.basis, Basis::Site { .. });
        let is_shown = is_users || typed.is_some_and(|typed| claim.is_address(typed));
        VisitorAddress { email: is_shown.then_some(claim.text), can_change }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::directory::IdentifierKind;

    const ADA: &str = "ada@example.org";

    /// Whether the visitor sees their session's address, and whether they can change it.
    fn permissions(basis: Basis, is_anonymous: bool, typed: &str) -> (bool, bool) {
        let claim = Claim { kind: IdentifierKind::Email, text: ADA.into(), basis, attribute: None, at_ms: 0 };
        let address = VisitorAddress::of(&[claim], is_anonymous, Some(typed));
        (address.email.as_deref() == Some(ADA), address.can_change)
    }

    #[test]
    fn visitor_changes_only_a_typed_or_confirmed_address() {
        assert_eq!(VisitorAddress::of(&[], false, None), VisitorAddress { email: None, can_change: true });
        assert_eq!(permissions(Basis::Typed, true, ADA), (true, true));
        assert_eq!(permissions(Basis::Confirmed, false, ADA), (true, true));
        assert_eq!(permissions(Basis::Sender(Default::default()), true, ADA), (true, true));
        assert_eq!(permissions(Basis::Agent, true, ADA), (true, false));
        assert_eq!(permissions(Basis::Site { is_verified: false }, false, "other@example.org"), (true, false));
    }

    #[test]
    fn anonymous_visitor_does_not_learn_an_address_that_others_entered() {
        for basis in [Basis::Agent, Basis::Site { is_verified: true }, Basis::Confirmed, Basis::Unrecorded] {
            assert!(!permissions(basis, true, "other@example.org").0, "{basis:?}");
        }
    }
}
