//! The first questions of a site's recent conversations, which the admin pages replay against a bot.
//! Invariant: texts are read from their sessions for each request, so an erased or recalled question never appears.

use super::{NamePath, settings};
use crate::conversations::inbox::{ask_leaders, is_partial, merge};
use crate::tenant::AsReader;
use actix_web::web::{Data, Json, Path};
use futures_util::{StreamExt, stream};
use knowledge::detect::{self, Phrases};
use node_bots::Bots;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::transcript;
use node_sockets::calls::shards::read_events;
use node_sockets::reads::inbox::{InboxRequest, PartialInboxPage, Sort};
use proto::ids::SessionId;
use proto::log::command::{AgentRole, Event, EventBody, Party};
use proto::model::reader::Reader;
use proto::peer::Page;
use serde::Serialize;
use std::collections::HashSet;
use utoipa::ToSchema;

const QUESTIONS_MAX: usize = 50;
/// How many of the newest conversations a request reads at most, and how many it reads concurrently.
const CONVERSATIONS_MAX: usize = 200;
const READS_MAX: usize = 16;
/// A conversation with more events is skipped.
const EVENTS_MAX: u32 = 100;

pub fn routes() -> Vec<Route<Access>> {
    vec![Route::get(
        "/v1/bots/{name}/questions",
        Access::new(AgentRole::Supervisor, Scope::ReadConversations),
        "bots questions",
        "List recent first questions to test a bot with",
        list,
    )]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct FirstQuestions {
    /// Up to 50 different questions, from the most recently active conversation to the least.
    pub questions: Vec<String>,
    /// Whether some conversations could not be read.
    pub partial: bool,
}

async fn list(
    app: Data<App>,
    bots: Data<Bots>,
    AsReader(reader): AsReader,
    path: Path<NamePath>,
) -> Answer<FirstQuestions> {
    let site = reader.site();
    let bot = settings::find(&app, &bots, site, &path.name).await?;
    let request = InboxRequest::all(reader, Sort::Last, CONVERSATIONS_MAX);
    let pages: Vec<PartialInboxPage> = ask_leaders(&app, &request).await?;
    let mut partial = is_partial(&app, pages.iter().flat_map(|page| &page.shards));
    let (lines, _) = merge(pages, CONVERSATIONS_MAX);
    let mut histories = stream::iter(lines).map(|line| latest_events(&app, reader, line.session)).buffered(READS_MAX);
    let mut seen = HashSet::new();
    let mut questions = Vec::new();
    while questions.len() < QUESTIONS_MAX
        && let Some(events) = histories.next().await
    {
        partial |= events.is_none();
        let question = events.and_then(|events| first_question(&events, &bot.phrases));
        questions.extend(question.filter(|text| seen.insert(detect::words(text))));
    }
    Ok(Json(FirstQuestions { questions, partial }))
}

async fn latest_events(app: &App, reader: Reader, session: SessionId) -> Option<Vec<Event>> {
    Some(read_events(app, reader, session, Page::Latest, EVENTS_MAX).await.ok()?.0)
}

/// The visitor's first question in the last conversation, as far as a bot would read it.
fn first_question(events: &[Event], phrases: &Phrases) -> Option<String> {
    let (first_seq, _) = transcript::conversation(events, None)?;
    let (earlier, current) = events.split_at(events.partition_point(|event| event.seq < first_seq));
    let has_start = events[0].seq == 1 || earlier.iter().any(|event| matches!(event.body, EventBody::Closed { .. }));
    if !has_start || current.iter().any(|event| matches!(event.body, EventBody::Encrypted(_))) {
        return None;
    }
    let lines = transcript::lines(current, false, |_| String::new()).into_iter();
    let texts = lines.filter(|line| line.party == Party::Visitor).filter_map(|line| line.text);
    texts.map(|text| bots::Message::new(1, text.trim()).text).find(|text| is_worth_replaying(text, phrases))
}

/// Leaves out greetings, thanks, requests for a person and the numbers of choices.
fn is_worth_replaying(text: &str, phrases: &Phrases) -> bool {
    text.contains(char::is_alphabetic) && phrases.classify(text).is_none() && !detect::requests_human(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_questions_are_replayed() {
        for text in ["Hi!", "你好", "thanks", "2", "", "Talk to a person"] {
            assert!(!is_worth_replaying(text, &Phrases::default()), "{text}");
        }
        for text in ["Hi, can I return my shoes?", "My tent leaks", "可以退货吗"] {
            assert!(is_worth_replaying(text, &Phrases::default()), "{text}");
        }
    }
}
