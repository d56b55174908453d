//! The routes that list the emails that opened no conversation, and release them.

use crate::tenant::AsReader;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query};
use futures_util::future::join_all;
use node_base::http::problem::Problem;
use node_channels::email::filtered::{self, change_thread, email_state};
use node_services::app::App;
use node_services::http::extractors::Answer;
use node_sockets::calls::sessions::{SessionPath, read_site_session};
use node_sockets::reads::filtered::{FILTERED_PAGE_MAX, FilteredRequest, of_shard};
use proto::ids::SessionId;
use proto::model::thread::{FilteredLine, ThreadChange};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct FilteredQuery {
    /// The pagination cursor: the `next` value of the previous page.
    #[param(pattern = "^[0-9]{1,19}-[0-9a-f]{32}$", nullable = false)]
    after: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct FilteredEmails {
    /// Newest first.
    emails: Vec<FilteredEmailView>,
    /// Pass this as `after` to get the next page. Null on the last page.
    next: Option<String>,
    /// Whether some emails are missing because they are temporarily unavailable.
    partial: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct FilteredEmailView {
    /// The session that holds only this email, or the conversation that is marked as spam.
    #[schema(value_type = String)]
    session: SessionId,
    /// When it arrived, in milliseconds since 1970.
    at_ms: u64,
    /// The name of the channel account. Empty for spam that is not an email.
    mailbox: String,
    /// `automatic`, `blocked`, `filtered`, `filter_failed`, `own_address`, `no_sender`, `bounce`, `unreadable`,
    /// `junk`, `spam` or `other`. Later releases may add codes.
    code: String,
    /// The reason with its details, in English.
    reason: String,
    /// Empty if there is no sender to reply to.
    author: String,
    subject: String,
    /// The start of the text.
    preview: String,
    /// Whether the original is stored. Releasing needs it.
    has_original: bool,
    /// Whether the original was deleted to make room for newer ones.
    original_dropped: bool,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseEmailBody {
    /// Also let the sender's later automatic emails open conversations. Only for the code `automatic`.
    #[serde(default)]
    always_allow: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ReleasedEmail {
    /// The session that now has the email.
    #[schema(value_type = String)]
    session: SessionId,
}

pub async fn list(app: Data<App>, AsReader(reader): AsReader, query: Query<FilteredQuery>) -> Answer<FilteredEmails> {
    let invalid = || Problem::bad_request("after: must be the `next` value of a page");
    let after = query.after.as_deref().map(|text| parse_cursor(text).ok_or_else(invalid)).transpose()?;
    let shards = app.cluster.router.shards();
    let pages = join_all(
        shards.into_iter().map(|shard| of_shard(&app, FilteredRequest { shard, reader, after, has_spam: true })),
    )
    .await;
    let partial = pages.iter().any(Result::is_err);
    let mut lines: Vec<FilteredLine> = pages.into_iter().flatten().flatten().collect();
    lines.sort_by_key(|line| (Reverse(line.filtered.at_ms), line.session));
    lines.truncate(FILTERED_PAGE_MAX);
    let next = lines.get(FILTERED_PAGE_MAX - 1).map(|last| format!("{}-{}", last.filtered.at_ms, last.session));
    let view = |FilteredLine { session, email, filtered, preview }: FilteredLine| FilteredEmailView {
        session,
        at_ms: filtered.at_ms,
        mailbox: email.account,
        code: filtered.code,
        reason: filtered.reason,
        author: email.contact,
        subject: email.subject,
        preview,
        has_original: !filtered.original.is_empty(),
        original_dropped: filtered.was_dropped,
    };
    Ok(Json(FilteredEmails { emails: lines.into_iter().map(view).collect(), next, partial }))
}

pub async fn release(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    body: Json<ReleaseEmailBody>,
) -> Answer<ReleasedEmail> {
    let site = reader.site();
    let listed = read_site_session(&app, reader, &path.session).await?.session;
    let session = Box::pin(filtered::release(&app, site, listed, body.always_allow)).await?;
    Ok(Json(ReleasedEmail { session }))
}

/// Succeeds even if the sender was not allowed.
pub async fn disallow(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
) -> Result<HttpResponse, Problem> {
    let site = reader.site();
    let session = read_site_session(&app, reader, &path.session).await?.session;
    let thread = email_state(&app, site, session).await?.and_then(|state| state.thread);
    let sender = thread.and_then(|thread| thread.parent).unwrap_or(session);
    if email_state(&app, site, sender).await?.is_some_and(|state| state.is_always_allowed) {
        change_thread(&app, site, sender, ThreadChange::AlwaysAllow { on: false }).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

fn parse_cursor(text: &str) -> Option<(u64, SessionId)> {
    let (at_ms, session) = text.split_once('-')?;
    Some((at_ms.parse().ok()?, session.parse().ok()?))
}
