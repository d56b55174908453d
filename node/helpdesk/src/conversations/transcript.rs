//! The route that returns a session's transcript.
//! Invariant: it has only what the customer sent or received. Anything else is added on request, and marked.

use crate::tenant::AsReader;
use actix_web::web::{Data, Path, Query};
use actix_web::{HttpRequest, HttpResponse};
use chat::{Disclosure, Privacy};
use node_base::http::problem::Problem;
use node_channels::email::filtered::email_state;
use node_channels::mailer::site_email_settings;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use node_services::transcript::reader::{Locale, clock_and_names, visitor_name};
use node_services::transcript::{Earlier, Format, Transcript, answer, lines, newest_with_earlier};
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::{SessionPath, SessionView, read_site_session};
use node_sockets::compression::compressed;
use node_sockets::site::desk::ChannelName;
use proto::log::command::{AgentRole, Event, EventBody, Party};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use utoipa::IntoParams;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![
        Route::get(
            "/v1/conversations/{session}/transcript",
            read,
            "conversations transcript",
            "Get a transcript",
            transcript,
        )
        .sends(&["text/html", "application/json"]),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct TranscriptQuery {
    /// Format of the transcript: `html` (the default) or `json`.
    #[param(inline, nullable = false)]
    format: Option<Format>,
    /// Set to true to include private notes.
    #[param(nullable = false)]
    notes: Option<bool>,
    /// Set to true to include the emails that the customer was not on.
    #[param(nullable = false)]
    third_parties: Option<bool>,
    /// The language of the page, such as `de` or `zh-TW`. Default: the site's email language.
    #[param(nullable = false)]
    language: Option<String>,
    /// The time zone of the page, such as `Europe/Berlin`. Default: that of the site's business hours.
    #[param(nullable = false)]
    zone: Option<String>,
}

async fn transcript(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    query: Query<TranscriptQuery>,
    request: HttpRequest,
) -> Result<HttpResponse, Problem> {
    let site = reader.site();
    let view = read_site_session(&app, reader, &path.session).await?;
    let (mut events, cut) = newest_with_earlier(&app, &view, Earlier::All).await?;
    let notes = query.notes.unwrap_or(false);
    let third_parties = query.third_parties.unwrap_or(false);
    let (customer, former) = Box::pin(customer_addresses(&app, &view)).await?;
    let disclosure = match view.channel {
        ChannelName::Email => Disclosure::for_address(&events, &customer, &customer, &former),
        _ => Disclosure::new(true),
    };
    let authors = other_authors(&events, |address| address == customer || former.iter().any(|one| one == address));
    events.retain(|event| disclosure.privacy(event).is_none_or(|privacy| privacy.is_requested(notes, third_parties)));
    let foreign = events.iter().filter(|event| disclosure.privacy(event) == Some(Privacy::ThirdParty));
    let foreign: BTreeSet<u64> = foreign.map(|event| event.seq).collect();
    let (clock, names) = clock_and_names(&app, site, &events).await;
    let (site, rules) = site_email_settings(&app, site)?;
    let locale = Locale::new(query.language.as_deref(), query.zone.as_deref(), rules.language);
    let mut lines = read_meta(&app, |state| {
        let name = |party| match party {
            Party::Visitor => "visitor".to_owned(),
            Party::System | Party::Bot(_) => "system".to_owned(),
            Party::Agent(agent) => state.agents.get(&agent).map_or(agent.to_string(), |row| row.name.clone()),
        };
        lines(&events, notes, name)
    })?;
    names.apply(&mut lines, visitor_name(&view).unwrap_or(locale.texts.visitor));
    let name = names.site.unwrap_or_else(|| site.clone());
    for line in &mut lines {
        // The customer has never seen an agent's username. A transcript with notes is for the team.
        if !notes && matches!(line.party, Party::Agent(agent) if !names.agents.contains_key(&agent)) {
            line.name.clone_from(&name);
        }
        line.third_party = foreign.contains(&line.seq);
        if let Some(author) = authors.get(&line.seq) {
            line.name.clone_from(author);
        }
    }
    let transcript = Transcript { site, name, session: view.session, cut, lines };
    Ok(compressed(&request, answer(&app, &transcript, (&locale, &clock), query.format).await).await)
}

/// The current address of an email session's customer, and their former ones.
async fn customer_addresses(app: &Data<App>, view: &SessionView) -> Result<(String, Vec<String>), Problem> {
    let is_email = view.channel == ChannelName::Email;
    let state = if is_email { email_state(app, view.site, view.session).await? } else { None };
    Ok(match state {
        Some(state) => (state.contact, state.former_addresses),
        // An imported thread may have no mailbox.
        None => (view.visitor_value("email").unwrap_or_default().to_ascii_lowercase(), Vec::new()),
    })
}

/// The authors of the received emails that the customer did not write, by the seq of each message.
fn other_authors(events: &[Event], is_customer: impl Fn(&str) -> bool) -> BTreeMap<u64, String> {
    let mut authors = BTreeMap::new();
    for event in events {
        if let EventBody::Headers(email) = &event.body
            && email.from == Party::Visitor
            && !email.headers.author.is_empty()
            && !is_customer(&email.headers.author)
        {
            authors.extend((email.of..=email.last).map(|seq| (seq, email.headers.author.clone())));
        }
    }
    authors
}
