//! Sends questions to custom bots: the site's webhooks that have subscribed to the kind `question`.
//! Invariant: a question is sent once by each leader, without the retries of other events, because it is useless after
//! its deadline.

use super::Bots;
use bots::Message;
use chat::SessionView;
use cluster::shard::now_ms;
use node_services::webhooks::sign;
use proto::ids::SessionId;
use serde_json::json;

pub const QUESTION_KIND: &str = "question";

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
        let question = json!({
            "session": session,
            "question_seq": bot.asked_seq,
            "text": text,
            "bot": { "id": bot.bot, "name": bot.name },
            "deadline": bot.due_ms,
        });
        let body = json!({
            "id": id, "type": QUESTION_KIND, "timestamp": at_ms, "site": site, "visitor": view.visitor,
            "identity": view.identity, "question": question,
        });
        let (body, site) = (body.to_string(), &site);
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
