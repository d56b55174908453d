//! Sends a visitor's page its pending triggers, and sends a trigger's message when its conditions are met on the page.
//! Invariant: each socket has one check at a time, however often its page changes.

use super::{Page, Rule, SiteTriggers, VisitorData};
use crate::calls::ask::ask_leader;
use crate::calls::sessions::{SessionRequest, SessionState, SessionView};
use crate::connection::{Socket, VisitHistory, Who};
use crate::site::public_name::public_name;
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::shedding::{self, Work};
use proto::client::limits::TRIGGERS_WAITING_MAX;
use proto::client::{Reply, ServerFrame, TriggerWaits, Triggers};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::action::{Prompt, RepeatPolicy};
use proto::model::reader::Reader;
use proto::peer::{ShardCall, ShardReply};
use proto::variables;
use std::sync::Arc;

/// The trigger state of a socket's page.
#[derive(Default)]
pub struct PageTriggers {
    /// The number of page changes since the running check began, or 0 if no check is running.
    page_changes: u32,
    /// The last list that was sent to the page was not empty.
    has_any: bool,
}

/// The visitor of a socket, and the pages of their visit.
struct CurrentVisit {
    session: SessionId,
    site: SiteId,
    identified: bool,
    visit: Box<VisitHistory>,
}

fn current_visit(socket: &Socket) -> Option<CurrentVisit> {
    socket.with(|state| match (state.who, &state.visit) {
        (Some(Who::Visitor { session, site, is_identified, .. }), Some(visit)) => {
            Some(CurrentVisit { session, site, identified: is_identified, visit: visit.clone() })
        }
        _ => None,
    })
}

/// Sends the pending triggers after a page change. If the page changes again during the check, the check is repeated.
pub fn evaluate_triggers(socket: &Arc<Socket>) {
    let is_first = socket.with(|state| {
        state.triggers.page_changes += 1;
        state.triggers.page_changes == 1
    });
    if !is_first {
        return;
    }
    let socket = socket.clone();
    socket.hub.clone().spawn(async move {
        loop {
            let seen = socket.with(|state| state.triggers.page_changes);
            send_triggers(&socket).await;
            let is_done = socket.with(|state| {
                let is_done = state.closed || state.triggers.page_changes == seen;
                state.triggers.page_changes = if is_done { 0 } else { 1 };
                is_done
            });
            if is_done {
                return;
            }
        }
    });
}

async fn send_triggers(socket: &Arc<Socket>) {
    let (Some(current), Some(node)) = (current_visit(socket), socket.hub.node()) else { return };
    let site_triggers = socket.hub.triggers.ensure(&node, current.site).await;
    let triggers = waiting(socket, &node, &current, &site_triggers).await;
    // Do not send an empty list to a page that has no triggers.
    let had_any = socket.with(|state| std::mem::replace(&mut state.triggers.has_any, !triggers.is_empty()));
    if had_any || !triggers.is_empty() {
        let body = Reply::Triggers(Triggers { session: current.session, triggers });
        socket.write(&ServerFrame { id: None, body });
    }
}

async fn waiting(
    socket: &Socket,
    node: &Arc<ClusterNode>,
    current: &CurrentVisit,
    site_triggers: &SiteTriggers,
) -> Vec<TriggerWaits> {
    if shedding::is_shed(Work::Triggers) {
        return Vec::new();
    }
    let page = page_of(socket, current, site_triggers);
    let fitting: Vec<&(String, Rule)> = site_triggers.rules.iter().filter(|(_, rule)| rule.fits(&page, None)).collect();
    // Read the session only if a trigger could be shown.
    if fitting.is_empty() {
        return Vec::new();
    }
    let Some(view) = view_of(node, current.session).await else { return Vec::new() };
    let now_ms = now_ms();
    if !may_show_triggers(&view, now_ms) {
        return Vec::new();
    }
    let visitor = visitor_data(&view);
    let waits = fitting
        .into_iter()
        .filter(|(name, rule)| rule.fits(&page, Some(&visitor)) && !is_suppressed(rule, name, current, &view, now_ms));
    waits.map(|(name, rule)| rule.waits(name)).take(TRIGGERS_WAITING_MAX).collect()
}

fn page_of<'a>(socket: &'a Socket, current: &'a CurrentVisit, site_triggers: &'a SiteTriggers) -> Page<'a> {
    let country = socket.place.country.as_deref();
    Page { visit: &current.visit, country, identified: current.identified, staff: &site_triggers.staff }
}

fn visitor_data(view: &SessionView) -> VisitorData<'_> {
    VisitorData { channel: view.channel.channel(), facts: &view.facts, attributes: &view.attributes.visitor }
}

async fn view_of(node: &Arc<ClusterNode>, session: SessionId) -> Option<SessionView> {
    ask_leader(
        node,
        node.router.shard_of(Target::Session(session)),
        &SessionRequest::new(Reader::visitor(session), session),
    )
    .await
}

/// Whether triggers may be shown to the visitor at all.
fn may_show_triggers(view: &SessionView, now_ms: u64) -> bool {
    let is_blocked = view.blocked_until_ms.is_some_and(|until_ms| now_ms < until_ms);
    let is_invited = view.invitation.as_ref().is_some_and(|invitation| now_ms < invitation.until_ms);
    view.state == SessionState::Closed && !is_blocked && !is_invited
}

/// Whether the visitor has seen the trigger too recently to see it again.
fn is_suppressed(rule: &Rule, name: &str, current: &CurrentVisit, view: &SessionView, now_ms: u64) -> bool {
    let visit = current.visit.visits.unwrap_or(0);
    view.prompts.iter().filter(|prompt| prompt.trigger == name).any(|prompt| match rule.again() {
        RepeatPolicy::Never => true,
        RepeatPolicy::NextVisit => prompt.visit >= visit,
        RepeatPolicy::After { ms } => now_ms.saturating_sub(prompt.at_ms) < ms,
    })
}

/// Why a trigger's message was not sent.
pub enum NotFired {
    /// The page has not sent a `visit` frame on this socket yet.
    Early,
    /// No trigger with that name applies to this page and visitor.
    NoMatch,
    /// The session's leader refused it or could not be reached.
    Answered(ShardReply),
}

/// Sends the message of a trigger whose conditions are met on the page. Also succeeds if it was sent before.
/// # Errors
/// See [`NotFired`].
pub async fn speak(socket: &Arc<Socket>, name: &str) -> Result<(), NotFired> {
    // This error is not retryable, because a late greeting is not worth the load that it causes.
    shedding::admit(Work::Triggers).map_err(|_| NotFired::NoMatch)?;
    let unknown = || NotFired::Answered(ShardReply::Unknown);
    let (current, node) = (current_visit(socket).ok_or(NotFired::Early)?, socket.hub.node().ok_or_else(unknown)?);
    let site_triggers = socket.hub.triggers.ensure(&node, current.site).await;
    let found = site_triggers.rules.iter().find(|(known, _)| known == name);
    let page = page_of(socket, &current, &site_triggers);
    let (_, rule) = found.filter(|(_, rule)| rule.fits(&page, None)).ok_or(NotFired::NoMatch)?;
    let view = view_of(&node, current.session).await.ok_or_else(unknown)?;
    // The session itself checks whether the message was shown before, because two sockets may ask at the same time.
    if !rule.fits(&page, Some(&visitor_data(&view))) {
        return Err(NotFired::NoMatch);
    }
    let text = render_text(&node, current.site, rule, &view).await.ok_or_else(unknown)?;
    let prompt = Prompt {
        trigger: name.to_owned(),
        name: rule.speaks_as.clone(),
        text,
        again: rule.again(),
        visit: current.visit.visits.unwrap_or(0),
        team: rule.team,
    };
    let command = Command::Prompt { session: current.session, site: current.site, prompt: Box::new(prompt) };
    let shard = node.router.shard_of(Target::Session(current.session));
    match node.router.call(shard, ShardCall::Propose(command)).await {
        ShardReply::Done => Ok(()),
        other => Err(NotFired::Answered(other)),
    }
}

/// `None`: the site's name cannot be read now.
async fn render_text(node: &ClusterNode, site: SiteId, rule: &Rule, view: &SessionView) -> Option<String> {
    let has_site = variables::names(&rule.text).any(|name| name == "site");
    let site_name = if has_site { Some(Box::pin(public_name(node, site)).await?) } else { None };
    let value = |name: &str| match name {
        "site" => site_name.clone(),
        "agent.name" => rule.speaks_as.clone(),
        _ => view.visitor_value(name.strip_prefix("visitor.")?),
    };
    Some(variables::fill(&rule.text, value))
}
