//! Lists a customer's email addresses, each with its origin.
//! Invariant: an address is listed once, with the claim that permits the most.

use super::chats::WithChats;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::meta::unexpected;
use node_sockets::reads::known_customer::ClusterSource;
use proto::ids::{SessionId, SiteId};
use proto::model::claim::{Basis, Claim};
use proto::model::customer::{SenderAddress, SessionDetails, Trust};
use proto::model::directory::{Identifier, IdentifierKind, Tree};
use proto::model::thread::Verification;
use proto::version::Feature;
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Debug, Serialize, ToSchema)]
pub struct CustomerAddress {
    address: String,
    origin: AddressOrigin,
    /// Whether the address links sessions. Otherwise it only suggests a merge.
    links: bool,
    /// Whether the site vouches for it, or a trusted mail server has verified the newest email from it.
    verified: bool,
    /// False if the address must be confirmed first.
    receives_email: bool,
    /// Whether its owner wants no missed replies.
    unsubscribed: bool,
    /// The session that has the address.
    #[schema(value_type = String)]
    session: SessionId,
    /// The attribute that holds it, such as `email_2`. Null if it is in a form, page data, a token or a sender.
    attribute: Option<String>,
    /// When it was entered, in milliseconds since 1970. Null if that is unknown.
    at_ms: Option<u64>,
}

/// `site`: a token, an API key or an import. `sender`: an email came from it or went to it. `teammate`: an agent entered
/// it. `confirmed`: the visitor opened a confirmation link. `typed`: the visitor typed it, or their page reported it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum AddressOrigin {
    Site,
    Sender,
    Teammate,
    Confirmed,
    Typed,
}

/// `claims` are those of the customer's sessions, the root's first.
pub(super) async fn list(
    app: &App,
    site: SiteId,
    tree: &Tree,
    mut claims: Vec<(SessionId, Claim)>,
) -> Result<Vec<CustomerAddress>, Problem> {
    // A sender's emails, and so their verification, are in their threads.
    for (session, claim) in claims.iter_mut().filter(|(_, claim)| matches!(claim.basis, Basis::Sender(_))) {
        let thread = tree.members.iter().find(|member| member.session == *session).and_then(|one| one.last_thread);
        if let Some(thread) = thread
            && let Some(WithChats { own, .. }) = Box::pin(WithChats::read(app, site, thread)).await?
            && verifies(&own, claim)
        {
            claim.basis = Basis::Sender(Verification::Passed);
        }
    }
    let mut addresses = strongest(site, tree, claims);
    if addresses.is_empty() || !app.cluster.has(Feature::Outbox) {
        return Ok(addresses);
    }
    let texts: Vec<String> = addresses.iter().map(|one| one.address.clone()).collect();
    let cluster = app.cluster.clone();
    let read = app.on_cluster_runtime(async move {
        Box::pin(channels::unsubscribed(&ClusterSource(&cluster), site, &texts)).await.map_err(Problem::from)
    });
    for (address, unsubscribed) in addresses.iter_mut().zip(read.await.ok_or_else(unexpected)??) {
        address.unsubscribed = unsubscribed;
    }
    Ok(addresses)
}

fn verifies(thread: &SessionDetails, claim: &Claim) -> bool {
    thread.trust == Trust::Verified
        && matches!(&thread.address, Some(SenderAddress::Email(address)) if claim.is_address(address))
}

fn strongest(site: SiteId, tree: &Tree, claims: Vec<(SessionId, Claim)>) -> Vec<CustomerAddress> {
    let mut best: Vec<(SessionId, Claim)> = Vec::new();
    for (session, mut claim) in claims.into_iter().filter(|(_, claim)| claim.kind == IdentifierKind::Email) {
        if claim.basis == Basis::Unrecorded && is_trusted(site, tree, session, &claim) {
            claim.basis = Basis::Agent;
        }
        match best.iter().position(|(_, known)| known.is_address(&claim.text)) {
            Some(at) if best[at].1.basis.strength() < claim.basis.strength() => best[at] = (session, claim),
            Some(_) => {}
            None => best.push((session, claim)),
        }
    }
    best.into_iter().map(|(session, claim)| address_of(session, claim)).collect()
}

fn is_trusted(site: SiteId, tree: &Tree, session: SessionId, claim: &Claim) -> bool {
    let Some(hash) = chat::identifier_hash(site, claim.kind, &claim.text) else { return false };
    let trusted = Identifier { kind: claim.kind, hash, is_trusted: true };
    tree.members.iter().any(|member| member.session == session && member.identifiers.list.contains(&trusted))
}

fn address_of(session: SessionId, claim: Claim) -> CustomerAddress {
    let origin = match claim.basis {
        Basis::Site { .. } => AddressOrigin::Site,
        Basis::Sender(_) => AddressOrigin::Sender,
        Basis::Agent => AddressOrigin::Teammate,
        Basis::Confirmed | Basis::Unrecorded => AddressOrigin::Confirmed,
        Basis::Typed => AddressOrigin::Typed,
    };
    CustomerAddress {
        address: claim.text,
        origin,
        links: claim.basis.links(),
        verified: claim.basis.discloses(),
        receives_email: claim.basis.receives_email(),
        unsubscribed: false,
        session,
        attribute: claim.attribute,
        at_ms: (claim.at_ms > 0).then_some(claim.at_ms),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::directory::{Identifiers, Member};

    #[test]
    fn thread_verifies_only_the_address_that_passed() {
        let basis = Basis::Sender(Verification::Unknown);
        let claim = Claim { kind: IdentifierKind::Email, text: "a@x".into(), basis, attribute: None, at_ms: 0 };
        let thread = |trust, address: &str| SessionDetails {
            trust,
            address: Some(SenderAddress::Email(address.into())),
            ..SessionDetails::default()
        };
        assert!(verifies(&thread(Trust::Verified, "A@x"), &claim));
        assert!(!verifies(&thread(Trust::Verified, "b@x"), &claim));
        assert!(!verifies(&thread(Trust::Unverified, "a@x"), &claim));
    }

    #[test]
    fn only_a_sender_who_passed_the_check_is_verified() {
        let shown = |basis| {
            let claim = Claim { kind: IdentifierKind::Email, text: "a@x".into(), basis, attribute: None, at_ms: 0 };
            let address = address_of(SessionId(1), claim);
            (address.links, address.verified)
        };
        assert_eq!(shown(Basis::Sender(Verification::Passed)), (true, true));
        assert_eq!(shown(Basis::Sender(Verification::Unknown)), (true, false));
        assert_eq!(shown(Basis::Agent), (true, false));
    }

    #[test]
    fn address_is_listed_once_and_an_old_one_by_its_trust() {
        let kind = IdentifierKind::Email;
        let claim =
            |text: &str, basis| (SessionId(1), Claim { kind, text: text.into(), basis, attribute: None, at_ms: 0 });
        let hash = chat::identifier_hash(SiteId(1), kind, "a@x").unwrap();
        let identifiers =
            Identifiers { list: vec![Identifier { kind, hash, is_trusted: true }], ..Identifiers::default() };
        let member = Member { session: SessionId(1), parent: None, identifiers, last_thread: None, threads: 0 };
        let tree = Tree { members: vec![member], thread_of: None, blocked_until_ms: None, sealed_ms: None };
        let claims = vec![claim("A@x", Basis::Typed), claim("a@x", Basis::Unrecorded), claim("b@x", Basis::Unrecorded)];
        let origins: Vec<_> = strongest(SiteId(1), &tree, claims).iter().map(|one| one.origin).collect();
        assert_eq!(origins, [AddressOrigin::Teammate, AddressOrigin::Confirmed]);
    }
}
