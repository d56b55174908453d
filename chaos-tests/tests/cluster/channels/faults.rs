//! Tests that messages are stored once and sent in order, while platforms misbehave and nodes are killed.

use super::*;
use harness::replicas::check_same_state;
use std::cell::Cell;

/// This many messages fit in one page of events, along with events of other kinds.
const MESSAGES_MAX: u32 = 150;

/// Sends each message to two nodes at once, and then an earlier one again. Returns the texts.
async fn write_until(is_done: &Cell<bool>, mock: &Mock, user: u32, nodes: &[String]) -> anyhow::Result<Vec<String>> {
    let (mut texts, mut sent) = (Vec::new(), Vec::new());
    for number in 0..MESSAGES_MAX {
        let (is_last, text, at) = (is_done.get(), format!("message {number}"), number as usize);
        let callback = mock.callback(user, number, Content::Text(&text))?;
        tokio::try_join!(callback.deliver(nodes, at), callback.deliver(nodes, at + 1))?;
        texts.push(text);
        sent.push(callback);
        sent[at / 2].deliver(nodes, at + 2).await?;
        if is_last {
            break;
        }
        wait::pause(Duration::from_millis(150)).await;
    }
    Ok(texts)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn platform_retry_stores_one_message() -> anyhow::Result<()> {
    let mut inbox = Inbox::start(3).await?;
    let (is_done, cluster) = (Cell::new(false), &mut inbox.shop.cluster);
    let users: Vec<(&Mock, u32)> = inbox.mocks.iter().flat_map(|mock| [(mock, 1), (mock, 2)]).collect();
    let writers = try_join_all(users.iter().map(|(mock, user)| write_until(&is_done, mock, *user, &inbox.nodes)));
    let kills = async {
        for number in 1..=3 {
            wait::pause(Duration::from_millis(500)).await;
            cluster.kill(number);
            wait::pause(Duration::from_secs(1)).await;
            cluster.restart(&[number]).await?;
        }
        is_done.set(true);
        anyhow::Ok(())
    };
    let (written, ()) = tokio::try_join!(writers, kills)?;
    for ((mock, user), texts) in users.into_iter().zip(written) {
        ensure!(texts.len() > 1, "{:?} wrote nothing during the faults", mock.kind);
        inbox.user(mock.kind, user).has_written(&texts).await?;
    }
    check_same_state(&inbox.shop.cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callback_returns_200_only_after_the_message_is_stored() -> anyhow::Result<()> {
    let mut inbox = Inbox::start(3).await?;
    try_join_all(inbox.users(1).map(|user| user.write(1, "before"))).await?;
    inbox.shop.cluster.kill(2);
    inbox.shop.cluster.kill(3);
    let callbacks = inbox.mocks.iter().map(|mock| mock.callback(1, 2, Content::Text("without a quorum")));
    let mut callbacks = callbacks.collect::<anyhow::Result<Vec<_>>>()?;
    // WeCom keeps its messages until the cursor moves, so the desk's next leader fetches this one without a callback.
    callbacks.remove(Kind::Wecom as usize);
    for response in try_join_all(callbacks.iter().map(|callback| callback.post(&inbox.nodes[0]))).await? {
        ensure!(response.status == 503, "{} {}", response.status, response.text());
    }
    ensure!(inbox.shop.cluster.metric(1, r#"chat_channel_callbacks_refused_total{kind="wechat"}"#).await? >= 1.0);
    inbox.shop.cluster.restart(&[2, 3]).await?;
    for kind in [Kind::Wechat, Kind::Feishu] {
        inbox.wait_for_account(kind, |account| account["refused_callbacks"]["count"].as_u64() >= Some(1)).await?;
    }
    inbox.user(Kind::Wecom, 1).has_written(&["before", "without a quorum"]).await?;
    try_join_all(callbacks.iter().map(|callback| callback.deliver(&inbox.nodes, 0))).await?;

    try_join_all(inbox.users(1).map(|user| user.write(3, "acknowledged"))).await?;
    inbox.shop.cluster.kill_all();
    inbox.shop.cluster.restart(&[1, 2, 3]).await?;
    for user in inbox.users(1) {
        user.has_written(&["before", "without a quorum", "acknowledged"]).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn outbound_order_survives_failover() -> anyhow::Result<()> {
    let mut inbox = Inbox::start(3).await?;
    // The first of these platforms has no idempotency keys, and the second has them.
    for (round, victim) in [(1, Kind::Wechat), (2, Kind::Feishu)] {
        let (texts, mut seqs) = (["first", "second", "third"], Vec::new());
        inbox.shop.cluster.wait_settled().await?;
        for user in inbox.users(1) {
            user.write(round, "hello").await?;
            user.mock.state().shown.clear();
            user.mock.state().faults = [Fault::Throttle, Fault::ExpireToken, Fault::Stall].into();
            for text in texts {
                seqs.push((user.mock.kind, user.reply(text).await?));
            }
        }
        try_join_all(inbox.mocks.iter().map(|mock| mock.wait("a stalled send", |state| state.stalled == 1))).await?;
        let leader = inbox.shop.cluster.leader_of(inbox.user(victim, 1).session()).await?;
        let repeats_before = inbox.user(victim, 1).mock.state().repeats;
        inbox.shop.cluster.kill(leader);
        inbox.mocks.iter().for_each(Mock::release);
        for (kind, seq) in seqs {
            inbox.user(kind, 1).has_states(&seq, &["sent"]).await?;
        }
        for mock in &inbox.mocks {
            let (kind, state) = (mock.kind, mock.state());
            let (mut shown, is_repeated) = (state.shown.clone(), state.repeats > repeats_before);
            ensure!(kind != victim || is_repeated || shown.len() > 3, "{kind:?}: the stalled send was not repeated");
            if !kind.has_idempotency_keys() {
                shown.dedup();
            }
            ensure!(shown == texts, "{kind:?}: {:?}", state.shown);
        }
        inbox.shop.cluster.restart(&[leader]).await?;
    }
    check_same_state(&inbox.shop.cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_file_follows_as_its_own_message_after_failover() -> anyhow::Result<()> {
    let mut inbox = Inbox::start(3).await?;
    let user = inbox.user(Kind::Wechat, 1);
    user.mock.state().stalls_downloads = true;
    let (image, started) = (user.mock.callback(1, 1, Content::Image)?, Instant::now());
    image.deliver(&inbox.nodes, 0).await?;
    ensure!(started.elapsed() < Duration::from_secs(5), "WeChat would show an error after {:?}", started.elapsed());
    user.write(2, "did you get it?").await?;
    user.mock.wait("the leader's own download", |state| state.stalled >= 2).await?;
    user.has_written(&["did you get it?"]).await?;

    let leader = inbox.shop.cluster.leader_of(user.session()).await?;
    inbox.shop.cluster.kill(leader);
    let user = inbox.user(Kind::Wechat, 1);
    user.mock.release();
    user.has_written(&["did you get it?", "image/png"]).await?;
    image.deliver(&inbox.nodes, 0).await?;
    user.has_written(&["did you get it?", "image/png"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_platform_does_not_delay_other_platforms() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let (slow, other) = (inbox.user(Kind::Telegram, 1).mock, inbox.user(Kind::Whatsapp, 1));
    // There are more users than the 16 concurrent calls that a node makes for one account.
    let users: Vec<User<'_>> = (1..=24).map(|id| inbox.user(Kind::Telegram, id)).collect();
    slow.state().faults = [Fault::Stall; 16].into();
    try_join_all(users.iter().map(|user| user.write(1, "hello"))).await?;
    try_join_all(users.iter().map(|user| user.reply("slow"))).await?;
    slow.wait("16 stalled sends", |state| state.stalled == 16).await?;
    other.send(1, Content::Image).await?;
    other.has_states(&other.reply("fast").await?, &["sent"]).await?;
    users[0].write(2, "still there?").await?;
    // No stalled call has timed out yet, or a seventeenth would have started.
    slow.shows(&["slow"; 16]).await?;
    slow.release();
    slow.shows(&["slow"; 24]).await
}
