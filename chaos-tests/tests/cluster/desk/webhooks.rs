//! Tests of webhooks on real nodes, with a receiver that fails, stalls, resets connections and redirects to internal
//! addresses.

use super::*;
use base64ct::{Base64, Encoding};
use harness::receiver::{Answer, Delivery, Receiver};
use ring::hmac;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Allows the nodes to call receivers on this machine.
const ALLOW: [&str; 2] = ["--webhook-allow", "127.0.0.0/8"];

async fn set(cluster: &Cluster, name: &str, url: &str, args: &[&str]) -> anyhow::Result<Value> {
    admin(cluster, &[&["webhooks", "set", SITE, name, "--url", url], args].concat()).await
}

async fn show(cluster: &Cluster, name: &str) -> anyhow::Result<Value> {
    admin(cluster, &["webhooks", "show", SITE, name]).await
}

/// Returns the session and seq of a delivery.
fn session_and_seq(delivery: &Delivery) -> anyhow::Result<(String, u64)> {
    let event = &delivery.body["event"];
    let (session, seq) = (event["session"].as_str().context("no session")?, event["seq"].as_u64().context("no seq")?);
    ensure!(delivery.id == format!("{session}-{seq}") && delivery.body["id"] == delivery.id.as_str(), "{delivery:?}");
    Ok((session.to_owned(), seq))
}

/// Returns the last accepted seq of each session. Fails if an event arrived before its predecessor was accepted.
fn accepted_seqs(receiver: &Receiver) -> anyhow::Result<BTreeMap<String, u64>> {
    let mut last = BTreeMap::new();
    for delivery in receiver.deliveries() {
        let (session, seq) = session_and_seq(&delivery)?;
        let known = last.entry(session).or_insert(0);
        ensure!(seq <= *known + 1, "{} arrived before {}", delivery.id, *known + 1);
        if delivery.accepted {
            *known = seq.max(*known);
        }
    }
    Ok(last)
}

/// Returns whether one of the signatures is valid.
pub(super) fn is_signed(delivery: &Delivery, secret: &str) -> anyhow::Result<bool> {
    let secret = secret.strip_prefix("whsec_").context("not a secret")?;
    let key = hmac::Key::new(
        hmac::HMAC_SHA256,
        &Base64::decode_vec(secret).map_err(|error| anyhow::anyhow!(error.to_string()))?,
    );
    let signed = format!("{}.{}.{}", delivery.id, delivery.timestamp, delivery.text);
    let expected = format!("v1,{}", Base64::encode_string(hmac::sign(&key, signed.as_bytes()).as_ref()));
    Ok(delivery.signature.split(' ').any(|signature| signature == expected))
}

async fn heads(visitors: &[(proto::client::http::VisitorCreated, Person)]) -> anyhow::Result<BTreeMap<String, u64>> {
    let mut heads = BTreeMap::new();
    for (new, visitor) in visitors {
        let page = visitor.client.history(new.session, proto::client::HistoryFrom::Latest, Some(1)).await?;
        heads.insert(new.session.to_string(), page.head);
    }
    Ok(heads)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flaky_receiver_gets_every_event_in_order_across_failovers() -> anyhow::Result<()> {
    let mut cluster = Cluster::start_with(3, &ALLOW).await?;
    let agents = connect_agents(&cluster, ["ann"]).await?;
    let mut visitors = Vec::new();
    for at in 0..4 {
        visitors.push(Person::visitor(&cluster, at).await?);
    }
    let receiver = Receiver::start("127.0.0.1").await?;
    let created = set(&cluster, "crm", &receiver.url(), &[]).await?;
    let secret = created["secret"].as_str().context("no secret")?.to_owned();
    ensure!(created["begun"] == true, "{created}");
    for round in 0..3 {
        // About one delivery in three fails, in different ways. A stall is longer than the node's timeout.
        receiver.answer(|_, at| match (at * 7 + at / 5) % 16 {
            0..=2 => Answer::Status(500, String::new()),
            3 => Answer::Status(429, "retry-after: 1\r\n".into()),
            4 => Answer::Reset,
            5 if at % 3 == 0 => Answer::Stall(Duration::from_secs(60)),
            _ => Answer::Accept,
        });
        for n in 0..10 {
            for (new, visitor) in &visitors {
                visitor.client.send(new.session, format!("{round}: {n}")).await?;
            }
        }
        let before = receiver.deliveries().len();
        let delivered = wait::until("some events are delivered", wait_timeout(), async || {
            (receiver.deliveries().len() > before + 5).then_some(())
        });
        delivered.await?;
        let victim = leader(&cluster, Target::Session(visitors[round].0.session)).await?;
        cluster.kill(victim);
        for (new, visitor) in &visitors {
            visitor.client.send(new.session, "still here").await?;
        }
        cluster.restart(&[victim]).await?;
    }
    receiver.answer(|_, _| Answer::Accept);
    for (new, visitor) in &visitors {
        visitor.client.close(new.session).await?;
    }
    wait_until_idle(&cluster).await?;
    let heads = heads(&visitors).await?;
    let all = wait::until("all events are delivered", wait_timeout() * 6, async || {
        accepted_seqs(&receiver).is_ok_and(|seqs| seqs == heads).then_some(())
    });
    all.await.with_context(|| format!("{heads:?}: {:?}", accepted_seqs(&receiver)))?;
    for delivery in receiver.deliveries() {
        ensure!(is_signed(&delivery, &secret)?, "{delivery:?}");
        ensure!(
            delivery.body["site"] == SITE && delivery.body["type"] == delivery.body["event"]["kind"],
            "{delivery:?}"
        );
    }
    let done = wait::until("no events are pending", wait_timeout(), async || {
        let view = show(&cluster, "crm").await.ok()?;
        (view["behind"] == 0 && view["lags_total"] == 0 && view["dead"] == 0 && view["missed"] == 0).then_some(())
    });
    done.await?;
    agents[0].1.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_letter_is_listed_and_replayed_and_secrets_rotate() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &ALLOW).await?;
    let agents = connect_agents(&cluster, ["ann"]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let receiver = Receiver::start("127.0.0.1").await?;
    receiver.answer(|delivery, _| match delivery.body["event"]["text"] == "poison" {
        true => Answer::Status(422, String::new()),
        false => Answer::Accept,
    });
    let first = set(&cluster, "crm", &receiver.url(), &["--kinds", "message", "--give-up-s", "2"]).await?;
    visitor.client.send(new.session, "one").await?;
    visitor.client.send(new.session, "poison").await?;
    visitor.client.send(new.session, "three").await?;
    let dead = wait::until("the event becomes a dead letter", wait_timeout(), async || {
        let letters = admin(&cluster, &["webhooks", "dead", SITE, "crm"]).await.ok()?["letters"].take();
        (letters.as_array()?.len() == 1).then_some(letters)
    });
    let letter = dead.await?[0].take();
    ensure!(letter["why"] == "status 422" && letter["session"] == new.session.to_string(), "{letter}");
    let texts = || {
        let accepted = receiver.deliveries().into_iter().filter(|delivery| delivery.accepted);
        accepted.map(|delivery| delivery.body["event"]["text"].clone()).collect::<Vec<_>>()
    };
    let is_next_delivered = async || (texts() == ["one", "three"]).then_some(());
    wait::until("the next event is delivered", wait_timeout(), is_next_delivered)
        .await
        .with_context(|| format!("{:?}", texts()))?;

    let rotated = admin(&cluster, &["webhooks", "rotate", SITE, "crm"]).await?;
    receiver.answer(|_, _| Answer::Accept);
    let letter = letter["letter"].as_str().context("no letter")?.to_owned();
    admin_command(&cluster, &["webhooks", "replay", SITE, "crm", "--letter", &letter]).await?;
    let replayed = async || (texts() == ["one", "three", "poison"]).then_some(());
    wait::until("the dead letter is delivered", wait_timeout(), replayed)
        .await
        .with_context(|| format!("{:?}", texts()))?;
    let last = receiver.deliveries().pop().context("no delivery")?;
    for secret in [&first["secret"], &rotated["secret"]] {
        ensure!(is_signed(&last, secret.as_str().context("no secret")?)?, "{last:?}");
    }
    // The delivery log lists every attempt, newest first.
    let log = wait::until("the log has every delivery", wait_timeout(), async || {
        let log = admin(&cluster, &["webhooks", "deliveries", SITE, "crm"]).await.ok()?["deliveries"].take();
        log.as_array().filter(|log| log.len() == receiver.deliveries().len()).cloned()
    });
    let log = log.await?;
    ensure!(log[0]["event"] == last.id.as_str() && log[0]["why"].is_null() && log[0]["kind"] == "message", "{log:?}");
    ensure!(log.iter().any(|one| one["why"] == "status 422" && one["event"] == last.id.as_str()), "{log:?}");
    let removed = wait::until("the dead letter is removed", wait_timeout(), async || {
        let view = show(&cluster, "crm").await.ok()?;
        // Events of kinds that the webhook does not subscribe to do not count as pending.
        (view["dead"] == 0 && view["behind"] == 0).then_some(())
    });
    removed.await?;

    // A disabled webhook keeps its events, and delivers them when it is enabled again.
    set(&cluster, "crm", &receiver.url(), &["--on", "false"]).await?;
    visitor.client.send(new.session, "while it was off").await?;
    visitor.client.send(new.session, "and more").await?;
    // The node reports nothing that a test could wait for.
    tokio::time::sleep(Duration::from_secs(1)).await;
    ensure!(!texts().contains(&"while it was off".into()), "{:?}", texts());
    let seen = receiver.deliveries().len();
    let again = admin(&cluster, &["webhooks", "set", SITE, "crm", "--on", "true"]).await?;
    let view = show(&cluster, "crm").await?;
    ensure!(view["kinds"] == serde_json::json!(["message"]) && view["give_up_s"] == 2, "{view}");
    ensure!(again["secret"].is_null(), "a secret must be shown only once: {again}");
    let all = async || (texts().ends_with(&["while it was off".into(), "and more".into()])).then_some(());
    wait::until("the retained events are delivered", wait_timeout(), all).await?;
    // A delivery that was interrupted by disabling the webhook is repeated with the same ID.
    let ids: BTreeSet<_> = receiver.deliveries().into_iter().skip(seen).map(|delivery| delivery.id).collect();
    ensure!(ids.len() == 2, "{ids:?}");
    admin_command(&cluster, &["webhooks", "remove", SITE, "crm"]).await?;
    visitor.client.send(new.session, "nobody hears").await?;
    let refused = show(&cluster, "crm").await;
    ensure!(refused.is_err_and(|error| error.to_string().contains("no such webhook")));
    agents[0].1.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn webhook_cannot_reach_internal_addresses_unless_allowed() -> anyhow::Result<()> {
    // 127.0.0.2 represents the internet, and the other addresses represent the internal network.
    // Unit tests cover private and link-local addresses, so that this test never sends beyond loopback.
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.2/32"]).await?;
    let inside = Receiver::start("127.0.0.1").await?;
    let port = inside.address.port();
    for url in [
        inside.url(),
        format!("http://127.1:{port}/"),
        format!("http://0x7f000001:{port}/"),
        format!("http://2130706433:{port}/"),
        format!("http://[::ffff:127.0.0.1]:{port}/"),
        format!("http://[::1]:{port}/"),
        format!("http://user@127.0.0.2:{port}/"),
        "file:///etc/passwd".to_owned(),
    ] {
        let refused = set(&cluster, "crm", &url, &[]).await;
        ensure!(refused.as_ref().is_err_and(|error| error.to_string().contains("url: ")), "{url}: {refused:?}");
    }
    // Host names and redirects can only be checked when the webhook is called.
    let outside = Receiver::start("127.0.0.2").await?;
    let target = format!("location: {}\r\n", inside.url());
    let other = format!("location: http://[::ffff:127.0.0.1]:{port}/\r\n");
    outside.answer(move |_, at| Answer::Status(307, if at % 2 == 0 { target.clone() } else { other.clone() }));
    set(&cluster, "named", &format!("http://localhost:{port}/"), &[]).await?;
    set(&cluster, "leads", &outside.url(), &[]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "hello").await?;
    for name in ["named", "leads"] {
        let reason = wait::until("the delivery has failed twice", wait_timeout(), async || {
            let view = show(&cluster, name).await.ok()?;
            let lag = view["lags"].get(0)?;
            (lag["tries"].as_u64()? >= 2).then_some(lag["why"].as_str()?.to_owned())
        });
        let reason = reason.await?;
        ensure!(reason.contains("is not public"), "{name}: {reason}");
    }
    for name in ["named", "leads"] {
        let tested = admin(&cluster, &["webhooks", "test", SITE, name]).await?;
        ensure!(tested["status"].is_null() && tested["why"].to_string().contains("is not public"), "{name}: {tested}");
    }
    ensure!(inside.connections() == 0, "the internal receiver was contacted");
    ensure!(outside.connections() > 0 && outside.deliveries().len() >= 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_410_disables_a_webhook_until_it_is_turned_on() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &ALLOW).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let receiver = Receiver::start("127.0.0.1").await?;
    receiver.answer(|_, _| Answer::Status(410, String::new()));
    set(&cluster, "crm", &receiver.url(), &[]).await?;
    visitor.client.send(new.session, "is anybody there?").await?;
    let off = wait::until("the webhook is disabled", wait_timeout(), async || {
        show(&cluster, "crm").await.ok().filter(|shown| shown["on"] == false)
    });
    off.await?;
    let calls = receiver.deliveries().len();
    visitor.client.send(new.session, "hello?").await?;
    // A failed event would be retried after a second.
    tokio::time::sleep(Duration::from_secs(3)).await;
    ensure!(receiver.deliveries().len() == calls, "the receiver was called after it returned 410");
    receiver.answer(|_, _| Answer::Accept);
    set(&cluster, "crm", &receiver.url(), &["--on", "true"]).await?;
    let heads = heads(&[(new, visitor)]).await?;
    let all = wait::until("the retained events are delivered", wait_timeout(), async || {
        accepted_seqs(&receiver).is_ok_and(|seqs| seqs == heads).then_some(())
    });
    all.await
}
