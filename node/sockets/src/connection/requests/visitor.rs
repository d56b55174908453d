//! Handles requests from a visitor's page: its data, form answers, page views and fired triggers.
//! Invariant: a visitor's request concerns only their own session.

use super::{admit, answer_admitted, ask, forbidden, may_access};
use crate::connection::WayIn;
use crate::connection::page_url::without_secrets;
use crate::connection::page_visit::VisitHistory;
use crate::connection::socket::{Socket, Who, error_of};
use crate::triggers::{self, NotFired};
use futures_util::future::join_all;
use proto::client::limits::FACTS_MAX;
use proto::client::{About, ErrorCode, ErrorInfo, Reply, ServerFrame, Trigger, Visit};
use proto::ids::SiteId;
use proto::log::command::Command;
use proto::model::customer::CustomerChange;
use proto::peer::{ShardCall, ShardReply};
use proto::version::Feature;
use std::sync::Arc;
use std::time::Duration;

/// Stores the data that a page reports about its visitor, or the visitor's form answers.
pub fn about(socket: &Arc<Socket>, who: Who, id: u64, mut request: About<'_>) {
    let Who::Visitor { site, .. } = who else { return socket.error(Some(id), forbidden()) };
    // Until the upgrade is finalized, answers are stored as page data.
    request.form = request.form && socket.hub.node().is_some_and(|node| node.has(Feature::Claims));
    let session = request.session;
    let commands = about_commands(request, site, socket.place.country.as_deref());
    ask(socket, who, id, session, |router, shard| {
        let replies = join_all(commands.into_iter().map(|command| router.call(shard, ShardCall::Propose(command))));
        async move { replies.await.into_iter().find(|reply| *reply != ShardReply::Done).map_or(Ok(Reply::Ok), Err) }
    });
}

/// A form's request also sets the team and the channel, like every `about`.
fn about_commands(request: About<'_>, site: SiteId, country: Option<&str>) -> Vec<Command> {
    let About { session, team, mut facts, channel, form } = request;
    if let Some(page) = facts.get_mut("page") {
        *page = without_secrets(page).into();
    }
    // The country from the IP address overrides the one that the page or the visitor reports.
    if let Some(country) = country.filter(|_| facts.len() < FACTS_MAX) {
        facts.insert("country".into(), country.to_owned().into());
    }
    let facts = facts.into_iter().map(|(name, value)| (name.into_owned(), value.into_owned()));
    let is_answer = |(name, _): &(String, String)| form && (country.is_none() || name != "country");
    let (answers, facts): (Vec<_>, Vec<_>) = facts.partition(is_answer);
    let about = proto::model::desk::About { team, facts, channel };
    let mut commands = vec![Command::SetVisitorInfo { session, about }];
    if !answers.is_empty() {
        commands.push(Command::Customer { session, site, change: Box::new(CustomerChange::Form(answers)) });
    }
    commands
}

/// Remembers which page the visitor is on, for as long as the socket is open.
pub fn visit(socket: &Arc<Socket>, who: Who, id: u64, request: Visit<'_>) {
    if !matches!(who, Who::Visitor { .. }) || !may_access(who, request.session) {
        return socket.error(Some(id), forbidden());
    }
    // Agents see page titles and URLs, so a visitor must not be able to send blocked words in them.
    let is_blocked = |text: &str| !WayIn::of_socket(socket, who).passes_moderation(&socket.hub, text);
    let is_shown = !request.trail.iter().any(|page| is_blocked(&page.title) || is_blocked(&page.url));
    if is_shown {
        let visit = Box::new(VisitHistory::of(request));
        socket.with(|state| state.visit = Some(visit));
    }
    socket.write(&ServerFrame { id: Some(id), body: Reply::Ok });
    if is_shown {
        triggers::evaluate_triggers(socket);
    }
}

pub fn trigger(socket: &Arc<Socket>, who: Who, id: u64, request: Trigger<'_>) {
    if !matches!(who, Who::Visitor { .. }) || !may_access(who, request.session) {
        return socket.error(Some(id), forbidden());
    }
    if !admit(socket, id) {
        return;
    }
    let (name, task_socket) = (request.trigger.into_owned(), socket.clone());
    answer_admitted(socket, id, async move {
        match triggers::speak(&task_socket, &name).await {
            Ok(()) => Ok(Reply::Ok),
            Err(NotFired::Early) => {
                let wait = Duration::from_millis(100);
                Err(ErrorInfo::retry(
                    ErrorCode::Unavailable,
                    "the visitor's current page is not known yet: send a visit frame first",
                    wait,
                ))
            }
            Err(NotFired::NoMatch) => {
                Err(ErrorInfo::new(ErrorCode::NotFound, "no such trigger for this page and visitor"))
            }
            Err(NotFired::Answered(reply)) => Err(error_of(&reply)),
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::{SessionId, TeamId};
    use proto::model::desk::{self, Channel};

    const SESSION: SessionId = SessionId(7);
    const SITE: SiteId = SiteId(1);

    fn commands(form: bool) -> Vec<Command> {
        let facts = [("country".into(), "FR".into()), ("email".into(), "ada@example.org".into())].into();
        let request = About { session: SESSION, team: Some(TeamId(2)), facts, channel: Channel::APP, form };
        about_commands(request, SITE, Some("DE"))
    }

    fn page_data(facts: Vec<(String, String)>) -> Command {
        let about = desk::About { team: Some(TeamId(2)), facts, channel: Channel::APP };
        Command::SetVisitorInfo { session: SESSION, about }
    }

    #[test]
    fn form_answers_are_proposed_apart_from_page_data() {
        let country = ("country".to_owned(), "DE".to_owned());
        let email = ("email".to_owned(), "ada@example.org".to_owned());
        assert_eq!(commands(false), [page_data(vec![country.clone(), email.clone()])]);
        let change = Box::new(CustomerChange::Form(vec![email]));
        assert_eq!(
            commands(true),
            [page_data(vec![country]), Command::Customer { session: SESSION, site: SITE, change }]
        );
    }
}
