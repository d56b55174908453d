//! Sends questions to custom bots: the site's webhooks that have subscribed to the kind `question`.
//! Invariant: a question is sent once by each leader, without the retries of other events, because it is useless after
//! its deadline.

use super::Bots;
use bots::Message;
use chat::SessionView;
use cluster::shard::now_ms;
use node_services::webhooks::sign;
use proto::ids::{BotId, SessionId, VisitorId};
use proto::model::identity::SignedIdentity;
use serde::Serialize;
use utoipa::ToSchema;

pub const QUESTION_KIND: &str = "question";

/// A visitor's question that is posted to a custom bot.
#[derive(Serialize, ToSchema)]
pub struct QuestionPayload<'a> {
    /// The same as the `webhook-id` header.
    id: &'a str,
    /// Always `question`.
    #[serde(rename = "type")]
    kind: &'a str,
    /// In milliseconds since 1970.
    timestamp: u64,
    site: &'a str,
    #[schema(value_type = String)]
    visitor: VisitorId,
    /// Null unless the visitor has signed in.
    identity: Option<&'a SignedIdentity>,
    question: WebhookQuestion<'a>,
}

#[derive(Serialize, ToSchema)]
struct WebhookQuestion<'a> {
    #[schema(value_type = String)]
    session: SessionId,
    /// The `seq` of the visitor's last message. Send it with the answer.
    question_seq: u64,
    /// The visitor's unanswered messages, one per line.
    text: String,
    bot: QuestionBot<'a>,
    /// When the conversation is handed off without an answer, in milliseconds since 1970.
    deadline: u64,
}

#[derive(Serialize, ToSchema)]
struct QuestionBot<'a> {
    #[schema(value_type = String)]
    id: BotId,
    name: &'a str,
}

impl Bots {
    /// Returns whether a webhook accepted the question.
    pub(super) async fn send_question(&self, session: SessionId, view: &SessionView, messages: &[Message]) -> bool {
        let (Some(node), Some(bot), site) = (self.node(), &view.bot, self.site_name(view.site)) else { return false };
        let receivers: Option<Vec<_>> = node.with_meta(|state| {
            let enabled = state.webhooks.iter().filter(|(_, row)| row.site == view.site && row.rules.on);
            let subscribed = enabled.filter(|(_, row)| row.rules.kinds.iter().any(|kind| kind == QUESTION_KIND));
            subscribed
                .filter_map(|(id, row)| Some((row.rules.url.clone(), state.webhook_secrets.get(id)?.clone())))
                .collect()
        });
        let (id, at_ms) = (format!("{}-question", node.outgoing_ids().question(session, bot.asked_seq)), now_ms());
        drop(node);
        let text = messages.iter().map(|message| message.text.as_str()).collect::<Vec<_>>().join("\n");
        let question = WebhookQuestion {
            session,
            question_seq: bot.asked_seq,
            text,
            bot: QuestionBot { id: bot.bot, name: &bot.name },
            deadline: bot.due_ms,
        };
        let site = site.as_str();
        let payload = QuestionPayload {
            id: &id,
            kind: QUESTION_KIND,
            timestamp: at_ms,
            site,
            visitor: view.visitor,
            identity: view.identity.as_ref(),
            question,
        };
        let body = serde_json::to_string(&payload).expect("a payload is plain data");
        let sends = receivers.into_iter().flatten().map(|(url, secrets)| {
            let request = http::Request::post(url)
                .extension(host::NoSecret)
                .header("content-type", "application/json")
                .header("webhook-id", &id)
                .header("webhook-timestamp", at_ms / 1_000)
                .header("webhook-signature", sign(&secrets, &id, at_ms, &body))
                .body(body.clone().into_bytes());
            async move { Some(self.outbound.fetch(site, request.ok()?).await.ok()?.status().is_success()) }
        });
        futures_util::future::join_all(sends).await.contains(&Some(true))
    }
}
