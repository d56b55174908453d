//! Tests that one person's sessions are one customer on real nodes. The rules are tested in `chat`.

use crate::bots::shop::Shop;
use crate::desk::visitors::signed_token;
use crate::email::inbound_mail::{MAILBOX, add_mailbox};
use crate::support::*;
use base64ct::{Base64UrlUnpadded, Encoding};

fn text<'a>(value: &'a Value, field: &str) -> anyhow::Result<&'a str> {
    value[field].as_str().with_context(|| format!("no {field}: {value}"))
}

fn count(value: &Value, field: &str) -> usize {
    value[field].as_array().map_or(0, Vec::len)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn imports_recognize_a_customer_by_any_identifier() -> anyhow::Result<()> {
    let shop = Shop::on(Cluster::start(1).await?, SITE).await?;
    let import = async |row: Value| shop.put("/v1/customers", json!({ "customers": [row] })).await;
    import(json!({ "phone": "+12025550147" })).await?;
    import(json!({ "phone": "+1 202 555 0147", "email": "pat@home.example" })).await?;
    import(json!({ "email": "eli@home.example" })).await?;
    import(json!({ "email": "eli@home.example", "user": "eli" })).await?;
    let uma = shop.post("/v1/customers", json!({ "email": "uma@hmoe.example" })).await?;
    shop.put(&format!("/v1/customers/{}", text(&uma, "session")?), json!({ "email": "uma@home.example" })).await?;
    let kim = verified_visitor(&shop, ("u9", "Kim Lee", "kim@home.example")).await?;
    for name in ["pat", "eli", "uma", "kim"] {
        let email = format!("{name}@home.example");
        import(json!({ "email": email, "name": name })).await?;
        let found = shop.get(&format!("/v1/customers?q={email}")).await?;
        ensure!(count(&found, "customers") == 1 && found["customers"][0]["name"] == name, "{found}");
        let rest = shop.get(&format!("/v1/customers?q={email}&after={}", text(&found, "next")?)).await?;
        ensure!(count(&rest, "customers") == 0 && rest["next"].is_null(), "{rest}");
    }
    let all = shop.get("/v1/customers").await?;
    ensure!(count(&all, "customers") == 4, "{all}");
    let profile = shop.get(&format!("/v1/customers/{kim}/profile")).await?;
    ensure!(count(&profile, "identities") == 1 && profile["customer"]["name"] == "kim", "{profile}");
    people_who_share_a_phone_stay_apart(&shop).await
}

async fn people_who_share_a_phone_stay_apart(shop: &Shop) -> anyhow::Result<()> {
    let switchboard = "+1 415 555 0100";
    shop.post("/v1/customers", json!({ "phone": switchboard })).await?;
    let rows = json!({ "customers": [
        { "name": "Mary Boss", "email": "mary@corp.example", "phone": switchboard },
        { "name": "Ann Alone", "phone": "+1 415 555 0199" },
        { "name": "Tom Intern", "phone": switchboard },
        { "name": "Sam Temp", "phone": switchboard },
    ] });
    for _ in 0..2 {
        let imported = shop.put("/v1/customers", rows.clone()).await?;
        ensure!(imported == json!({ "imported": 4, "rejected": [], "shared_phones": [0, 2, 3] }), "{imported}");
    }
    let logged_counts = async || {
        let log = shop.get("/v1/audit?limit=200").await.ok()?;
        let target = r#"/v1/customers {"imported":[null,4],"rejected":[null,0]}"#;
        log["entries"].as_array()?.iter().any(|entry| entry["target"] == target).then_some(())
    };
    wait::until("the audit log has the import's counts", DEFAULT_TIMEOUT, logged_counts).await?;
    shop.post("/v1/customers", json!({ "name": "tom intern", "phone": switchboard, "email": "tom@corp.example" }))
        .await?;
    let found = shop.get("/v1/customers?q=14155550100").await?;
    let people = found["customers"].as_array().context("no customers")?.iter();
    let mut people: Vec<_> = people.map(|one| (one["name"].as_str(), one["email"].as_str())).collect();
    people.sort_unstable();
    let expected = [
        (None, None),
        (Some("Mary Boss"), Some("mary@corp.example")),
        (Some("Sam Temp"), None),
        (Some("tom intern"), Some("tom@corp.example")),
    ];
    ensure!(people == expected, "{found}");
    Ok(())
}

/// Verifies a user, and returns their session once the directory has it.
async fn verified_visitor(shop: &Shop, user: (&str, &str, &str)) -> anyhow::Result<String> {
    let created = call_ok(&shop.cluster, &shop.owner.token, "PUT", "/v1/identity-keys/one", None).await?;
    let key = Base64UrlUnpadded::decode_vec(text(&created, "secret")?)?;
    let claims = json!({ "sub": user.0, "jti": "j1", "name": user.1, "email": user.2, "email_verified": true });
    let identity = json!({ "identity": { "token": signed_token(&key, claims) } });
    let new = call_ok(&shop.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(identity)).await?;
    let session = text(&new, "session")?;
    // Only an exact match has a next page.
    shop.wait_for(&format!("/v1/customers?q={}", user.2), |found| found["next"].is_string()).await?;
    Ok(session.to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn customers_sessions_are_linked_blocked_exported_and_erased_together() -> anyhow::Result<()> {
    let shop = Shop::on(Cluster::start(1).await?, SITE).await?;
    let dee = shop.post("/v1/customers", json!({ "name": "Dee Park", "email": "dee@home.example" })).await?;
    let path = format!("/v1/customers/{}", text(&dee, "session")?);
    let profile = format!("{path}/profile");
    ensure!(shop.get(&profile).await?["reach"] == json!([]));

    add_mailbox(&shop.cluster, &shop.owner.token, json!({ "address": MAILBOX })).await?;
    let shown = shop.wait_for(&profile, |shown| count(shown, "reach") == 1).await?;
    let sessions = format!("/v1/mailboxes/{}/sessions", text(&shown["reach"][0], "mailbox")?);
    let mut senders = Vec::new();
    for to in ["dee@home.example", "dee@work.example"] {
        let opened = shop.post(&sessions, json!({ "to": to, "subject": "Hello", "new_thread": false })).await?;
        senders.push(format!("/v1/customers/{}", text(&opened, "session")?));
    }
    shop.wait_for(&senders[0], |customer| customer["name"] == "Dee Park").await?;
    let merged = shop.post(&format!("{}/merge", senders[1]), json!({ "into": dee["session"] })).await?;
    ensure!(merged["session"] == dee["session"], "{merged}");

    let visitor = shop.visitor_with(&[("email", "dee@home.example")]).await?;
    visitor.send("my secret question").await?;
    let shown = shop.wait_for(&profile, |shown| count(shown, "suggestions") == 1).await?;
    ensure!(count(&shown, "identities") == 3, "a typed address was linked: {shown}");
    let preview = shop.get(&format!("/v1/customers/{}/erasure", text(&dee, "session")?)).await?;
    let is_erased = preview["sessions"].to_string().contains(&visitor.session.to_string());
    ensure!(preview["kept"] == json!([visitor.session.to_string()]) && !is_erased, "{preview}");
    let typed = shop.get(&format!("/v1/customers/{}/profile", visitor.session)).await?;
    ensure!(typed["unverified"] == json!(["email"]) && shown["unverified"] == json!([]), "{typed} {shown}");
    ensure!(typed["addresses"][0]["origin"] == "typed" && typed["addresses"][0]["receives_email"] == false, "{typed}");
    ensure!(count(&shown, "addresses") == 2 && shown["addresses"][0]["origin"] == "teammate", "{shown}");
    let parent = format!("/v1/customers/{}/parent", visitor.session);
    shop.put(&parent, json!({ "parent": dee["session"] })).await?;
    shop.delete(&parent).await?;
    ensure!(count(&shop.get(&profile).await?, "identities") == 3);
    shop.put(&parent, json!({ "parent": dee["session"] })).await?;
    let all = shop.get("/v1/customers").await?;
    ensure!(count(&all, "customers") == 1 && all["customers"][0]["name"] == "Dee Park", "{all}");
    ensure!(shop.get(&format!("{path}/timeline")).await?["sessions"][0]["session"] == json!(visitor.session));
    let cursor = format!("{}-{}-1", u64::from(u32::MAX) * 1_000, visitor.session);
    let later = shop.get(&format!("{path}/timeline?after={cursor}")).await?;
    ensure!(later["sessions"][0]["session"] == json!(visitor.session), "{later}");
    let (mut page, mut found) = (shop.get("/v1/customers?q=home.example&limit=1").await?, 0);
    while let Some(next) = page["next"].as_str().map(str::to_owned) {
        found += count(&page, "customers");
        page = shop.get(&format!("/v1/customers?q=home.example&limit=1&after={next}")).await?;
    }
    ensure!(found + count(&page, "customers") == 1, "a search must list the customer on exactly one page");
    let tickets = shop.get(&format!("/v1/tickets?sessions={}", visitor.session)).await?;
    ensure!(tickets["tickets"][0]["customer"] == dee["session"], "{tickets}");

    shop.put(&format!("{path}/block"), json!({})).await?;
    ensure!(shop.get(&visitor.path("")).await?["blocked_until_ms"].is_u64());
    shop.delete(&format!("{path}/block")).await?;
    shop.wait_for(&visitor.path(""), |shown| shown["blocked_until_ms"].is_null()).await?;
    shop.put(&format!("{path}/block"), json!({})).await?;
    let export = shop.get(&format!("{path}/export")).await?;
    ensure!(count(&export, "earlier") == 3 && export.to_string().contains("secret"), "{export}");
    let own = shop.get(&format!("/v1/visitors/{}/export", text(&dee, "visitor")?)).await?;
    ensure!(count(&own, "earlier") == 2, "the visitor route followed a match: {own}");
    let preview = shop.get(&format!("{path}/erasure")).await?;
    ensure!(count(&preview, "sessions") == 4 && preview["open"] == 1, "{preview}");

    let other = shop.visitor_with(&[("email", "dee@home.example")]).await?;
    shop.wait_for(&profile, |shown| count(shown, "suggestions") == 1).await?;
    let other = shop.get(&format!("/v1/customers/{}", other.session)).await?;
    shop.delete(&format!("/v1/visitors/{}", text(&other, "visitor")?)).await?;
    let audit = shop.get("/v1/audit?limit=1000").await?.to_string();
    ensure!(!audit.contains("may be incomplete"), "{audit}");
    ensure!(audit.contains(&format!("review customer {}", text(&dee, "session")?)), "{audit}");

    shop.delete(&senders[0]).await?;
    ensure!(!shop.get(&visitor.path("/events")).await?.to_string().contains("secret"));
    for path in senders.iter().chain([&path]) {
        ensure!(!shop.get(path).await?.to_string().contains("dee@"), "{path}");
    }
    ensure!(shop.get("/v1/customers?q=dee@home.example").await?["customers"] == json!([]));
    Ok(())
}

/// Adds a customer with a visitor and many other members. Returns the paths of their data, the root's first.
async fn linked_person(shop: &Shop, name: &str) -> anyhow::Result<Vec<String>> {
    let mut sessions = Vec::new();
    for number in 0..20 {
        let added = shop.post("/v1/customers", json!({ "email": format!("{name}.{number}@secret.example") })).await?;
        sessions.push(text(&added, "session")?.to_owned());
    }
    let visitor = shop.visitor().await?;
    visitor.send("my secret question").await?;
    sessions.push(visitor.session.to_string());
    for session in &sessions[1..] {
        shop.put(&format!("/v1/customers/{session}/parent"), json!({ "parent": sessions[0] })).await?;
    }
    let paths = sessions.iter().map(|session| format!("/v1/customers/{session}"));
    Ok(paths.chain([visitor.path("/events")]).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_erasure_that_a_kill_interrupts_completes_by_itself() -> anyhow::Result<()> {
    let mut shop = Shop::on(Cluster::start(1).await?, SITE).await?;
    // On a busy machine, the request can finish before the kill.
    for name in ["ada", "bea", "cyd", "dee", "eli"] {
        let paths = linked_person(&shop, name).await?;
        let profile = format!("{}/profile", paths[0]);
        tokio::select! {
            erased = shop.delete(&paths[0]) => erased?,
            sealed = shop.wait_for(&profile, |shown| shown["erasing"] == true) => sealed.map(drop)?,
        }
        shop.cluster.kill(1);
        shop.cluster.restart(&[1]).await?;
        shop.wait_for(&profile, |shown| shown["erasing"] == false && count(shown, "identities") == 1).await?;
        for path in &paths {
            let shown = shop.get(path).await?;
            ensure!(!shown.to_string().contains("secret"), "{path}: {shown}");
        }
        if shop.cluster.log_lines_with(1, "resuming the erasure of a customer") > 0 {
            return Ok(());
        }
    }
    anyhow::bail!("no kill interrupted an erasure")
}
