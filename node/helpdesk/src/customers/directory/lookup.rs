//! Finds customers by an exact user ID, email address or phone number, or by the label of a nameless visitor.
//! Invariant: an import never updates a customer because of an address that a visitor typed, or because someone with
//! another name has the same phone number.

use super::chats::WithChats;
use super::view::{self, listed, read_all, read_unmerged};
use super::{if_exists, sessions, tree, trees};
use crate::conversations::inbox::ask_leaders;
use crate::customers::details::{Detail, comparable_name, derive_visitor_id, value_of};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::reads::customers::{Customer, SessionPrefixRequest};
use proto::ids::{SessionId, SiteId};
use proto::model::directory::IdentifierKind::{self, Email, Phone};
use proto::model::directory::{DirectoryQuery, Identifier, Source, Tree};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a write waits for the directory to receive its identifiers, and the first pause between checks.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const REPORT_CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// How the label of a nameless visitor starts in the console's languages, in lower case.
const LABEL_WORDS: [&str; 2] = ["visitor", "访客"];

fn hash_of(site: SiteId, values: &[Detail], kind: IdentifierKind) -> Option<u128> {
    let name = if kind == Email { "email" } else { "phone" };
    chat::identifier_hash(site, kind, value_of(values, name)?)
}

/// The customer who has this user ID.
pub async fn by_user(app: &App, site: SiteId, user: &str) -> Result<Option<Customer>, Problem> {
    let session = chat::session_of(site, derive_visitor_id(site, "user", user));
    // An erased customer leaves a session without details.
    Ok(if_exists(view::customer(app, site, session).await)?.filter(|found| found.user.is_some() || found.identified))
}

/// The address at which the user of this session gets email. One that they have only typed does not count.
pub async fn user_recipient(app: &App, site: SiteId, session: SessionId) -> Result<Option<String>, Problem> {
    // An imported user has a second session.
    let members = tree(app, site, session).await?.members;
    let users = members.iter().filter(|member| member.identifiers.source == Source::User && member.session != session);
    let users: Vec<SessionId> = users.map(|member| member.session).collect();
    for user in [session].into_iter().chain(users) {
        let claims = WithChats::read(app, site, user).await?.map(|found| found.own.claims).unwrap_or_default();
        if let Some(claim) = chat::recipient(&claims, false, &[]).filter(|claim| claim.basis.receives_email()) {
            return Ok(Some(claim.text));
        }
    }
    Ok(None)
}

/// Whether a request with this identifier updates the customer. Otherwise it adds a session that becomes their root,
/// which must not give them another main address.
fn is_updated(tree: &Tree, email: Option<u128>) -> bool {
    let main = tree.members.first().and_then(|root| root.identifiers.main_address());
    let is_further = email.zip(main).is_some_and(|(email, main)| email != main);
    is_further || tree.members.iter().any(|member| member.identifiers.source <= Source::Added)
}

/// The customers whose address, number or label is the search text.
pub async fn exact(app: &App, site: SiteId, text: &str) -> Result<Vec<Customer>, Problem> {
    if let Some(prefix) = label_prefix(text) {
        let mut sessions = ask_leaders(app, &SessionPrefixRequest { site, prefix }).await?.concat();
        sessions.sort_unstable();
        sessions.dedup();
        let mut found = listed(app, site, &read_unmerged(app, site, sessions).await?, None).await?;
        found.retain(|one| one.name.is_none() && one.email.is_none());
        return Ok(found);
    }
    let is_number = text.chars().all(|one| one.is_ascii_digit() || "+-() ".contains(one));
    let kind = if is_number { Phone } else { Email };
    let Some(hash) = chat::identifier_hash(site, kind, text) else { return Ok(Vec::new()) };
    let holders = sessions(app, site, DirectoryQuery::Holders { hashes: vec![hash], is_trusted_only: false }).await?;
    // The directory learns of corrections and erasures a moment later.
    let is_current = |one: &Customer| {
        let value = if is_number { &one.phone } else { &one.email };
        let further = one.attributes.iter().filter(|(name, _)| chat::further_identifier(name) == Some(kind));
        let mut values = value.iter().chain(further.map(|(_, value)| value));
        values.any(|value| chat::identifier_hash(site, kind, value) == Some(hash))
    };
    let found = read_all(app, site, holders).await?.into_iter().map(|(customer, _)| customer);
    listed(app, site, &found.filter(is_current).collect::<Vec<_>>(), None).await
}

/// The console labels a nameless visitor with the start of their session ID, such as `Visitor A435`. Without the word,
/// only a mix of letters and digits is taken for a label.
fn label_prefix(text: &str) -> Option<u16> {
    let text = text.trim().to_lowercase();
    let labeled = LABEL_WORDS.iter().find_map(|word| text.strip_prefix(word)).map(str::trim_start);
    let id = labeled.unwrap_or(&text);
    let digits = id.bytes().filter(u8::is_ascii_digit).count();
    let is_id = id.len() == 4 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    u16::from_str_radix(id, 16).ok().filter(|_| is_id && (labeled.is_some() || (1..4).contains(&digits)))
}

/// The one customer to update who has the address or number among these details, and the name of that detail.
/// `is_phone_shared`: the request gives the number to several people, so a customer without a name may be any of them.
pub async fn find_by_contact_details(
    app: &App,
    site: SiteId,
    values: &[Detail],
    is_phone_shared: bool,
) -> Result<Option<(SessionId, &'static str)>, Problem> {
    let email = hash_of(site, values, Email);
    for (name, hash) in [("email", email), ("phone", hash_of(site, values, Phone))] {
        let Some(hash) = hash else { continue };
        let holders =
            sessions(app, site, DirectoryQuery::Holders { hashes: vec![hash], is_trusted_only: true }).await?;
        let mut found = trees(app, site, &holders).await?;
        if found.is_empty() {
            continue;
        }
        let owners: BTreeSet<SessionId> = found.iter().map(Tree::root).collect();
        if name == "phone" && email.is_some() {
            // People share phones, so the number alone must not replace an address or give one to a user.
            found.retain(|tree| {
                let mut all = tree.members.iter().flat_map(|member| &member.identifiers.list);
                all.all(|one| one.kind == Phone)
            });
        }
        found.retain(|tree| is_updated(tree, email.filter(|_| name == "email")));
        if let Some(own) = value_of(values, "name").filter(|_| name == "phone").map(comparable_name) {
            let mut roots = read_all(app, site, found.iter().map(Tree::root).collect()).await?;
            let is_only_owner = !is_phone_shared && owners.len() == 1;
            roots.retain(|(root, _)| root.name.as_deref().map_or(is_only_owner, |name| comparable_name(name) == own));
            found.retain(|tree| roots.iter().any(|(root, _)| root.session == tree.root()));
        }
        let root = found.first().map(|tree| tree.root()).filter(|root| found.iter().all(|tree| tree.root() == *root));
        return Ok(root.map(|root| (root, name)));
    }
    Ok(None)
}

/// The hash under which the directory knows the phone number among these details.
pub fn phone_hash(site: SiteId, values: &[Detail]) -> Option<u128> {
    hash_of(site, values, Phone)
}

/// Those of these phone numbers that several customers have. Pass at most `DIRECTORY_PAGE_MAX`.
pub async fn shared_phones(app: &App, site: SiteId, hashes: BTreeSet<u128>) -> Result<BTreeSet<u128>, Problem> {
    if hashes.is_empty() {
        return Ok(hashes);
    }
    let query = DirectoryQuery::Holders { hashes: hashes.iter().copied().collect(), is_trusted_only: true };
    let mut roots: BTreeMap<u128, BTreeSet<SessionId>> = BTreeMap::new();
    for tree in trees(app, site, &sessions(app, site, query).await?).await? {
        for one in tree.members.iter().flat_map(|member| &member.identifiers.list).filter(|one| one.is_trusted) {
            roots.entry(one.hash).or_default().insert(tree.root());
        }
    }
    Ok(hashes.into_iter().filter(|hash| roots.get(hash).is_some_and(|roots| roots.len() > 1)).collect())
}

/// Gives the directory time to receive the addresses and numbers that these sessions have just stored, so that the next
/// request finds them. They arrive in any case.
pub async fn wait_for_reports(app: &App, site: SiteId, stored: Vec<(SessionId, Vec<Detail>)>) {
    let hashes_of = |values: &[Detail]| -> Vec<u128> {
        [Email, Phone].into_iter().filter_map(|kind| hash_of(site, values, kind)).collect()
    };
    let mut pending: Vec<(SessionId, Vec<u128>)> =
        stored.into_iter().map(|(session, values)| (session, hashes_of(&values))).collect();
    pending.retain(|(_, hashes)| !hashes.is_empty());
    if pending.is_empty() {
        return;
    }
    let wait = async {
        let mut pause = REPORT_CHECK_INTERVAL;
        loop {
            let asked: Vec<SessionId> = pending.iter().map(|(session, _)| *session).collect();
            let mut found = trees(app, site, &asked).await.unwrap_or_default().into_iter();
            pending.retain(|(session, hashes)| found.next().is_some_and(|tree| lacks_any(&tree, *session, hashes)));
            if pending.is_empty() {
                break;
            }
            tokio::time::sleep(pause).await;
            // The checks of a large import would otherwise slow down the shard that they wait for.
            pause += pause / 2;
        }
    };
    let _ = tokio::time::timeout(REPORT_TIMEOUT, wait).await;
}

fn lacks_any(tree: &Tree, session: SessionId, hashes: &[u128]) -> bool {
    let is_complete = |list: &[Identifier]| hashes.iter().all(|hash| list.iter().any(|one| one.hash == *hash));
    tree.members.iter().any(|member| member.session == session && !is_complete(&member.identifiers.list))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::directory::{Identifiers, Member};

    #[test]
    fn further_address_of_a_sender_adds_no_new_root() {
        let list = [1, 2].map(|hash| Identifier { kind: Email, hash, is_trusted: true }).to_vec();
        let identifiers = Identifiers { source: Source::Channel, list, merged_into: None };
        let member = Member { session: SessionId(1), parent: None, identifiers, last_thread: None, threads: 0 };
        let tree = Tree { members: vec![member], thread_of: None, blocked_until_ms: None, sealed_ms: None };
        assert_eq!([None, Some(1), Some(2)].map(|email| is_updated(&tree, email)), [false, false, true]);
    }

    #[test]
    fn words_and_numbers_are_not_visitor_labels() {
        for (text, prefix) in
            [("Visitor A435", 0xa435), (" a435 ", 0xa435), ("访客0229", 0x229), ("visitor cafe", 0xcafe)]
        {
            assert_eq!(label_prefix(text), Some(prefix), "{text}");
        }
        for text in ["", "cafe", "2024", "+a43", "Visitor", "Visitor A4355", "Mia A435"] {
            assert_eq!(label_prefix(text), None, "{text}");
        }
    }
}
