//! Links and unlinks sessions. A customer is a tree of linked sessions, identified by its root session.
//! Invariant: a link only ever puts one root under another, so there are no cycles. A customer's links cannot change
//! while the customer is being erased (sealed).

use super::Refusal;
use super::store::{DirectoryRow, Editor, Key, Node, Placed, Section};
use crate::earlier::identifiers::combined;
use crate::limits::{CUSTOMER_DEPTH_MAX, CUSTOMER_MEMBERS_MAX, IDENTIFIER_HOLDERS_MAX};
use crate::outcome::{ApplyError, Rejection};
use proto::ids::SessionId;
use proto::log::command::Mail;
use proto::model::claim::ClaimsReport;
use proto::model::directory::{Identifier, IdentifierKind, Identifiers, LinkKind, Source};
use proto::testing::mutants::Mutant;

impl Node {
    pub(super) fn thread_of(&self) -> Option<SessionId> {
        self.parent.filter(|(_, kind)| *kind == LinkKind::Thread).map(|(parent, _)| parent)
    }
}

fn trusted(tree: &[Placed], kind: IdentifierKind) -> Vec<u128> {
    let all = tree.iter().flat_map(|member| &member.node.identifiers.list);
    all.filter(|one| one.is_trusted && one.kind == kind).map(|one| one.hash).collect()
}

/// Whether both customers have identifiers of this kind, and share none of them.
fn differ_in(a: &[Placed], b: &[Placed], kind: IdentifierKind) -> bool {
    let (a, b) = (trusted(a, kind), trusted(b, kind));
    !a.is_empty() && !b.is_empty() && !a.iter().any(|hash| b.contains(hash))
}

/// Whether an agent has unlinked a member of one customer from a member of the other.
pub(super) fn are_apart(a: &[Placed], b: &[Placed]) -> bool {
    let avoids = |a: &[Placed], b: &[Placed]| {
        a.iter().any(|member| b.iter().any(|other| member.node.apart.contains(&other.session)))
    };
    avoids(a, b) || avoids(b, a)
}

/// Whether the session may be an added customer or an anonymous visitor. It cannot always tell how it began.
fn is_guess(identifiers: &Identifiers) -> bool {
    matches!(identifiers.source, Source::Added | Source::Anonymous) && !identifiers.list.is_empty()
}

impl Editor<'_> {
    pub(super) fn link(&mut self, session: SessionId, parent: SessionId) -> Refusal {
        let (lower, upper) = (self.read().tree(session)?, self.read().tree(parent)?);
        self.join(&lower, &upper, LinkKind::Staff)
    }

    /// Applies `DirectoryChange::Link`. The caller has chosen whose details are kept, so a known customer yields only to
    /// a user.
    pub(super) fn merge(&mut self, session: SessionId, parent: SessionId) -> Refusal {
        let lower = self.read().tree(session)?;
        let upper = self.read().tree(parent)?;
        let (is_merged, source) = self.rank(&upper);
        let is_known = source != Source::Anonymous || !trusted(&upper, IdentifierKind::Email).is_empty();
        if self.has_claims && is_known && !is_merged && self.rank(&lower).1 != Source::User {
            return self.attach(&lower, &upper, LinkKind::Staff);
        }
        self.join(&lower, &upper, LinkKind::Staff)
    }

    /// The customer with the lowest provides the root. From version 7, every member's source counts, so that a later match
    /// does not replace the root that a merge has kept.
    fn rank(&self, tree: &[Placed]) -> (bool, Source) {
        let root = &tree[0].node.identifiers;
        let members = tree.iter().map(|member| &member.node.identifiers);
        let counted = members.filter(|one| self.has_claims && one.merged_into.is_none());
        (root.merged_into.is_some(), counted.map(|one| one.source).fold(root.source, Ord::min))
    }

    /// Puts the root of `lower` under that of `upper`, or the other way around if it ranks higher.
    fn join(&mut self, lower: &[Placed], upper: &[Placed], kind: LinkKind) -> Refusal {
        let (lower, upper) = if self.rank(lower) < self.rank(upper) { (upper, lower) } else { (lower, upper) };
        self.attach(lower, upper, kind)
    }

    /// Puts the root of `lower` under that of `upper`.
    fn attach(&mut self, lower: &[Placed], upper: &[Placed], kind: LinkKind) -> Refusal {
        let (child, root) = (lower[0].session, upper[0].session);
        if child == root {
            return Ok(None);
        }
        if self.read().is_sealed(child)? || self.read().is_sealed(root)? {
            return Ok(Some(Rejection::Changed));
        }
        if differ_in(lower, upper, IdentifierKind::User) {
            return Ok(Some(Rejection::TargetInvalid));
        }
        let is_too_deep = lower.iter().any(|member| member.depth >= CUSTOMER_DEPTH_MAX);
        if is_too_deep || lower.len() + upper.len() > CUSTOMER_MEMBERS_MAX {
            return Ok(Some(Rejection::LimitReached("sessions of a customer")));
        }
        self.change_node(child, |node| (node.parent, node.blocked_ms) = (Some((root, kind)), None))?;
        if let Some(until_ms) = lower[0].node.blocked_ms.max(upper[0].node.blocked_ms).filter(|ms| *ms > self.now_ms) {
            self.block(root, Some(until_ms))?;
        }
        if self.has_claims {
            self.recheck(&self.read().subtree(root)?, None);
        }
        Ok(None)
    }

    /// Has the members choose their recipients again. Only a staff link provides an address.
    fn recheck(&mut self, tree: &[Placed], except: Option<SessionId>) {
        let has_staff_link = tree.iter().any(|member| matches!(member.node.parent, Some((_, LinkKind::Staff))));
        if self.has_claims && has_staff_link && !Mutant::RecheckLost.is_on() {
            for member in tree.iter().filter(|member| Some(member.session) != except) {
                let mail = Mail::Recheck { session: member.session };
                if !self.mails.contains(&mail) {
                    self.mails.push(mail);
                }
            }
        }
    }

    pub(super) fn unlink(&mut self, session: SessionId) -> Refusal {
        let node = self.read().node(session)?;
        if node.thread_of().is_some() || node.identifiers.merged_into.is_some() {
            return Ok(Some(Rejection::TargetInvalid));
        }
        let Some((parent, _)) = node.parent else { return Ok(None) };
        if self.read().is_sealed(self.read().root(parent)?)? {
            return Ok(Some(Rejection::Changed));
        }
        self.separate(session, parent).map(|()| None)
    }

    /// Makes the session a root, which never again matches the customer of `other`.
    fn separate(&mut self, session: SessionId, other: SessionId) -> Result<(), ApplyError> {
        self.recheck(&self.read().tree(session)?, None);
        self.detach(session)?;
        let rest = self.read().tree(other)?;
        self.change_node(session, |node| {
            node.apart.retain(|known| rest.iter().all(|member| member.session != *known));
            node.apart.extend(rest.iter().map(|member| member.session));
            node.apart.drain(..node.apart.len().saturating_sub(CUSTOMER_MEMBERS_MAX));
        })
    }

    fn detach(&mut self, session: SessionId) -> Result<(), ApplyError> {
        self.change_node(session, |node| (node.parent, node.is_counted) = (None, false))
    }

    pub(super) fn block(&mut self, session: SessionId, until_ms: Option<u64>) -> Result<(), ApplyError> {
        let tree = self.read().tree(session)?;
        self.mails.extend(tree.iter().map(|member| Mail::Block { session: member.session, until_ms }));
        self.change_node(tree[0].session, |node| node.blocked_ms = until_ms)
    }

    /// Applies a report from before version 7.
    pub(crate) fn report(&mut self, session: SessionId, new: Identifiers) -> Result<(), ApplyError> {
        let known = self.read().node(session)?;
        if known.thread_of().is_some() {
            return Ok(());
        }
        self.store(session, &known, combined(&known.identifiers, new))
    }

    pub(super) fn report_claims(&mut self, session: SessionId, report: ClaimsReport) -> Result<(), ApplyError> {
        let ClaimsReport { identifiers: mut new, unrecorded, unmerged_from } = report;
        let known = self.read().node(session)?;
        if known.thread_of().is_some() {
            return Ok(());
        }
        // A restore undoes a merge without the session's report.
        let unmerged_from = unmerged_from.or(known.identifiers.merged_into.filter(|_| new.merged_into.is_none()));
        if is_guess(&known.identifiers) && is_guess(&new) {
            new.source = known.identifiers.source;
        }
        for one in new.list.iter_mut().filter(|one| unrecorded.contains(&one.hash)) {
            one.is_trusted |= known.identifiers.list.contains(&Identifier { is_trusted: true, ..*one });
        }
        let tree = self.read().tree(session)?;
        let is_sealed = self.read().is_sealed(tree[0].session)?;
        // These are also the members who leave. `join` rechecks the customers that they enter.
        self.recheck(&tree, None);
        let new_user = new.merged_into.filter(|into| Some(*into) != known.identifiers.merged_into && !is_sealed);
        let mut is_member = true;
        if let Some(into) = new.merged_into {
            new.list.retain(|one| one.is_trusted);
            // A chat that adds nothing to its user is no member, so that repeated sign-ins leave room for others.
            let user = self.read().node(into)?.identifiers.list;
            let is_leaf = known.threads == 0 && self.read().list(Section::Child, session.0, 1)?.is_empty();
            let is_chat = new.source == Source::Anonymous || new.list.is_empty();
            is_member = !is_chat || !is_leaf || is_sealed || new.list.iter().any(|one| !user.contains(one));
        }
        if is_member {
            if let Some(target) = unmerged_from.filter(|_| !is_sealed) {
                self.separate(session, target)?;
            }
            // Format 6 also matched customers by a number that no platform had.
            let has_phone = new.list.iter().any(|one| one.is_trusted && one.kind == IdentifierKind::Phone);
            self.store(session, &self.read().node(session)?, new)?;
            if (unmerged_from.is_some() || has_phone) && tree.len() > 1 && !is_sealed {
                self.rematch(&tree)?;
            }
        } else {
            self.change_node(session, |node| *node = Node::default())?;
            self.rematch(&tree)?;
        }
        // The user takes over the chat's staff link, unless that customer has another user ID.
        if let Some(((parent, LinkKind::Staff), user)) = known.parent.zip(new_user) {
            self.pass_staff_link(parent, user)?;
        }
        Ok(())
    }

    /// Links a session to a user. Those who only match either of them stay matches, even if one of them was the root.
    /// A sign-in can arrive before the user's own report. Until then, the user has no ID here, and may be below a match.
    fn pass_staff_link(&mut self, session: SessionId, user: SessionId) -> Result<(), ApplyError> {
        let mut members = self.read().tree(session)?;
        let ids = trusted(&members, IdentifierKind::User);
        let is_same_user = self.read().node(user)?.identifiers.list.iter().any(|one| ids.contains(&one.hash));
        let root = self.read().root(user)?;
        if (!ids.is_empty() && !is_same_user) || self.read().is_sealed(root)? {
            return Ok(());
        }
        if root != user && root != members[0].session {
            members.extend(self.read().subtree(root)?);
        }
        self.unmatch(&members)?;
        self.link(session, user)?;
        self.rematch(&members)
    }

    /// Stores a session's identifiers, and adjusts its links. `known` is its node.
    fn store(&mut self, session: SessionId, known: &Node, new: Identifiers) -> Result<(), ApplyError> {
        let tree = self.read().tree(session)?;
        let merged_into = new.merged_into;
        if merged_into.is_some() && new.list.is_empty() && tree.len() == 1 {
            // Most visitors who log in leave nothing to find.
            return self.change_node(session, |node| node.identifiers = Identifiers::default());
        }
        let is_corrected = known.identifiers.list.iter().any(|one| one.is_trusted && !new.list.contains(one));
        let is_new_user = new.source == Source::User && known.identifiers.source != Source::User;
        let is_new_merge = merged_into.is_some() && merged_into != known.identifiers.merged_into;
        let is_sealed = self.read().is_sealed(tree[0].session)?;
        self.change_node(session, |node| node.identifiers = new)?;
        if is_sealed {
            return Ok(());
        }
        // The user becomes the root, and leaves a customer who has another user ID.
        let former_parent = known.parent.filter(|_| is_new_user);
        let is_detached = former_parent.is_some() || is_new_merge;
        if is_detached {
            self.detach(session)?;
        }
        let staff_link = former_parent.filter(|(_, kind)| self.has_claims && *kind == LinkKind::Staff);
        if let Some((parent, kind)) = former_parent.filter(|_| staff_link.is_none()) {
            let (lower, upper) = (self.read().tree(parent)?, self.read().tree(session)?);
            self.join(&lower, &upper, kind)?;
        }
        if let Some(into) = merged_into {
            if self.read().root(into)? == session && self.read().node(into)?.thread_of().is_none() {
                self.detach(into)?;
            }
            self.link(session, into)?;
        }
        match is_corrected || (is_detached && self.has_claims) {
            true => self.rematch(&tree)?,
            false => self.find_matches(session, &[])?,
        }
        // This follows the rematch, so that a match that has just ended does not count as another user ID.
        if let Some((parent, _)) = staff_link {
            self.pass_staff_link(parent, session)?;
        }
        self.pass_on_addresses(session)?;
        // A restore discards mail, and then has every session report again.
        let blocked_ms = self.read().node(self.read().root(session)?)?.blocked_ms;
        self.mails
            .extend(blocked_ms.filter(|ms| *ms > self.now_ms).map(|ms| Mail::Block { session, until_ms: Some(ms) }));
        Ok(())
    }

    fn unmatch(&mut self, members: &[Placed]) -> Result<(), ApplyError> {
        for member in members {
            self.change_node(member.session, |node| {
                node.parent = node.parent.filter(|link| link.1 != LinkKind::Match)
            })?;
        }
        Ok(())
    }

    /// Removes the matches of these sessions, and makes those that their identifiers still support.
    fn rematch(&mut self, members: &[Placed]) -> Result<(), ApplyError> {
        self.unmatch(members)?;
        // The root comes last, so that it stays the root among equals.
        members.iter().rev().try_for_each(|member| self.find_matches(member.session, members))
    }

    /// The sessions that a trusted identifier may link. If it has more holders than a customer can have, it is probably
    /// a placeholder, and comparing their customers is slow. It then only keeps the `former` members together.
    fn candidates(&self, one: Identifier, former: &[Placed]) -> Result<Vec<SessionId>, ApplyError> {
        let mut holders = self.read().list(Section::Trusted, one.hash, CUSTOMER_MEMBERS_MAX + 1)?;
        if holders.len() > CUSTOMER_MEMBERS_MAX {
            holders.clear();
            for member in former {
                if self.read().node(member.session)?.identifiers.list.contains(&one) {
                    holders.push(member.session);
                }
                if holders.len() == IDENTIFIER_HOLDERS_MAX {
                    break;
                }
            }
        }
        holders.truncate(IDENTIFIER_HOLDERS_MAX);
        Ok(holders)
    }

    /// Whether these sessions belong to more than one customer, not counting a platform's users. A phone number that they
    /// share may be a switchboard's, so it does not even show which of them writes from it on a messaging platform.
    fn has_several_owners(&self, session: SessionId, holders: &[SessionId]) -> Result<bool, ApplyError> {
        let mut owner = None;
        for &holder in holders.iter().chain([&session]) {
            let root = self.read().root(holder)?;
            let is_owner = self.read().node(root)?.identifiers.source <= Source::Added
                || self.read().node(holder)?.identifiers.source != Source::Channel;
            if is_owner && *owner.get_or_insert(root) != root {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The users among `holders` for whom this is a further address, if it is the main one of another user. It then
    /// links nobody to them.
    fn superseded(&self, one: Identifier, holders: &[SessionId]) -> Result<Vec<SessionId>, ApplyError> {
        let mut further = Vec::new();
        if !self.has_claims || one.kind != IdentifierKind::Email || holders.len() < 2 {
            return Ok(further);
        }
        let mut is_main = false;
        for &holder in holders {
            let identifiers = self.read().node(holder)?.identifiers;
            if identifiers.source == Source::User && identifiers.main_address() == Some(one.hash) {
                is_main = true;
            } else if identifiers.source == Source::User {
                further.push(holder);
            }
        }
        Ok(if is_main { further } else { Vec::new() })
    }

    /// After a user's report, moves those who match one of its addresses to the user whose main address it is.
    fn pass_on_addresses(&mut self, session: SessionId) -> Result<(), ApplyError> {
        let identifiers = self.read().node(session)?.identifiers;
        if !self.has_claims || identifiers.source != Source::User {
            return Ok(());
        }
        for one in identifiers.list.into_iter().filter(|one| one.is_trusted && one.kind == IdentifierKind::Email) {
            for user in self.superseded(one, &self.candidates(one, &[])?)? {
                let tree = self.read().tree(user)?;
                let has_match =
                    tree.iter().any(|member| member.session != user && member.node.identifiers.list.contains(&one));
                if has_match && !self.read().is_sealed(tree[0].session)? {
                    self.recheck(&tree, None);
                    self.rematch(&tree)?;
                }
            }
        }
        Ok(())
    }

    fn find_matches(&mut self, session: SessionId, former: &[Placed]) -> Result<(), ApplyError> {
        for one in self.read().node(session)?.identifiers.list.into_iter().filter(|one| one.is_trusted) {
            let holders = self.candidates(one, former)?;
            if self.has_claims && one.kind == IdentifierKind::Phone && self.has_several_owners(session, &holders)? {
                continue;
            }
            let superseded = self.superseded(one, &holders)?;
            if superseded.contains(&session) {
                continue;
            }
            for holder in holders.into_iter().filter(|holder| *holder != session && !superseded.contains(holder)) {
                let (own, other) = (self.read().root(session)?, self.read().root(holder)?);
                if own == other {
                    continue;
                }
                let (own, other) = (self.read().subtree(own)?, self.read().subtree(other)?);
                // A household or an office shares a phone.
                let is_shared = one.kind == IdentifierKind::Phone && differ_in(&own, &other, IdentifierKind::Email);
                // Before version 7, an anonymous root has trusted members only if they were merged into it.
                let is_anonymous = !self.has_claims
                    && [&own, &other].iter().any(|tree| tree[0].node.identifiers.source == Source::Anonymous);
                if !is_shared && !is_anonymous && !are_apart(&own, &other) {
                    // A refused match remains a suggestion.
                    self.join(&own, &other, LinkKind::Match)?;
                }
            }
        }
        Ok(())
    }

    /// Removes an erased or missing session. The sessions that an agent linked through it stay together.
    pub(crate) fn forget(&mut self, session: SessionId) -> Result<(), ApplyError> {
        // A sender's counters show when they last wrote.
        if self.read().get(Section::Usage, session.0)?.is_some() {
            self.put(Section::Usage, (0, session.0), None);
        }
        let (node, tree) = (self.read().node(session)?, self.read().tree(session)?);
        if self.read().is_sealed(tree[0].session)? {
            return self.change_node(session, |node| node.identifiers = Identifiers::default());
        }
        self.change_node(session, |node| *node = Node { threads: node.threads, ..Node::default() })?;
        if let Some(parent) = node.thread_of() {
            return self.uncount_thread(parent, session, node.is_counted);
        }
        self.recheck(&tree, Some(session));
        let mut kept = node.parent.filter(|(_, kind)| *kind == LinkKind::Staff).map(|(parent, _)| parent);
        for child in tree.iter().filter(|member| member.node.parent.is_some_and(|(parent, _)| parent == session)) {
            self.detach(child.session)?;
            if child.node.parent == Some((session, LinkKind::Staff)) {
                let parent = *kept.get_or_insert(child.session);
                self.link(child.session, parent)?;
            }
        }
        self.rematch(&tree)
    }

    pub(super) fn seal(&mut self, root: SessionId) -> Refusal {
        if self.read().node(root)?.parent.is_some() {
            return Ok(Some(Rejection::Changed));
        }
        let sealed_ms = self.now_ms.max(self.directory.last_seal(self.rows, Key::LAST_SEAL)? + 1);
        self.directory.put(Key::LAST_SEAL, Some(DirectoryRow::LastSeal(sealed_ms)));
        self.directory.put(Key::seal(root), Some(DirectoryRow::Seal(self.site, sealed_ms)));
        Ok(None)
    }

    /// Removes the links of erased sessions. Their own reports remove their identifiers, so a visitor who has already
    /// come back keeps the new ones.
    pub(super) fn erased(&mut self, root: SessionId, sealed_ms: u64, threads: &[SessionId]) -> Refusal {
        if self.read().sealed_ms(root)? != Some(sealed_ms) {
            return Ok(None);
        }
        if !threads.is_empty() {
            for &thread in threads {
                if self.read().node(thread)?.thread_of().is_some() && self.read().root(thread)? == root {
                    self.detach(thread)?;
                }
            }
            return Ok(None);
        }
        let tree = self.read().subtree(root)?;
        for member in &tree {
            if !self.read().list(Section::Thread, member.session.0, 1)?.is_empty() {
                return Ok(Some(Rejection::Changed));
            }
        }
        for member in &tree {
            let identifiers = member.node.identifiers.clone();
            self.change_node(member.session, |node| *node = Node { identifiers, ..Node::default() })?;
        }
        self.directory.put(Key::seal(root), None);
        self.rematch(&tree).map(|()| None)
    }
}
