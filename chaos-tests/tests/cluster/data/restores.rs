//! Tests which changes from after a backup a restore replays, and that it deletes nothing else.

use crate::accounts::password_links::{create_link, use_link};
use crate::desk::visitors::token;
use crate::email::inbound_mail::{MAILBOX, add_mailbox, deliver};
use crate::support::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::Config;
use proto::client::Party;
use proto::client::http::VisitorCreated;
use proto::model::action::Act;
use std::path::PathBuf;

pub fn backup_dir(cluster: &Cluster) -> String {
    cluster.dir().join("backups").display().to_string()
}

/// Waits until the erasure list next to the backups is up to date, and returns its path. It removes an agent as a
/// marker: once the list names that agent, it also has all earlier changes.
pub async fn wait_for_list(cluster: &Cluster, owner: &str) -> anyhow::Result<PathBuf> {
    let (marker, _) = add_account(cluster, SITE, "marker", "agent").await?;
    call_ok(cluster, owner, "DELETE", &format!("/v1/agents/{marker}"), None).await?;
    let listed = wait::until("the list is written", DEFAULT_TIMEOUT, async || {
        let path = std::fs::read_dir(cluster.dir().join("backups/erasures")).ok()?.next()?.ok()?.path();
        let list: Value = serde_json::from_slice(&std::fs::read(&path).ok()?).ok()?;
        let is_current = list["agents"]["removed"].as_array()?.contains(&json!(marker.to_string()));
        (is_current && path.extension()? == "json").then_some(path)
    });
    listed.await
}

/// Restores the newest backup. Returns the promoted cluster and what the command printed.
pub async fn restore(from: &Cluster, flags: &[&str]) -> anyhow::Result<(Cluster, String)> {
    let mut cluster = Cluster::empty(&[])?;
    let dir = cluster.dir().join("restored");
    // A new ext4 volume has this folder.
    std::fs::create_dir_all(dir.join("lost+found"))?;
    let (location, target) = (backup_dir(from), dir.display().to_string());
    let printed =
        cluster.offline(&[&["backup", "restore", &location, "--data-dir", &target], flags].concat(), "").await?;
    let number = cluster.add_node(Some(dir))?;
    cluster.run(number).await?;
    harness::restored::wait_for_voters(&cluster, DEFAULT_TIMEOUT).await?;
    harness::restored::promote(&cluster).await?;
    Ok((cluster, printed))
}

/// Starts one node. Returns it with the token of the site's owner.
async fn start() -> anyhow::Result<(Cluster, String)> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    Ok((cluster, owner))
}

/// Identifies a visitor with a new proof, and sends a message.
async fn write(cluster: &Cluster, key: &[u8], user: &str, text: &str) -> anyhow::Result<VisitorCreated> {
    let body = json!({ "identity": { "token": token(key, user, &format!("{user} {text}")) } });
    let created = call_ok(cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(body)).await?;
    let new: VisitorCreated = serde_json::from_value(created)?;
    let visitor = Person::start(Config::new(cluster.clients_from(0), new.token.clone(), Party::Visitor(new.visitor)));
    tokio::time::timeout(DEFAULT_TIMEOUT, visitor.client.send(new.session, text)).await??;
    Ok(new)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_keeps_what_was_written_after_an_erasure() -> anyhow::Result<()> {
    let (cluster, owner) = start().await?;
    let created = call_ok(&cluster, &owner, "PUT", "/v1/identity-keys/one", None).await?;
    let key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
    let erase = async |visitor: &VisitorCreated| {
        call_ok(&cluster, &owner, "DELETE", &format!("/v1/visitors/{}", visitor.visitor), None).await
    };
    for user in ["returned", "erased-twice"] {
        erase(&write(&cluster, &key, user, "first-text").await?).await?;
    }
    let returned = write(&cluster, &key, "returned", "second-text").await?;
    let erased_twice = write(&cluster, &key, "erased-twice", "second-text").await?;
    let erased_later = write(&cluster, &key, "erased-later", "second-text").await?;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    erase(&erased_twice).await?;
    erase(&erased_later).await?;
    let path = wait_for_list(&cluster, &owner).await?;

    for has_times in [true, false] {
        if !has_times {
            let list: Value = serde_json::from_slice(&std::fs::read(&path)?)?;
            // Write the list in the format of released builds, which cannot show a second erasure.
            std::fs::write(&path, json!({ "format": 1, "sessions": list["sessions"] }).to_string())?;
        }
        let (new, printed) = restore(&cluster, &["--keep-credentials"]).await?;
        for (visitor, is_kept) in [(&returned, true), (&erased_twice, !has_times), (&erased_later, false)] {
            let path = format!("/v1/conversations/{}", visitor.session);
            let events = call_ok(&new, &owner, "GET", &format!("{path}/events"), None).await?.to_string();
            ensure!(events.contains("second-text") == is_kept, "times: {has_times}, kept: {is_kept}: {events}");
            ensure!(!events.contains("first-text"), "{events}");
            let view = call_ok(&new, &owner, "GET", &path, None).await?;
            ensure!((view["state"] != "closed") == is_kept && view.to_string().contains("zoe@") == is_kept, "{view}");
        }
        ensure!(printed.contains(&erased_twice.session.to_string()) != has_times, "{printed}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_replays_an_erasure_from_just_before_a_stop() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "first-text").await?;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/visitors/{}", new.visitor), None).await?;
    cluster.process(1).context("not running")?.terminate(DEFAULT_TIMEOUT).await?;
    let (restored, printed) = restore(&cluster, &["--keep-credentials"]).await?;
    let path = format!("/v1/conversations/{}/events", new.session);
    let events = call_ok(&restored, &owner, "GET", &path, None).await?.to_string();
    ensure!(!events.contains("first-text") && printed.contains("erased again"), "{printed} {events}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restored_mailbox_lists_no_erased_sender_and_lacks_no_secret() -> anyhow::Result<()> {
    let (cluster, owner) = start().await?;
    let bearer = add_mailbox(&cluster, &owner, json!({ "address": MAILBOX })).await?;
    for name in ["ada", "eve"] {
        let email = format!(
            "From: {name}@example.org\r\nTo: {MAILBOX}\r\nAuto-Submitted: auto-replied\r\n\
            Subject: Away\r\nMessage-ID: <{name}@example.org>\r\n\r\nI am away.\r\n"
        );
        deliver(&cluster, &bearer, &email).await?;
    }
    let accounts = call_ok(&cluster, &owner, "GET", "/v1/channel-accounts", None).await?;
    let sender = |at: usize| accounts["accounts"][0]["left_out"][at]["session"].as_str().context("not listed");
    let (erased, kept) = (sender(0)?, sender(1)?);
    let view = call_ok(&cluster, &owner, "GET", &format!("/v1/conversations/{erased}"), None).await?;
    let path = format!("/v1/visitors/{}", view["visitor"].as_str().context("no visitor")?);
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    call_ok(&cluster, &owner, "DELETE", &path, None).await?;
    wait_for_list(&cluster, &owner).await?;

    let (new, printed) = restore(&cluster, &["--keep-credentials"]).await?;
    ensure!(!printed.contains("secrets of the channel"), "{printed}");
    let listed = call_ok(&new, &owner, "GET", "/v1/channel-accounts", None).await?.to_string();
    ensure!(listed.contains(kept) && !listed.contains(erased), "{listed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erasing_a_merged_id_removes_its_details_also_after_a_restore() -> anyhow::Result<()> {
    let (cluster, owner) = start().await?;
    let add = async |body: Value| call_ok(&cluster, &owner, "POST", "/v1/customers", Some(body)).await;
    let old = add(json!({ "name": "Copied", "email": "old@home.example" })).await?;
    let mut last = old.clone();
    for email in ["middle@home.example", "own@home.example"] {
        let next = add(json!({ "email": email })).await?;
        let path = format!("/v1/customers/{}/merge", last["session"].as_str().context("no session")?);
        let merged = call_ok(&cluster, &owner, "POST", &path, Some(json!({ "into": next["session"] }))).await?;
        ensure!(merged["name"] == "Copied", "{merged}");
        last = next;
    }
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    let path = format!("/v1/visitors/{}?scope=visitor", old["visitor"].as_str().context("no visitor")?);
    call_ok(&cluster, &owner, "DELETE", &path, None).await?;
    wait_for_list(&cluster, &owner).await?;

    let (restored, _) = restore(&cluster, &["--keep-credentials"]).await?;
    for cluster in [&cluster, &restored] {
        let is_removed = async || {
            let listed = call_ok(cluster, &owner, "GET", "/v1/customers", None).await.ok()?.to_string();
            (listed.contains("own@home.example") && !listed.contains("Copied")).then_some(())
        };
        wait::until("the customer has only their own details", DEFAULT_TIMEOUT, is_removed).await?;
    }
    Ok(())
}

async fn events_of(cluster: &Cluster, owner: &str, visitor: &VisitorCreated) -> anyhow::Result<String> {
    let path = format!("/v1/conversations/{}/events", visitor.session);
    Ok(call_ok(cluster, owner, "GET", &path, None).await?.to_string())
}

/// Signs an anonymous visitor in, and waits until their verified session has the merge.
async fn merge(cluster: &Cluster, (owner, key): (&str, &[u8]), was: &VisitorCreated, user: &str) -> anyhow::Result<()> {
    let body = json!({ "identity": { "token": token(key, user, &format!("{user} merges")) }, "was": was.token });
    let created = call_ok(cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(body)).await?;
    let path = format!("/v1/conversations/{}", created["session"].as_str().context("no session")?);
    let is_merged = async || {
        let view = call_ok(cluster, owner, "GET", &path, None).await.ok()?;
        view["merged"].to_string().contains(&was.session.to_string()).then_some(())
    };
    wait::until("the sessions are merged", DEFAULT_TIMEOUT, is_merged).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_repeats_merges_and_recalls_and_reports_edits() -> anyhow::Result<()> {
    let (cluster, owner) = start().await?;
    let created = call_ok(&cluster, &owner, "PUT", "/v1/identity-keys/one", None).await?;
    let key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
    // The last two users first sign in after the backup.
    let (users, mut anonymous) = (["erased", "kept", "late", "late-erased"], Vec::new());
    for _ in users {
        let (new, visitor) = Person::visitor(&cluster, 0).await?;
        visitor.client.send(new.session, "own-text").await?;
        anonymous.push(new);
    }
    let erased = write(&cluster, &key, "erased", "own-text").await?;
    let kept = write(&cluster, &key, "kept", "own-text").await?;
    let (author, visitor) = Person::visitor(&cluster, 0).await?;
    let recalled = visitor.client.send(author.session, "recalled-text").await?.seq;
    let edited = visitor.client.send(author.session, "edited-text").await?.seq;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;

    visitor.client.act(author.session, Act::Recall { seq: recalled }).await?;
    visitor.client.act(author.session, Act::Edit { seq: edited, text: "new-text".into() }).await?;
    for (was, user) in anonymous.iter().zip(users) {
        merge(&cluster, (owner.as_str(), key.as_slice()), was, user).await?;
    }
    let late_erased = write(&cluster, &key, "late-erased", "own-text").await?;
    for visitor in [erased.visitor, late_erased.visitor] {
        call_ok(&cluster, &owner, "DELETE", &format!("/v1/visitors/{visitor}"), None).await?;
    }
    ensure!(!std::fs::read_to_string(wait_for_list(&cluster, &owner).await?)?.contains("-text"));

    let (new, printed) = restore(&cluster, &["--keep-credentials"]).await?;
    let edit = format!("earlier text: {} (seq {edited})\n", author.session);
    let separate = format!("the other customer: {} into", anonymous[2].session);
    for line in ["notes deleted): 1\n", "(customers merged): 1\n", edit.as_str(), separate.as_str()] {
        ensure!(printed.contains(line), "{line}: {printed}");
    }
    let events = events_of(&new, &owner, &author).await?;
    ensure!(!events.contains("recalled-text") && events.contains("edited-text"), "{events}");
    for visitor in &anonymous {
        let path = format!("/v1/files/{}/{:032x}", visitor.session, 1);
        ensure!(call_any(&new, &visitor.token, "GET", &path, None).await?.status == 401, "a merged token works again");
    }
    for (visitor, is_kept) in [(&erased, false), (&anonymous[0], false), (&kept, true), (&anonymous[1], true)] {
        let events = events_of(&new, &owner, visitor).await?;
        ensure!(events.contains("own-text") == is_kept, "{events}");
    }
    let events = events_of(&new, &owner, &anonymous[3]).await?;
    ensure!(!events.contains("own-text"), "the erasure of a customer whom the backup lacks was undone: {events}");
    call_ok(&new, &owner, "DELETE", &format!("/v1/visitors/{}", kept.visitor), None).await?;
    ensure!(!events_of(&new, &owner, &anonymous[1]).await?.contains("own-text"), "an erasure missed a merged session");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_keeps_an_unlinked_chat_away_from_the_user() -> anyhow::Result<()> {
    let (cluster, owner) = start().await?;
    let created = call_ok(&cluster, &owner, "PUT", "/v1/identity-keys/one", None).await?;
    let key = Base64UrlUnpadded::decode_vec(created["secret"].as_str().context("no secret")?)?;
    let (chat, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(chat.session, "own-text").await?;
    merge(&cluster, (owner.as_str(), key.as_slice()), &chat, "ben").await?;
    let path = format!("/v1/conversations/{}", chat.session);
    let user = call_ok(&cluster, &owner, "GET", &path, None).await?["merged_into"].clone();
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/customers/{}/parent", chat.session), None).await?;
    let is_listed = async || {
        let files = std::fs::read_dir(cluster.dir().join("backups/erasures")).ok()?.flatten();
        files.filter_map(|file| std::fs::read_to_string(file.path()).ok()).find(|list| list.contains("unmerged"))
    };
    wait::until("the change is listed", DEFAULT_TIMEOUT, is_listed).await?;

    let (new, printed) = restore(&cluster, &["--keep-credentials"]).await?;
    ensure!(printed.contains("(chats unlinked): 1\n"), "{printed}");
    ensure!(call_ok(&new, &owner, "GET", &path, None).await?["merged_into"].is_null());
    let path = format!("/v1/conversations/{}", user.as_str().context("no user")?);
    let view = call_ok(&new, &owner, "GET", &path, None).await?;
    ensure!(!view["merged"].to_string().contains(&chat.session.to_string()), "{view}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_records_a_recall_that_has_no_record() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let seq = visitor.client.send(new.session, "first-text").await?.seq;
    // Nothing is recorded before the first backup, as if the leader had died before it could.
    visitor.client.act(new.session, Act::Recall { seq }).await?;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    cluster.kill(1);
    cluster.restart(&[1]).await?;
    let is_listed = async || {
        let files = std::fs::read_dir(cluster.dir().join("backups/erasures")).ok()?.flatten();
        files.filter_map(|file| std::fs::read_to_string(file.path()).ok()).find(|list| list.contains("recalled"))
    };
    let list = wait::until("the recall is listed", DEFAULT_TIMEOUT, is_listed).await?;
    ensure!(list.contains(&new.session.to_string()), "{list}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_invalidates_links_and_keeps_lowered_roles() -> anyhow::Result<()> {
    let (cluster, owner) = start().await?;
    let (linked, _) = add_account(&cluster, SITE, "linked", "admin").await?;
    let (lowered, _) = add_account(&cluster, SITE, "lowered", "admin").await?;
    let link = create_link(&cluster, &owner, linked).await?;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    ensure!(use_link(&cluster, &link).await? == 200);
    let role = Some(json!({ "role": "viewer" }));
    call_ok(&cluster, &owner, "PUT", &format!("/v1/agents/{lowered}/role"), role).await?;
    wait_for_list(&cluster, &owner).await?;

    let (new, printed) = restore(&cluster, &[]).await?;
    ensure!(use_link(&new, &link).await? == 422, "a used link works again");
    let login = http::login(&new.node(1).client, SITE, "lowered", PASSWORD).await?;
    let me = call_ok(&new, &login.token, "GET", "/v1/me", None).await?;
    ensure!(me["agent"]["role"] == "viewer", "{me}");
    ensure!(printed.contains(": linked\n") && printed.contains(": lowered\n"), "{printed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_invalidates_the_setup_link() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let link = std::fs::read_to_string(cluster.node(1).data_dir.join("setup-link"))?;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    let body = json!({ "link": link, "site": SITE, "name": "olga", "password": PASSWORD });
    call_ok(&cluster, "", "POST", "/v1/setup", Some(body.clone())).await?;
    let (new, _) = restore(&cluster, &[]).await?;
    let again = call_any(&new, "", "POST", "/v1/setup", Some(body)).await?;
    ensure!(again.status == 422, "{} {}", again.status, again.text());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_repeats_sign_outs_blocks_and_a_site_erasure() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8"]).await?;
    let service = harness::receiver::Receiver::start("127.0.0.1").await?;
    let client = cluster.node(1).client.clone();
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let key = create_key(&client, &owner, "crm", &["conversations:read"]).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let (_, shop_owner) = add_account(&cluster, "shop", "sam", "owner").await?;
    call_ok(&cluster, &shop_owner, "PUT", "/v1/canned/hi", Some(json!({ "text": "shop-text" }))).await?;
    let (left, ended) = (http::create_visitor(&client, SITE).await?, http::create_visitor(&client, SITE).await?);
    let (stays, shopper) = (http::create_visitor(&client, SITE).await?, http::create_visitor(&client, "shop").await?);
    let subscription = crate::requests::push_subscription(&format!("http://{}/one", service.address));
    let push = call_ok(&cluster, &owner, "PUT", "/v1/me/push", Some(subscription)).await?;
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;

    call_ok(&cluster, &left.token, "POST", "/v1/visitors/logout", None).await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/visitors/{}/logins", ended.visitor), None).await?;
    call_ok(&cluster, &owner, "PUT", &format!("/v1/conversations/{}/block", stays.session), Some(json!({}))).await?;
    let made_up = format!("v1.{}.{}", stays.session, left.token.rsplit('.').next().context("no secret")?);
    call_ok(&cluster, &made_up, "POST", "/v1/visitors/logout", None).await?;
    call_ok(&cluster, &owner, "DELETE", "/v1/keys/crm", None).await?;
    admin_call(&cluster, "DELETE", "/admin/v1/sites/shop", &json!({})).await?;
    wait_for_list(&cluster, &owner).await?;

    let (new, printed) = restore(&cluster, &["--keep-credentials"]).await?;
    for line in ["(visitors signed out): 2", "(visitors blocked): 1", "(site erased): shop", "revoked): demo/crm"] {
        ensure!(printed.contains(line), "{line}: {printed}");
    }
    ensure!(call_any(&new, "", "POST", "/v1/sites/shop/visitors", Some(json!({}))).await?.status == 403);
    ensure!(call_any(&new, &key, "GET", "/v1/conversations", None).await?.status == 401);
    admin_call(&new, "PUT", "/admin/v1/sites/shop/closed", &json!({ "closed": false })).await?;
    for (visitor, is_valid) in [(&left, false), (&ended, false), (&shopper, false), (&stays, true)] {
        // The token is checked before the file is looked up.
        let path = format!("/v1/files/{}/{:032x}", visitor.session, 1);
        let status = call_any(&new, &visitor.token, "GET", &path, None).await?.status;
        ensure!((status != 401) == is_valid, "{}: {status}", visitor.session);
    }
    let (_, new_owner) = add_account(&new, "shop", "nina", "owner").await?;
    ensure!(!call_ok(&new, &new_owner, "GET", "/v1/canned", None).await?.to_string().contains("shop-text"));
    let log = call_ok(&new, &new_owner, "GET", "/v1/audit", None).await?.to_string();
    ensure!(log.contains("/v1/canned/***") && !log.contains("/v1/canned/hi") && !log.contains("shop-text"), "{log}");
    new.command(&["audit", "verify", "--site", "shop"], "").await?;

    // The backup has no push key, so the console gets a new one and subscribes again.
    let lost = call_ok(&new, &owner, "GET", "/v1/me/push", None).await?;
    ensure!(lost["key"].is_string() && lost["key"] != push["key"] && lost["on"] == false, "{lost}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erasure_list_outlives_its_node_and_its_loss_is_reported() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (bob, _) = add_account(&cluster, SITE, "bob", "agent").await?;
    let (ann, _) = add_account(&cluster, SITE, "ann", "agent").await?;
    let (erased, visitor) = Person::visitor(&cluster, 1).await?;
    visitor.client.send(erased.session, "first-text").await?;
    let (location, folder) = (backup_dir(&cluster), cluster.dir().join("backups/erasures"));
    cluster.command(&["backup", "create", &location], "").await?;
    // Nodes that join after the backup must keep the list too.
    for _ in 0..2 {
        let number = cluster.add_node(None)?;
        cluster.run(number).await?;
    }
    cluster.wait_settled().await?;
    cluster.process(1).context("not running")?.terminate(DEFAULT_TIMEOUT).await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/visitors/{}", erased.visitor), None).await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/agents/{bob}"), None).await?;
    let listed = wait::until("both other nodes list the removal", DEFAULT_TIMEOUT, async || {
        let files = std::fs::read_dir(&folder).ok()?.flatten();
        let lists = files.filter_map(|file| serde_json::from_slice::<Value>(&std::fs::read(file.path()).ok()?).ok());
        (lists.filter(|list| list["agents"]["removed"] == json!([bob.to_string()])).count() == 2).then_some(())
    });
    listed.await?;
    let (new, printed) = restore(&cluster, &[]).await?;
    ensure!(printed.contains("erasure list was last updated") && !printed.contains("WARNING"), "{printed}");
    ensure!(http::login(&new.node(1).client, SITE, "bob", PASSWORD).await.is_err(), "a removed agent is back");
    let login = http::login(&new.node(1).client, SITE, "olga", PASSWORD).await?;
    ensure!(!events_of(&new, &login.token, &erased).await?.contains("first-text"), "an erased visitor is back");

    std::fs::remove_dir_all(&folder)?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/agents/{ann}"), None).await?;
    let (admin, token) = (&cluster.node(2).admin, cluster.admin_token()?);
    let warns = async || {
        let view = json_of(&call(admin, &token, "GET", "/admin/v1/cluster", None).await.ok()?).ok()?;
        Some(view["health"]["warnings"].to_string().contains("no node updates the erasure list"))
    };
    wait::until("the status warns", DEFAULT_TIMEOUT, async || warns().await?.then_some(())).await?;
    let body = json!({ "location": location });
    let forgotten = call(admin, &token, "POST", "/admin/v1/backups/forget", Some(&body)).await?;
    ensure!(forgotten.status == 204, "{}", forgotten.text());
    wait::until("the warning ends", DEFAULT_TIMEOUT, async || (!warns().await?).then_some(())).await?;

    let target = cluster.dir().join("again").display().to_string();
    let args = ["backup", "restore", &location, "--data-dir", &target, "--require-encrypted"];
    let refused = cluster.offline(&args, "").await;
    ensure!(refused.is_err_and(|error| error.to_string().contains("is not encrypted")));
    let key_file = cluster.dir().join("key").display().to_string();
    std::fs::write(&key_file, String::from(at_rest::Key::generate()))?;
    let with_key = ["backup", "restore", &location, "--data-dir", &target, "--encryption-key-file", &key_file];
    let printed = cluster.offline(&with_key, "").await?;
    ensure!(printed.starts_with("This backup is not encrypted"), "the warning must come first: {printed}");
    ensure!(printed.contains("WARNING: this location has no erasure list"), "{printed}");
    Ok(())
}
