//! Joins two IDs of a WhatsApp user into one customer: a phone number that an agent wrote to and the user's ID, or the
//! IDs before and after a change of number.
//! Invariant: only an existing customer gets a second session, so a late callback cannot undo an erasure.

use crate::admission::visitor_of;
use crate::inbound::{change, derive_cid, open, propose};
use crate::{Account, Sender, templates};
use host::{Error, Host};
use proto::ids::SessionId;
use proto::log::command::{Command, Party, Target};
use proto::model::channel::{ChannelChange, DEVICE};
use proto::model::directory::DirectoryChange;
use proto::peer::{Page, ShardCall, ShardReply};

/// Adds the session of `user` to the customer of `parent`. With `only_if_new`, an existing session is left alone, so
/// that receipts do not undo a supervisor's separation.
pub(crate) async fn join(
    host: &impl Host,
    (account, user): (&Account, &Sender),
    parent: SessionId,
    only_if_new: bool,
) -> Result<(), Error> {
    let (site, session) = (account.site, visitor_of(account, &user.user).session);
    let applies = account.platform.spec().name == "whatsapp";
    if !applies || session == parent || user.user.is_empty() {
        return Ok(());
    }
    let is_known = only_if_new && host.find_message(session, "-").await?.is_linked;
    if is_known || !host.find_message(parent, "-").await?.is_linked {
        return Ok(());
    }
    open(host, account, user).await?;
    let link = Command::Directory { site, change: Box::new(DirectoryChange::Link { session, parent }) };
    host.call(Target::Desk(site), ShardCall::Propose(link)).await.map(drop)
}

/// A message that WhatsApp has delivered.
pub(crate) struct Delivered<'a> {
    pub session: SessionId,
    pub seq: u64,
    /// WhatsApp's ID of it.
    pub id: &'a str,
}

/// Repeats a template in the session in which its answer will arrive, and gives that answer to the template's agent.
pub(crate) async fn copy_template(
    host: &impl Host,
    account: &Account,
    user: &Sender,
    Delivered { session: original, seq, id }: Delivered<'_>,
) -> Result<(), Error> {
    let session = visitor_of(account, &user.user).session;
    let applies = account.platform.spec().name == "whatsapp";
    if !applies || session == original || !host.find_message(session, "-").await?.is_linked {
        return Ok(());
    }
    let state = host.find_message(original, "-").await?;
    // A callback does not wait for the archive.
    if seq <= state.head.saturating_sub(state.unarchived) {
        return Ok(());
    }
    let call = ShardCall::History { session: original, page: Page::After(seq - 1), limit: 1, site: Some(account.site) };
    let ShardReply::History { events, .. } = host.call(Target::Session(original), call).await? else { return Ok(()) };
    let Some(text) = events.first().filter(|event| event.seq == seq).and_then(templates::text_of) else {
        return Ok(());
    };
    // Like an echo, it is not sent again, and a quote finds it by its cid.
    let copy = Command::Send {
        session,
        from: Party::System,
        device: DEVICE.into(),
        n: 0,
        cid: derive_cid(id).into(),
        text: text.to_owned().into(),
        reply_to: None,
        attachments: Vec::new(),
    };
    if let ShardReply::Sent { seq: copied, .. } | ShardReply::Rewritten { seq: copied, .. } =
        propose(host, session, copy).await?
        && let Some((_, agent)) = state.template.filter(|(last, _)| *last == seq)
    {
        change(host, account, session, ChannelChange::TemplateCopied { seq: copied, agent }).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::email::shard_host::ShardHost;
    use crate::testing::{Fixture, ready};
    use crate::{Content, Context, InboundEvent, inbound, outbound};
    use proto::ids::AgentId;
    use proto::log::command::EventBody;

    #[test]
    fn answer_under_a_user_id_quotes_its_template_and_is_its_agents() {
        let fixture = Fixture::new("whatsapp", &[("template_name", "blue_coat")]);
        let account = &fixture.account;
        let host = ShardHost::new();
        let user = Sender::new("BR.1");
        let phone = ready(open(&host, account, &Sender::new("15550100199"))).unwrap();
        let session = ready(open(&host, account, &user)).unwrap();
        host.apply(outbound::template_message(account, phone, 0).unwrap()).unwrap();
        ready(change(&host, account, phone, ChannelChange::SentByAgent { seq: 1, agent: AgentId(4) })).unwrap();
        let store = |id: &str, content, context| {
            let event = InboundEvent { id: id.into(), from: user.clone(), at_ms: 0, content, context };
            ready(inbound::store(&host, &fixture.client(), event)).unwrap()
        };
        for is_read in [false, true] {
            let target = crate::Reference { session: Some(phone), seq: 1, attempt: 0 };
            store("wamid.1", Content::Receipt { target, is_read }, Context::default());
        }
        assert_eq!(ready(host.find_message(session, "-")).unwrap().template, Some((1, AgentId(4))));
        store("wamid.2", Content::text("Yes please"), Context { quoted: "wamid.1".into(), ..Context::default() });
        let messages = host.events(session).into_iter().filter_map(|event| match event.body {
            EventBody::Message { text, reply_to, .. } => Some((text.to_string(), reply_to)),
            _ => None,
        });
        let expected = [("[Template: blue_coat]".to_owned(), None), ("Yes please".to_owned(), Some(1))];
        assert_eq!(Vec::from_iter(messages), expected);
        assert!(host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap().messages.is_empty());
    }
}
