//! Tests of e-mails on real nodes while leaders die. The mail server refuses temporarily and permanently, stalls, and breaks off.

/// Emails that start a conversation.
mod mailbox;
/// Invitations and password resets.
mod password_resets;
/// Names, languages and pictures.
mod presentation;
/// Answers of visitors.
mod replies;
/// Limits of inbound e-mail, and what happens beyond them.
mod reply_limits;

use super::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use chaos_tests::smtp::{Came, SmtpServer, Verdict};
use everdesk_client::Config;
use mail_parser::MessageParser;
use proto::client::{About, Party};
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::desk::Channel;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Time after which an unread message counts as missed in these tests.
const MISSED_AFTER: Duration = Duration::from_secs(4);
/// Longest wait for an e-mail: a leader dies, and one or two attempts fail.
const MAIL_WITHIN: Duration = Duration::from_secs(90);

/// A site that sends e-mails, and the server that receives them.
struct Post {
    cluster: Cluster,
    server: SmtpServer,
    owner: String,
    ann: Person,
    /// The key by which the site proves who its visitors are.
    key: Vec<u8>,
}

/// An e-mail as its recipient reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Read {
    id: String,
    to: Vec<String>,
    subject: String,
    text: String,
}

fn read(came: &Came) -> anyhow::Result<Read> {
    let parsed = MessageParser::default().parse(&came.text).context("it is no e-mail")?;
    let id = parsed.message_id().context("no Message-ID")?.to_owned();
    let text = parsed.body_text(0).context("no text")?.into_owned();
    ensure!(parsed.header("Auto-Submitted").is_some(), "nobody knows that a machine wrote it");
    ensure!(parsed.header_raw("X-Auto-Response-Suppress").map(str::trim) == Some("All"), "Exchange would reply");
    Ok(Read { id, to: came.to.clone(), subject: parsed.subject().unwrap_or_default().to_owned(), text })
}

impl Post {
    async fn start() -> anyhow::Result<Post> {
        Post::with_nodes(3).await
    }

    async fn with_nodes(nodes: usize) -> anyhow::Result<Post> {
        Post::with_flags(nodes, &[]).await
    }

    async fn with_flags(nodes: usize, flags: &[&str]) -> anyhow::Result<Post> {
        let server = SmtpServer::start().await?;
        let url = server.url();
        let (from, replies_to) = ("chat@everdesk.example", "reply@everdesk.example");
        let args = ["--smtp-url", url.as_str(), "--mail-from", from, "--mail-replies-to", replies_to];
        let cluster = Cluster::start_with(nodes, &[&args, flags].concat()).await?;
        let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
        person(&cluster, SITE, "ann", "agent").await?;
        let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let mut post = Post { cluster, server, owner, ann, key: Vec::new() };
        let made = post.done("PUT", "/v1/identity-keys/one", None).await?;
        post.key = Base64UrlUnpadded::decode_vec(made["secret"].as_str().context("no secret")?)?;
        let missed_after_s = MISSED_AFTER.as_secs();
        let rules = json!({ "on": true, "missed_after_s": missed_after_s, "forms_to": "desk@shop.example",
            "form_after_s": 3, "sender": "The shop", "base_url": "https://chat.shop.example" });
        let shown = post.done("PUT", "/v1/mail", Some(rules)).await?;
        ensure!(shown["on"] == true && shown["can_send"] == true, "{shown}");
        Ok(post)
    }

    async fn ask(&self, token: &str, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Answer> {
        ask_any(&self.cluster, token, method, path, body).await
    }

    async fn done(&self, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        done_by_any(&self.cluster, &self.owner, method, path, body).await
    }

    /// Creates a visitor whose e-mail address the site has proved, and who has a conversation with ann.
    async fn visitor(&self, email: &str) -> anyhow::Result<(SessionId, String, Person)> {
        self.proven((email, "", email)).await
    }

    /// Like `visitor`, but only the page gives the address.
    async fn stranger(&self, email: &str) -> anyhow::Result<(SessionId, String, Person)> {
        let (new, visitor) = Person::visitor(&self.cluster, 2).await?;
        self.knows(&visitor, new.session, &[("email", email)]).await?;
        visitor.client.send(new.session, "hello").await?;
        self.ann.wait("it is ann's", |told| told.holder(new.session)).await?;
        Ok((new.session, new.token, visitor))
    }

    /// Like `visitor`, for Zoë with zoe@example.org.
    async fn proven_visitor(&self) -> anyhow::Result<(SessionId, String, Person)> {
        self.proven(("u17", "Zoë", "zoe@example.org")).await
    }

    async fn proven(&self, who: (&str, &str, &str)) -> anyhow::Result<(SessionId, String, Person)> {
        let identity = json!({ "identity": { "token": super::visitors::token_of(&self.key, who, who.0) } });
        let new = done_by_any(&self.cluster, "", "POST", &format!("/v1/sites/{SITE}/visitors"), Some(identity)).await?;
        let text = |name: &str| new[name].as_str().map(str::to_owned).context("a field is missing");
        let (session, token) = (text("session")?.parse()?, text("token")?);
        let me = Party::Visitor(text("visitor")?.parse()?);
        let visitor = Person::start(Config::new(self.cluster.clients_from(2), token.clone(), me));
        visitor.client.send(session, "hello").await?;
        self.ann.wait("it is ann's", |told| told.holder(session)).await?;
        Ok((session, token, visitor))
    }

    async fn knows(&self, visitor: &Person, session: SessionId, facts: &[(&str, &str)]) -> anyhow::Result<()> {
        let facts = facts.iter().map(|(name, value)| ((*name).to_owned().into(), (*value).to_owned().into()));
        visitor.client.about(About { session, team: None, facts: facts.collect(), channel: Channel::WEB }).await?;
        Ok(())
    }

    /// Returns the e-mails that the server accepted for an address, one per Message-ID. Repetitions must have the same text.
    fn taken_for(&self, to: &str) -> anyhow::Result<Vec<Read>> {
        let mut found: BTreeMap<String, Read> = BTreeMap::new();
        for came in self.server.taken() {
            let read = read(&came)?;
            ensure!(came.from == "chat@everdesk.example", "{came:?}");
            if read.to == [to] {
                let known = found.entry(read.id.clone()).or_insert_with(|| read.clone());
                ensure!(known.text == read.text && known.subject == read.subject, "{known:?} is not {read:?}");
            }
        }
        Ok(found.into_values().collect())
    }

    async fn until_taken(&self, to: &str, count: usize) -> anyhow::Result<Vec<Read>> {
        let came = wait::until("the e-mails came", MAIL_WITHIN, async || {
            self.taken_for(to).ok().filter(|taken| taken.len() >= count)
        });
        came.await.with_context(|| format!("{to}: {:?}", self.server.came().len()))
    }

    async fn leader(&self, session: SessionId) -> anyhow::Result<u64> {
        let overview = self.cluster.overview().await?;
        let shard = Target::Session(session).shard(overview.data_shards().count() as u32).to_string();
        let found = wait::until("the shard has a leader", SOON, async || {
            let text = self.cluster.command(&["admin", "shards", "show", &shard, "--json"], "").await.ok()?;
            let view: Value = serde_json::from_str(&text).ok()?;
            view["leader"].as_str()?.trim_start_matches('n').parse::<u64>().ok()
        });
        found.await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_missed_message_is_told_in_one_e_mail_while_leaders_die_and_the_server_fails() -> anyhow::Result<()> {
    let mut post = Post::start().await?;
    let attempts = parking_lot::Mutex::new(BTreeMap::<_, u32>::new());
    post.server.decide(move |came, at| {
        let id = read(came).ok().map(|read| read.id);
        let attempt = *attempts.lock().entry(id).and_modify(|count| *count += 1).or_insert(1);
        match at % 6 {
            // Pauses double, so an e-mail that fails more often would come after `MAIL_WITHIN`.
            _ if attempt > 2 => Verdict::Take,
            0 => Verdict::Say("451 later"),
            1 => Verdict::TakeAndReset,
            2 => Verdict::Reset,
            // Longer than a node waits.
            5 if at < 6 => Verdict::Stall(Duration::from_secs(60)),
            _ => Verdict::Take,
        }
    });
    let mut sessions = Vec::new();
    for at in 0..4 {
        let email = format!("visitor{at}@example.com");
        let (session, _, visitor) = post.visitor(&email).await?;
        // The visitor closes the page.
        drop(visitor);
        sessions.push((session, email));
    }
    let rounds = 3;
    for round in 0..rounds {
        for (session, _) in &sessions {
            for part in ["first", "second"] {
                post.ann.client.send(*session, format!("round {round}, {part} part")).await?;
            }
        }
        let victim = post.leader(sessions[round].0).await?;
        post.cluster.kill(victim);
        wait::pause(MISSED_AFTER * 2).await;
        post.cluster.restart(&[victim]).await?;
    }
    for (session, email) in &sessions {
        let all = wait::until("every message was told", MAIL_WITHIN, async || {
            let taken = post.taken_for(email).ok()?;
            let is_told = |text: &str| taken.iter().any(|read| read.text.contains(text));
            let all = (0..rounds)
                .all(|round| ["first", "second"].iter().all(|part| is_told(&format!("round {round}, {part} part"))));
            all.then_some(taken)
        });
        let taken = all.await.with_context(|| format!("{session}: {:?}", post.taken_for(email)))?;
        for round in 0..rounds {
            for part in ["first", "second"] {
                let text = format!("round {round}, {part} part");
                let told = taken.iter().filter(|read| read.text.contains(&text)).count();
                ensure!(told == 1, "{text} stands in {told} e-mails: {taken:#?}");
            }
        }
        ensure!(taken.iter().all(|read| read.subject == "New messages from The shop"), "{taken:?}");
    }
    // E-mails that the server accepted without an answer are sent again, after pauses that have grown meanwhile.
    post.server.decide(|_, _| Verdict::Take);
    let empty = wait::until("nothing waits", MAIL_WITHIN * 3, async || {
        let queue = post.done("GET", "/v1/mail/queue", None).await.ok()?;
        (queue["total"] == 0 && queue["partial"] == false).then_some(())
    });
    empty.await?;
    let ids: BTreeSet<String> = post.server.came().iter().filter_map(|came| Some(read(came).ok()?.id)).collect();
    ensure!(ids.len() < post.server.came().len(), "nothing was tried twice: the test shows nothing");
    post.ann.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_has_read_or_is_there_or_wants_none_gets_no_e_mail() -> anyhow::Result<()> {
    let post = Post::start().await?;
    let (reader, _, reads) = post.visitor("reads@example.com").await?;
    let (stayer, _, stays) = post.visitor("stays@example.com").await?;
    let (goer, _, goes) = post.visitor("goes@example.com").await?;
    let (answerer, _, answers) = post.visitor("answers@example.com").await?;
    for session in [reader, stayer, goer, answerer] {
        post.ann.client.send(session, "did you see this?").await?;
    }
    // A visitor who answers has read the message, whatever their page says before it closes.
    answers.client.send(answerer, "yes, thank you").await?;
    drop(answers);
    let seen = |told: &chaos_tests::person::Told| told.events.last().map(|event| event.seq);
    let head = reads.wait("it is there", |told| seen(told).filter(|seq| *seq >= 4)).await?;
    reads.client.cursor(reader, Some(head), Some(head)).await?;
    drop((reads, goes));
    let told = post.until_taken("goes@example.com", 1).await?;
    ensure!(told.len() == 1 && told[0].text.contains("did you see this?"), "{told:?}");
    // While a page is open, even if nobody looks at it, no e-mail is sent.
    wait::pause(MISSED_AFTER).await;
    ensure!(post.taken_for("stays@example.com")?.is_empty(), "the page is open");
    drop(stays);
    post.until_taken("stays@example.com", 1).await?;
    ensure!(post.taken_for("reads@example.com")?.is_empty(), "they have read it");
    ensure!(post.taken_for("answers@example.com")?.is_empty(), "they have answered it");
    // The visitor unsubscribes. Neither opening the address nor a wrong key changes anything.
    let at = told[0].text.find("/v1/unsubscribe/").context("no address to stop them")?;
    let path = told[0].text[at..].split_whitespace().next().context("no address")?.to_owned();
    ensure!(post.ask("", "GET", &path, None).await?.status == 200);
    let wrong = format!("{}0", &path[..path.len() - 1]);
    if wrong != path {
        ensure!(post.ask("", "POST", &wrong, None).await?.status == 404);
    }
    post.ann.client.send(goer, "and this?").await?;
    post.until_taken("goes@example.com", 2).await?;
    let stopped = post.ask("", "POST", &path, None).await?;
    ensure!(stopped.status == 200, "{} {}", stopped.status, stopped.text());
    post.ann.client.send(goer, "nobody hears this").await?;
    let (marker, _, last) = post.visitor("marker@example.com").await?;
    drop(last);
    post.ann.client.send(marker, "a later one").await?;
    post.until_taken("marker@example.com", 1).await?;
    ensure!(post.taken_for("goes@example.com")?.len() == 2, "they wanted no more");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_left_while_the_site_is_closed_comes_to_its_people_in_one_e_mail_with_one_set_of_headers()
-> anyhow::Result<()> {
    let post = Post::start().await?;
    let hours = r#"{"zone":"Asia/Shanghai","days":[{"date":"2099-01-01","open":[{"from":"09:00","to":"18:00"}]}]}"#;
    post.cluster.command(&["admin", "desks", "set-rules", SITE, "--hours", hours, "--json"], "").await?;
    let closed = wait::until("it is closed", SOON, async || {
        let state = post.ask("", "GET", &format!("/v1/sites/{SITE}"), None).await.ok()?;
        json_of(&state).ok().filter(|state| state["open"] == false)
    });
    closed.await?;
    let names =
        ["Bea", "=?utf-8?q?Bea=0D=0ABcc:_victim@example.com?=", "\u{202e}aeB, <mallory@example.com>", "访客 🙂"];
    let mut usual = None;
    for (at, name) in names.into_iter().enumerate() {
        let (new, visitor) = Person::visitor(&post.cluster, at).await?;
        post.knows(&visitor, new.session, &[("email", "bea@example.com"), ("name", name)]).await?;
        visitor.client.send(new.session, format!("{at}: are you there?")).await?;
        visitor.client.send(new.session, "Bcc: victim@example.com\r\n\r\n.\r\nQUIT").await?;
        let taken = post.until_taken("desk@shop.example", at + 1).await?;
        let mine: Vec<&Read> = taken.iter().filter(|read| read.id.contains(&new.session.to_string())).collect();
        ensure!(mine.len() == 1, "{taken:#?}");
        ensure!(mine[0].text.contains(&format!("{at}: are you there?")) && mine[0].text.contains("QUIT"), "{mine:?}");
        let came = post.server.taken().pop().context("it came")?;
        ensure!(came.to == ["desk@shop.example"], "{:?}", came.to);
        let parsed = MessageParser::default().parse(&came.text).context("it is no e-mail")?;
        ensure!(parsed.reply_to().and_then(|to| to.first()?.address()) == Some("bea@example.com"));
        let headers: Vec<String> = parsed.headers().iter().map(|header| header.name().to_owned()).collect();
        ensure!(usual.get_or_insert_with(|| headers.clone()) == &headers, "{name}: {headers:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transcript_is_read_printed_and_sent_and_what_no_server_takes_is_shown_and_sent_after_all()
-> anyhow::Result<()> {
    let post = Post::start().await?;
    let (session, token, visitor) = post.proven_visitor().await?;
    post.ann.client.send(session, "<b>good day</b>").await?;
    let note = json!({ "note": { "text": "between us" } });
    post.done("POST", &format!("/v1/conversations/{session}/events"), Some(note)).await?;
    // The visitor's own token opens the transcript, and no other.
    let page = post.ask(&token, "GET", "/v1/visitors/transcript", None).await?;
    ensure!(page.status == 200 && page.text().contains("&lt;b&gt;good day&lt;/b&gt;"), "{}", page.text());
    ensure!(page.text().contains("@media print") && !page.text().contains("between us"), "{}", page.text());
    let json = json_of(&post.ask(&token, "GET", "/v1/visitors/transcript?format=json", None).await?)?;
    ensure!(json["lines"].as_array().map(Vec::len) == Some(2) && json["lines"][1]["from"] == "The shop", "{json}");
    let other_end = if token.ends_with('x') { "y" } else { "x" };
    for wrong in ["", post.owner.as_str(), &format!("{}{other_end}", &token[..token.len() - 1])] {
        let refused = post.ask(wrong, "GET", "/v1/visitors/transcript", None).await?;
        ensure!(refused.status == 401, "{} {}", refused.status, refused.text());
    }
    // The server refuses permanently.
    post.server.decide(|_, _| Verdict::Say("550 no such mailbox"));
    let ordered = post.ask(&token, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?;
    ensure!(ordered.status == 202, "{} {}", ordered.status, ordered.text());
    let dead = wait::until("it is dead", MAIL_WITHIN, async || {
        let queue = post.done("GET", "/v1/mail/queue", None).await.ok()?;
        queue["emails"].as_array()?.iter().find(|email| email["state"] == "dead").cloned()
    });
    let dead = dead.await?;
    ensure!(dead["why"].as_str().is_some_and(|why| why.contains("550")) && dead["kind"] == "transcript", "{dead}");
    post.server.decide(|_, _| Verdict::Take);
    post.done("POST", &format!("/v1/mail/queue/{session}/{}/retry", dead["number"]), None).await?;
    let taken = post.until_taken("zoe@example.org", 1).await?;
    ensure!(taken[0].text.contains("<b>good day</b>") && !taken[0].text.contains("between us"), "{taken:?}");
    // The owner can send it to somebody else.
    let to = json!({ "to": "boss@example.com" });
    post.done("POST", &format!("/v1/conversations/{session}/transcript/mail"), Some(to)).await?;
    post.until_taken("boss@example.com", 1).await?;
    // A visitor cannot send it to another address. If only the page gave the address, the visitor cannot have it sent at all.
    for to in ["boss@example.com", "a@b.example\r\nBcc: c@d.example"] {
        let body = json!({ "to": to });
        let refused = post.ask(&token, "POST", "/v1/visitors/transcript/mail", Some(body)).await?;
        ensure!(refused.status == 400, "{}", refused.text());
    }
    let (_, strangers, _stranger) = post.stranger("victim@example.com").await?;
    let refused = post.ask(&strangers, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?;
    ensure!(refused.status == 409, "{}", refused.text());
    // Requests are limited to what a person needs.
    let mut statuses = Vec::new();
    for _ in 0..3 {
        statuses.push(post.ask(&token, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?.status);
    }
    ensure!(statuses.last() == Some(&429), "{statuses:?}");
    let tested = post.done("POST", "/v1/mail/test", Some(json!({ "to": "olga@example.com" }))).await?;
    ensure!(tested["sent"] == true && post.taken_for("olga@example.com")?.len() == 1, "{tested}");
    visitor.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_account_loses_no_e_mail_and_is_the_first_thing_that_operators_are_told() -> anyhow::Result<()> {
    let post = Post::start().await?;
    let (session, _, _visitor) = post.visitor("bea@example.com").await?;
    // The answer of Postfix and Microsoft 365 to an account that may not send.
    post.server.refuse(Some(("MAIL", "550 5.7.60 client does not have permissions to send as this sender")));
    let path = format!("/v1/conversations/{session}/transcript/mail");
    post.done("POST", &path, Some(json!({}))).await?;
    let told = wait::until("operators are told", SOON, async || {
        let text = post.cluster.command(&["status"], "").await.ok()?;
        text.lines().next().filter(|line| line.starts_with("DEGRADED") && line.contains("5.7.60")).map(str::to_owned)
    });
    println!("{}", told.await?);
    let leader = post.leader(session).await?;
    ensure!(post.cluster.figure(leader, "chat_email_account_refused").await? > 0.0, "no alert fires");
    let queue = post.done("GET", "/v1/mail/queue", None).await?;
    ensure!(queue["total"] == 1 && queue["emails"][0]["state"] == "waits", "{queue}");
    post.server.refuse(None);
    post.until_taken("bea@example.com", 1).await?;
    let ended = wait::until("the warning ends", SOON, async || {
        let text = post.cluster.command(&["status"], "").await.ok()?;
        (!text.contains("5.7.60")).then_some(())
    });
    ended.await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_answer_holds_up_no_other_e_mail_and_doubles_none() -> anyhow::Result<()> {
    /// A node waits this long only for the answer to the text of an e-mail.
    const LATE: Duration = Duration::from_secs(65);
    let post = Post::start().await?;
    let (session, _, _visitor) = post.visitor("slow@example.com").await?;
    post.server.decide(|came, _| match came.to == ["slow@example.com"] {
        true => Verdict::TakeLate(LATE),
        false => Verdict::Say("554 5.7.1 this looks like spam"),
    });
    let path = format!("/v1/conversations/{session}/transcript/mail");
    post.done("POST", &path, Some(json!({}))).await?;
    wait::until("the text is there", SOON, async || (post.server.came().len() == 1).then_some(())).await?;
    // Another e-mail of the same shard. Its refusal must not be taken for the answer to the first one.
    post.done("POST", &path, Some(json!({ "to": "other@example.com" }))).await?;
    let refused = wait::until("the other one is dead", SOON, async || {
        let queue = post.done("GET", "/v1/mail/queue", None).await.ok()?;
        queue["emails"].as_array()?.iter().any(|email| email["state"] == "dead").then_some(())
    });
    refused.await?;
    let sent = wait::until("the slow one is known to be sent", LATE * 2, async || {
        let queue = post.done("GET", "/v1/mail/queue", None).await.ok()?;
        (queue["total"] == 1).then_some(())
    });
    sent.await?;
    let came = post.server.came().iter().filter(|came| came.to == ["slow@example.com"]).count();
    ensure!(came == 1, "it was sent {came} times");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transcript_holds_one_conversation_and_leaves_the_house_only_by_a_supervisor() -> anyhow::Result<()> {
    let post = Post::start().await?;
    let (session, _, visitor) = post.visitor("bea@example.com").await?;
    post.ann.client.send(session, "about your first order").await?;
    post.ann.client.close(session).await?;
    visitor.client.send(session, "now something else").await?;
    post.ann.wait("it is ann's again", |told| told.holder(session)).await?;
    let path = format!("/v1/conversations/{session}/transcript/mail");
    post.done("POST", &path, Some(json!({}))).await?;
    let last = post.until_taken("bea@example.com", 1).await?.remove(0);
    ensure!(last.text.contains("something else") && !last.text.contains("first order"), "{last:?}");
    post.done("POST", &path, Some(json!({ "conversation": 1 }))).await?;
    let both = post.until_taken("bea@example.com", 2).await?;
    ensure!(both.iter().any(|read| read.text.contains("first order") && !read.text.contains("something else")));

    let login = http::login(&post.cluster.node(1).client, SITE, "ann", PASSWORD).await?;
    let away = Some(json!({ "to": "ann@private.example" }));
    let refused = post.ask(&login.token, "POST", &path, away.clone()).await?;
    ensure!(refused.status == 403 && refused.text().contains("supervisor"), "{}", refused.text());
    ensure!(post.ask(&login.token, "POST", &path, Some(json!({}))).await?.status == 204);
    post.done("POST", &path, away).await?;
    let audit = post.done("GET", "/v1/audit", None).await?.to_string();
    ensure!(audit.contains("to ann@private.example") && audit.contains("to bea@example.com"), "{audit}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_that_only_the_page_gives_is_asked_before_anything_is_sent_there() -> anyhow::Result<()> {
    let post = Post::start().await?;
    let (session, _, visitor) = post.stranger("bea@example.com").await?;
    drop(visitor);
    post.ann.client.send(session, "your order has left").await?;
    let asked = post.until_taken("bea@example.com", 1).await?.remove(0);
    ensure!(!asked.text.contains("order"), "a stranger would read it: {asked:?}");
    post.ann.client.send(session, "and it has arrived").await?;
    wait::pause(MISSED_AFTER * 2).await;
    ensure!(post.taken_for("bea@example.com")?.len() == 1, "who does not answer is not asked again");
    let at = asked.text.find("/v1/confirm/").context("no address to confirm")?;
    let path = asked.text[at..].split_whitespace().next().context("no address")?;
    let other = path.replace("bea", "eve");
    ensure!(post.ask("", "POST", &other, None).await?.status == 404, "one proof is good for another address");
    ensure!(post.ask("", "GET", path, None).await?.status == 200);
    ensure!(post.ask("", "POST", path, None).await?.status == 200);
    let told = post.until_taken("bea@example.com", 2).await?;
    let all = |read: &Read| read.text.contains("has left") && read.text.contains("has arrived");
    ensure!(told.iter().any(all), "{told:?}");
    Ok(())
}
