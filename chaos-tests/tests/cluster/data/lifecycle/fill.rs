//! Stores a recognizable text (a marker) through every feature of the site `shop`. Invariant: every other system is a
//! mock on loopback.

use crate::accounts::passkeys;
use crate::bots::plugins;
use crate::bots::shop::{NODE_ARGS, Shop, Visitor};
use crate::channels::callbacks::Kind;
use crate::channels::mock::{Fault, Mock};
use crate::desk::attachments::{id_of, uploaded};
use crate::requests::push_subscription;
use crate::support::*;
use base64ct::{Base64UrlUnpadded, Encoding};
use cluster::shard::now_ms;
use everdesk_client::Config;
use everdesk_client::encryption::{DeviceKey, KeyringApi, SigningKey, Suite};
use harness::http::Connection;
use harness::person::Person;
use harness::receiver::{self, Receiver};
use harness::smtp::{SmtpServer, Verdict};
use proto::client::Party;
use proto::client::http::VisitorCreated;
use ring::hmac;

/// A site with all markers.
pub struct Filled {
    pub shop: Shop,
    /// The ID of each visitor who has markers.
    pub visitors: Vec<String>,
    /// The token and path of the requests that show the markers.
    pub reads: Vec<(String, String)>,
    /// The path and body of a write that was sent with an idempotency key.
    pub retry: (String, Value),
    /// The session with an undelivered message.
    pub undelivered: String,
    /// The session with an email that was left out.
    pub left_out: String,
    receiver: Receiver,
    platform: Mock,
    smtp: SmtpServer,
}

fn text(value: &Value) -> anyhow::Result<String> {
    value.as_str().map(str::to_owned).with_context(|| format!("{value} is not a string"))
}

impl Filled {
    /// Starts one node with days of two seconds.
    pub async fn start(flags: &[&str]) -> anyhow::Result<Filled> {
        let (smtp, receiver) = (SmtpServer::start().await?, Receiver::start("127.0.0.1").await?);
        let url = smtp.url();
        let mail = ["--smtp-url", url.as_str(), "--mail-from", "chat@shop.example"];
        let tuning = ["--retention-day-s", "2", "--rate-limits", "off"];
        let cluster = Cluster::start_with(1, &[&NODE_ARGS[..], &mail, &tuning, flags].concat()).await?;
        admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
        let (shop, platform) = (Shop::on(cluster, "shop").await?, Mock::start(Kind::Api).await?);
        // The tests decide when files leave the nodes.
        shop.put("/v1/settings", json!({ "archive_files_after_hours": null })).await?;
        let (visitors, reads, retry, undelivered, left_out) = Default::default();
        let mut filled = Filled { shop, visitors, reads, retry, undelivered, left_out, receiver, platform, smtp };
        Box::pin(filled.settings()).await?;
        Box::pin(filled.web_visitor()).await?;
        Box::pin(filled.verified_visitor()).await?;
        Box::pin(filled.channel_user()).await?;
        Box::pin(filled.email_sender()).await?;
        Box::pin(filled.oauth_mailbox()).await?;
        Box::pin(filled.imported_customer()).await?;
        Box::pin(filled.import()).await?;
        Box::pin(filled.bot()).await?;
        Box::pin(filled.accounts()).await?;
        filled.shop.wait_for("/v1/webhooks/crm", |webhook| webhook["dead"] == 1).await?;
        for path in ["customers", "inbox?state=closed", "search?q=parcel", "channel-accounts", "audit?limit=1000"] {
            filled.show(format!("/v1/{path}"));
        }
        Ok(filled)
    }

    fn show(&mut self, path: String) {
        self.reads.push((self.shop.owner.token.clone(), path));
    }

    fn address(&self) -> String {
        self.shop.cluster.node(1).client.clone()
    }

    /// Closes the session's conversation if it has one, and lists its visitor.
    async fn add_visitor(&mut self, session: &str) -> anyhow::Result<()> {
        let path = format!("/v1/conversations/{session}");
        let conversation = self.shop.get(&path).await?;
        if conversation["state"] != "closed" {
            self.shop.post(&format!("{path}/close"), json!({})).await?;
        }
        let visitor = text(&conversation["visitor"])?;
        self.show(format!("/v1/visitors/{visitor}/export?notes=true&third_parties=true"));
        self.show(format!("{path}/events?limit=200"));
        self.show(format!("/v1/tickets?sessions={session}"));
        self.visitors.push(visitor);
        Ok(())
    }

    async fn settings(&mut self) -> anyhow::Result<()> {
        let files = json!({ "files": [{ "name": "a1B2c3D4e5.txt", "content": "0123456789abcdef" }] });
        call_ok(&self.shop.cluster, &self.shop.owner.token, "PUT", "/v1/wechat-files", Some(files)).await?;
        self.receiver.answer(|delivery, _| match delivery.body["event"]["text"] == "zqletterx" {
            true => receiver::Answer::Status(422, String::new()),
            false if delivery.text.contains("code=consent") => {
                receiver::Answer::Json(json!({ "access_token": "a", "refresh_token": "zqoauthx", "expires_in": 3_600 }))
            }
            false => receiver::Answer::Accept,
        });
        let url = format!("http://{}/zqwebhookx", self.receiver.address);
        let module = plugins::module("global.get 0", &[json!({ "actions": [{ "note": "zqpluginx" }] })])?;
        let stored = self.shop.upload("/v1/plugins/sync/module", &module).await?;
        ensure!(stored.status == 200, "{}", stored.text());
        self.shop.put("/v1/teams/t2", json!({ "name": "zqteamx" })).await?;
        self.show("/v1/desk".to_owned());
        for (path, body) in [
            ("/v1/webhooks/crm", json!({ "url": url, "kinds": ["message"], "give_up_s": 1 })),
            ("/v1/rules", json!({ "routes": [{ "when": [{ "fact": "plan", "is": ["zqrulex"] }], "team": "t2" }] })),
            ("/v1/plugins/sync", json!({ "on": false, "secrets": { "KEY": "zqsecretx" } })),
            ("/v1/mail", json!({ "on": true, "sender": "zqsenderx", "base_url": "https://chat.shop.example" })),
        ] {
            self.shop.put(path, body).await?;
            self.show(path.to_owned());
        }
        let action = json!({ "url": format!("http://{}/zqactionx/", self.address()) + "{{identity.user}}" });
        self.shop.put("/v1/bot-actions/orders", action).await?;
        self.show("/v1/bot-actions".to_owned());
        let flow = json!({ "questions": ["Track my order"], "call": "orders", "answer": "zqflowx" });
        self.shop.put("/v1/knowledge/Tracking", flow).await?;
        self.show("/v1/knowledge/Tracking".to_owned());
        let when = json!([{ "fact": "text", "contains": "zqautomationx" }]);
        let rule = json!({ "trigger": "visitor_message", "when": when, "actions": [{ "label": "seen" }] });
        self.shop.put("/v1/automations/mark", rule).await?;
        self.show("/v1/automations".to_owned());
        // The node has no such page, so the stored run names it in an error.
        let source = json!({ "url": format!("http://{}/v1/zqsourcex", self.address()) });
        self.shop.put("/v1/knowledge-sources/shop", source).await?;
        self.shop.wait_for("/v1/knowledge-sources", |list| list["sources"][0]["running"] == false).await?;
        self.show("/v1/knowledge-sources".to_owned());
        // With a key, the response is stored too.
        let (path, entry) = ("/v1/knowledge/Gifts", json!({ "questions": ["Do you wrap?"], "answer": "zqknowledgex" }));
        let saved =
            call_with_key(&self.address(), &self.shop.owner.token, "PUT", path, Some(&entry), Some("k")).await?;
        ensure!(saved.status < 300, "{}", saved.text());
        self.show(path.to_owned());
        Ok(())
    }

    /// A visitor with a form answer, messages, a note, files, contact details, and an earlier session.
    async fn web_visitor(&mut self) -> anyhow::Result<()> {
        let (address, visitor) = (self.address(), self.shop.visitor_with(&[("topic", "zqformx")]).await?);
        visitor.send("parcel zqmessagex").await?;
        visitor.send("zqletterx").await?;
        self.shop.post(&visitor.path("/events"), json!({ "note": { "text": "zqnotex" } })).await?;
        for marker in ["zqfilex", "zqunsentx"] {
            let path = format!("/v1/attachments?name={marker}.txt");
            let file = uploaded(&address, &visitor.created.token, &path, "", marker.as_bytes()).await?;
            self.reads.push((String::new(), text(&file["url"])?));
            if marker == "zqfilex" {
                visitor.person.client.send_files(visitor.session, "", vec![id_of(&file)?]).await?;
            }
        }
        self.retry = (format!("/v1/customers/{}", visitor.session), json!({ "name": "zqcustomerx" }));
        let (path, body) = &self.retry;
        let saved = call_with_key(&address, &self.shop.owner.token, "PUT", path, Some(body), Some("retry")).await?;
        ensure!(saved.status == 200, "{}", saved.text());

        let earlier = self.shop.visitor().await?;
        earlier.send("zqmergedx").await?;
        earlier.close().await?;
        self.shop.post(&format!("/v1/customers/{}/merge", earlier.session), json!({ "into": visitor.session })).await?;
        self.show(earlier.path("/events"));
        self.add_visitor(&visitor.session.to_string()).await
    }

    /// A verified visitor, whose transcript waits in the email queue because the mail server refuses it.
    async fn verified_visitor(&mut self) -> anyhow::Result<()> {
        let created = call_ok(&self.shop.cluster, &self.shop.owner.token, "PUT", "/v1/identity-keys/one", None).await?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, &Base64UrlUnpadded::decode_vec(&text(&created["secret"])?)?);
        let claims = json!({
            "sub": "u1", "aud": "shop", "exp": now_ms() / 1_000 + 600, "jti": "1",
            "name": "zqidentityx", "email": "zqrecipientx@example.org",
        });
        let parts = [json!({ "alg": "HS256" }), claims];
        let signed = parts.map(|part| Base64UrlUnpadded::encode_string(part.to_string().as_bytes())).join(".");
        let signature = Base64UrlUnpadded::encode_string(hmac::sign(&key, signed.as_bytes()).as_ref());
        let body = json!({ "identity": { "token": format!("{signed}.{signature}") } });
        let created = call_ok(&self.shop.cluster, "", "POST", "/v1/sites/shop/visitors", Some(body)).await?;
        let created: VisitorCreated = serde_json::from_value(created)?;
        let config = Config::new(vec![self.address()], created.token.clone(), Party::Visitor(created.visitor));
        let visitor = Visitor { session: created.session, created, person: Person::start(config) };
        visitor.send("Hello").await?;
        self.smtp.decide(|email, _| match email.to == ["zqrecipientx@example.org"] {
            true => Verdict::Reply("550 no such mailbox: zqrecipientx@example.org"),
            false => Verdict::Accept,
        });
        let path = "/v1/visitors/transcript/mail";
        let queued = self.shop.request(&visitor.created.token, "POST", path, json!({})).await?;
        ensure!(queued.status == 202, "{}", queued.text());
        self.shop.wait_for("/v1/mail/queue", |queue| queue.to_string().contains("\"dead\"")).await?;
        self.show("/v1/mail/queue".to_owned());
        // These write audit entries, which must not have the address.
        let sent =
            self.shop.request(&self.shop.owner.token, "POST", &visitor.path("/transcript/mail"), json!({})).await?;
        ensure!(sent.status == 204, "{}", sent.text());
        let denied = "/v1/keys/reports?q=zqrecipientx";
        let key = create_key(&self.address(), &self.shop.owner.token, "reports", &["reports:read"]).await?;
        ensure!(call_any(&self.shop.cluster, &key, "DELETE", denied, None).await?.status == 403);
        let has_both =
            |log: &Value| ["to z***@example.org", "key:reports"].iter().all(|part| log.to_string().contains(part));
        self.shop.wait_for("/v1/audit?limit=1000", has_both).await?;
        self.add_visitor(&visitor.session.to_string()).await
    }

    /// A user of a platform, to whom a reply could not be delivered.
    async fn channel_user(&mut self) -> anyhow::Result<()> {
        self.shop.put("/v1/channel-accounts/api", self.platform.account()).await?;
        let user = json!({ "id": "zqhandlex", "name": "zqhandlex" });
        let body = json!({ "type": "message", "id": "m1", "user": user, "text": "zqchannelx" });
        self.platform.sign(&body.to_string(), now_ms() / 1_000)?.deliver(&[self.address()], 0).await?;
        let inbox = self.shop.wait_for("/v1/inbox?channel=api", |inbox| inbox["lines"][0].is_object()).await?;
        let session = text(&inbox["lines"][0]["session"])?;
        self.platform.state().faults.push_back(Fault::Refuse);
        let key = create_key(&self.address(), &self.shop.owner.token, "replies", &["conversations:write"]).await?;
        let path = format!("/v1/conversations/{session}/events");
        call_ok(&self.shop.cluster, &key, "POST", &path, Some(json!({ "text": "Sorry" }))).await?;
        self.shop.wait_for("/v1/channel-accounts", |list| list.to_string().contains(&session)).await?;
        self.add_visitor(&session).await?;
        self.undelivered = session;
        Ok(())
    }

    async fn email_sender(&mut self) -> anyhow::Result<()> {
        let account = json!({ "platform": "email", "fields": { "address": "support@shop.example" } });
        self.shop.put("/v1/channel-accounts/support", account).await?;
        let key = create_key(&self.address(), &self.shop.owner.token, "mail", &["mail:receive"]).await?;
        let bearer = format!("Bearer {key}");
        let headers = [("Authorization", bearer.as_str()), ("Content-Type", "message/rfc822")];
        let email = b"From: zqaddressx@example.org\r\nTo: zqheaderx <support@shop.example>\r\nSubject: zqsubjectx\r\n\
            Message-ID: <1@example.org>\r\n\r\nzqemailx\r\n";
        let mut connection = Connection::open(&self.address()).await?;
        let received = json_of(&connection.request("POST", "/v1/mail/inbound/mime", &headers, email).await?)?;
        let session = text(&received["session"])?;
        let away = b"From: zqaddressx@example.org\r\nTo: support@shop.example\r\nAuto-Submitted: auto-replied\r\n\
            Subject: Away\r\nMessage-ID: <2@example.org>\r\n\r\nzqleftoutx\r\n";
        let ignored = json_of(&connection.request("POST", "/v1/mail/inbound/mime", &headers, away).await?)?;
        ensure!(ignored["ignored"].is_string(), "{ignored}");
        let sender = text(&self.shop.get(&format!("/v1/conversations/{session}/emails")).await?["thread"]["parent"])?;
        self.shop.wait_for("/v1/channel-accounts", |list| list.to_string().contains(&sender)).await?;
        self.add_visitor(&session).await?;
        self.add_visitor(&sender).await?;
        self.show("/v1/filtered-emails".to_owned());
        self.left_out = sender;
        Box::pin(self.email_thread(&headers)).await
    }

    /// A thread with a colleague in Cc, and a marker that only its HTML has.
    async fn email_thread(&mut self, headers: &[(&str, &str)]) -> anyhow::Result<()> {
        let fields = json!({ "address": "orders@shop.example" });
        self.shop.put("/v1/channel-accounts/orders", json!({ "platform": "email", "fields": fields })).await?;
        let email = b"From: mia@example.org\r\nTo: orders@shop.example\r\nCc: zqccx@example.org\r\nSubject: Lamp\r\n\
            Message-ID: <3@example.org>\r\nContent-Type: text/html\r\n\r\n<p title=\"zqhtmlx\">Hello</p>\r\n";
        let mut connection = Connection::open(&self.address()).await?;
        let received = json_of(&connection.request("POST", "/v1/mail/inbound/mime", headers, email).await?)?;
        let session = text(&received["session"])?;
        let path = format!("/v1/conversations/{session}/emails");
        let html_url = text(&self.shop.get(&path).await?["emails"][0]["html_url"])?;
        self.reads.push((String::new(), html_url));
        self.show(path);
        self.add_visitor(&session).await
    }

    /// A row of a CSV file, as the console imports it.
    async fn imported_customer(&mut self) -> anyhow::Result<()> {
        let row = json!({ "name": "zqcsvx", "email": "imogen@example.org" });
        self.shop.put("/v1/customers", json!({ "customers": [row] })).await?;
        let found = self.shop.wait_for("/v1/customers?q=imogen@example.org", |page| page["customers"][0].is_object());
        let session = text(&found.await?["customers"][0]["session"])?;
        self.add_visitor(&session).await
    }

    /// A mailbox with a refresh token. The webhook's receiver is its provider.
    async fn oauth_mailbox(&self) -> anyhow::Result<()> {
        let fields =
            json!({ "address": "sales@shop.example", "oauth": "microsoft", "client_id": "app", "client_secret": "s" });
        let account = json!({ "platform": "email", "base_url": self.receiver.url(), "fields": fields });
        self.shop.put("/v1/channel-accounts/sales", account).await?;
        let grant =
            json!({ "code": "consent", "redirect_uri": "https://chat.shop.example/admin/", "code_verifier": "v" });
        let result = self.shop.post("/v1/channel-accounts/sales/authorize", grant).await?;
        ensure!(result["ok"] == true, "{result}");
        Ok(())
    }

    /// An imported conversation, and the report of another import.
    async fn import(&mut self) -> anyhow::Result<()> {
        let message =
            json!({ "line": 2, "cid": "m1", "at_ms": now_ms() - 1_000, "is_customer": true, "text": "zqimportedx" });
        let item = json!({ "line": 1, "conversation": { "id": "1" }, "messages": [message], "is_last": true });
        let stored = self.shop.post("/v1/imports", json!({ "source": "crm", "items": [item] })).await?;
        ensure!(stored["rejected"] == json!([]), "{stored}");
        let progress =
            json!({ "messages": 0, "messages_done": 0, "rejected_count": 0, "rejected": [], "finished": true });
        self.shop.post("/v1/imports", json!({ "source": "zqreportx", "progress": progress })).await?;
        self.show("/v1/imports".to_owned());
        self.add_visitor(&text(&stored["sessions"][0])?).await
    }

    /// A question in the review queue, and an experiment.
    async fn bot(&mut self) -> anyhow::Result<()> {
        self.shop.add_entries().await?;
        self.shop.set_bot("helper", json!({})).await?;
        let visitor = self.shop.visitor().await?;
        self.shop.ask(&visitor, "Does zqreviewx shrink?").await?;
        self.shop.post(&visitor.path("/takeover"), Value::Null).await?;
        self.shop.post(&visitor.path("/events"), json!({ "text": "Only a little." })).await?;
        visitor.close().await?;
        self.shop.wait_for("/v1/reviews", |queue| queue.to_string().contains("zqreviewx")).await?;
        self.show("/v1/reviews".to_owned());
        let variants = json!([{ "name": "old", "percent": 0 }, { "name": "new", "percent": 100, "bot": "helper" }]);
        self.shop.put("/v1/experiments/welcome", json!({ "goal": "zqgoalx", "variants": variants })).await?;
        self.show("/v1/experiments".to_owned());
        self.add_visitor(&visitor.session.to_string()).await
    }

    /// A display name, personal items, a passkey, a push subscription and a device for end-to-end encryption.
    async fn accounts(&mut self) -> anyhow::Result<()> {
        let (address, (id, tom)) = (self.address(), add_account(&self.shop.cluster, "shop", "tom", "agent").await?);
        call_ok(&self.shop.cluster, &tom, "PUT", "/v1/me/profile", Some(json!({ "name": "zqprofilex" }))).await?;
        self.show(format!("/v1/agents/{id}/profile"));
        for (list, body) in [
            ("/v1/canned", json!({ "text": "zqcannedx", "mine": true })),
            ("/v1/views", json!({ "filters": { "q": "zqviewx" }, "mine": true })),
        ] {
            call_ok(&self.shop.cluster, &tom, "PUT", &format!("{list}/mine"), Some(body)).await?;
            self.reads.push((tom.clone(), list.to_owned()));
        }
        let password = Some(json!({ "password": PASSWORD }));
        let confirmed = call_ok(&self.shop.cluster, &tom, "POST", "/v1/me/sign-in/confirm", password).await?;
        let added = passkeys::register_named(&address, passkeys::DOMAIN, &tom, &confirmed, "zqfactorx").await?;
        ensure!(added.status < 300, "{}", added.text());
        self.reads.push((tom, "/v1/me/sign-in".to_owned()));

        self.shop.put("/v1/me/push", push_subscription(&format!("http://{}/zqpushx", self.receiver.address))).await?;
        let api = KeyringApi::new(&address, &self.shop.owner.token);
        let keyring = api.add_key(&SigningKey::generate(Suite::P256).next_site_key(&api.get().await?)?).await?;
        api.add_device("zqdevicex", &DeviceKey::generate(&keyring, self.shop.owner.id)?).await?;
        self.show("/v1/end-to-end".to_owned());
        Ok(())
    }
}
