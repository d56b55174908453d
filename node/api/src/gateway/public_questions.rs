//! Lists the questions that the widget suggests while a visitor types.
//! Invariant: the list has no answers, actions, names or passages. On a site with a help center, it has only articles.

use crate::{current_base, entry_usage};
use actix_web::web::{Bytes, Data};
use node_base::http::problem::Problem;
use node_bots::Bots;
use node_services::app::App;
use proto::ids::SiteId;
use serde::Serialize;
use std::cmp::Reverse;
use utoipa::ToSchema;

const ENTRIES_MAX: usize = 200;
/// Limits on the number and total size of one entry's phrasings. The rest are omitted.
const QUESTIONS_MAX: usize = 10;
const ENTRY_BYTES_MAX: usize = 1 << 10;

#[derive(Serialize, ToSchema)]
pub struct PublicQuestions {
    /// Up to 200 knowledge base entries, most used first.
    entries: Vec<PublicEntry>,
}

#[derive(Serialize, ToSchema)]
struct PublicEntry {
    questions: Vec<String>,
}

/// Returns [`PublicQuestions`] as JSON.
pub async fn load(app: &Data<App>, bots: &Data<Bots>, site: SiteId) -> Result<Bytes, Problem> {
    let (base, usage) = (current_base(app, bots, site).await?, entry_usage(app, site).await);
    let mut all: Vec<_> =
        base.entries.iter().filter(|(_, entry)| entry.is_for_bots() && !entry.questions.is_empty()).collect();
    if app.public_sites.appearance(app, site).await?.has_help_center() {
        all.retain(|(_, entry)| entry.is_article());
    }
    all.sort_by_cached_key(|(name, _)| Reverse(usage.get(&chat::label_id(name)).map(|(answers, ..)| *answers)));
    let entries = all.into_iter().take(ENTRIES_MAX).map(|(_, entry)| {
        let questions = entry.questions.iter().take(QUESTIONS_MAX).scan(ENTRY_BYTES_MAX, |room, question| {
            *room = room.checked_sub(question.len())?;
            Some(question.clone())
        });
        PublicEntry { questions: questions.collect() }
    });
    Ok(serde_json::to_vec(&PublicQuestions { entries: entries.collect() }).expect("questions are plain data").into())
}
