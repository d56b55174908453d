//! Chooses the address to which a session's emails go.
//! Invariant: a user never uses a linked address, because it may be that of the computer's previous user.

use proto::model::claim::{Basis, Claim};
use proto::model::directory::IdentifierKind;
use proto::testing::mutants::Mutant;

/// Whether linked claims can change the recipient of a session with these claims.
pub(crate) fn may_use_linked(own: &[Claim], is_anonymous: bool) -> bool {
    let has_own = own.iter().any(|claim| is_main_address(claim) && claim.basis.receives_email());
    !has_own && (is_anonymous || Mutant::UserUsesLinkedAddress.is_on())
}

/// `own` are the session's claims, and `linked` those behind its sign-in or staff link, each with the preferred one
/// first. If the result is `Basis::Typed`, the address needs a confirmation.
pub fn recipient(own: &[Claim], is_anonymous: bool, linked: &[Claim]) -> Option<Claim> {
    let may_use_linked = may_use_linked(own, is_anonymous);
    let mut own = own.iter().filter(|claim| is_main_address(claim));
    if let Some(claim) = own.clone().find(|claim| claim.basis.receives_email()) {
        return Some(claim.clone());
    }
    let linked = linked.iter().filter(|claim| claim.kind == IdentifierKind::Email);
    let linked = linked.filter(|claim| may_use_linked && claim.basis.receives_email());
    let is_main = |claim: &&Claim| is_main_address(claim);
    let Some(typed) = own.next() else { return linked.clone().find(is_main).cloned() };
    let is_correction = |claim: &&Claim| claim.basis == Basis::Agent && claim.at_ms > typed.at_ms;
    let same = linked.clone().find(|claim| claim.is_address(&typed.text));
    Some(same.or_else(|| linked.filter(is_main).find(is_correction)).unwrap_or(typed).clone())
}

/// An attribute such as `email_2` identifies the customer, but gets no email.
fn is_main_address(claim: &Claim) -> bool {
    claim.kind == IdentifierKind::Email && claim.attribute.as_deref().is_none_or(|name| name == "email")
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIGNED: Basis = Basis::Site { is_verified: true };

    fn claim(text: &str, basis: Basis, at_ms: u64) -> Claim {
        Claim { kind: IdentifierKind::Email, text: text.into(), basis, attribute: None, at_ms }
    }

    #[test]
    fn own_address_that_receives_email_wins() {
        let own = [claim("typed@x", Basis::Typed, 1), claim("own@x", Basis::Confirmed, 2)];
        assert_eq!(recipient(&own, true, &[claim("linked@x", Basis::Agent, 3)]).as_ref(), Some(&own[1]));
    }

    #[test]
    fn typed_address_yields_only_to_its_equal_or_a_later_correction() {
        let typed = [claim("mia@x", Basis::Typed, 5)];
        let uses = |linked: Claim| recipient(&typed, true, std::slice::from_ref(&linked)) == Some(linked);
        assert!(uses(claim("Mia@x", SIGNED, 1)));
        assert!(uses(claim("other@x", Basis::Agent, 6)));
        assert!(!uses(claim("other@x", Basis::Agent, 4)));
        assert!(!uses(claim("other@x", SIGNED, 6)));
    }

    #[test]
    fn only_an_anonymous_chat_uses_a_linked_address() {
        let linked = [claim("typed@x", Basis::Typed, 1), claim("user@x", SIGNED, 1)];
        assert_eq!(recipient(&[], true, &linked).as_ref(), Some(&linked[1]));
        assert_eq!(recipient(&[], false, &linked), None);
    }
}
