//! Tests that clients of both suites detect tampering by a node.

use super::*;
use proto::client::{Content, Event, EventKind, Party};
use proto::ids::{AgentId, SessionId, VisitorId};
use proto::model::end_to_end::{AgentDevice, Binary, Envelope};

const SESSION: SessionId = SessionId(7);
const ANN: AgentId = AgentId(17);
const VISITOR: Party = Party::Visitor(VisitorId(1));

struct Site {
    owner: SigningKey,
    keyring: Keyring,
    device: DeviceKey,
}

impl Site {
    fn new(suite: Suite) -> Site {
        let owner = SigningKey::generate(suite);
        let new = owner.next_site_key(&Keyring::default()).unwrap();
        let (suite, signing_key, keys) = (Some(suite), Some(new.signing_key), vec![new.key]);
        let mut keyring = Keyring { enabled: true, suite, signing_key, keys, ..Keyring::default() };
        let device = DeviceKey::generate(&keyring, ANN).unwrap();
        let public_key = device.public_key().clone();
        keyring.devices.push(AgentDevice { device: 1, agent: ANN, name: "Laptop".into(), public_key, approval: None });
        Site { owner, keyring, device }
    }

    fn approve(&mut self) -> SiteSecrets {
        self.keyring.devices[0].approval =
            Some(self.owner.approve(&self.keyring, &self.device.fingerprint()).unwrap().1);
        self.device.unlock(&self.keyring).unwrap()
    }

    fn visitor(&self) -> VisitorSession {
        let mut visitor = VisitorSession::new(SESSION, &self.owner.fingerprint());
        visitor.start_conversation(&self.keyring.published().unwrap()).unwrap();
        visitor
    }
}

fn sites() -> [Site; 2] {
    [Suite::P256, Suite::Sm].map(Site::new)
}

fn event(seq: u64, from: Party, content: Result<Content<'static>, Error>) -> Event<'static> {
    let Ok(Content::Encrypted { envelope, .. }) = content else { panic!("not encrypted") };
    Event { session: SESSION, seq, ts: 0, kind: EventKind::of_envelope(from, None, envelope, Vec::new()), bot: None }
}

fn envelope_mut<'a>(event: &'a mut Event<'_>) -> &'a mut Envelope {
    let EventKind::Message { encrypted: Some(envelope), .. } = &mut event.kind else { panic!("not encrypted") };
    envelope
}

#[test]
fn a_swapped_site_key_stops_the_visitor() {
    for (site, other) in sites().into_iter().zip(sites()) {
        let (real, foreign) = (site.keyring.published().unwrap(), other.keyring.published().unwrap());
        let resigned = PublishedKey { signing_key: real.signing_key.clone(), ..foreign.clone() };
        for key in [foreign, resigned, PublishedKey { number: 2, ..real }] {
            let mut visitor = VisitorSession::new(SESSION, &site.owner.fingerprint());
            assert_eq!(visitor.start_conversation(&key), Err(Error::UntrustedKey));
            assert_eq!(visitor.encrypt(&"hello".into()), Err(Error::MissingKey));
        }
    }
}

#[test]
fn a_swapped_device_or_approval_is_rejected() {
    for (mut site, mut other) in sites().into_iter().zip(sites()) {
        assert_eq!(site.device.unlock(&site.keyring).err(), Some(Error::MissingKey));
        other.approve();
        site.keyring.devices[0].approval = other.keyring.devices[0].approval.clone();
        assert_eq!(site.device.unlock(&site.keyring).err(), Some(Error::UntrustedKey));
        site.keyring.devices = other.keyring.devices;
        assert_eq!(site.owner.approve(&site.keyring, &site.device.fingerprint()), Err(Error::UntrustedKey));
    }
}

#[test]
fn an_older_key_is_rejected_after_a_newer_one() {
    for mut site in sites() {
        site.approve();
        let old = site.keyring.clone();
        site.keyring.keys.push(site.owner.next_site_key(&old).unwrap().key);
        site.approve();
        assert_eq!(site.visitor().start_conversation(&old.published().unwrap()), Err(Error::UntrustedKey));
        assert_eq!(site.device.unlock(&old).err(), Some(Error::UntrustedKey));
    }
}

#[test]
fn a_changed_moved_or_repeated_message_is_rejected() {
    for mut site in sites() {
        let (secrets, mut agent) = (site.approve(), AgentSession::new(SESSION));
        let content = site.visitor().encrypt(&"hello".into());
        let real = event(1, VISITOR, content.clone());
        let mut changed = [real.clone(), real.clone(), real.clone(), event(1, Party::Agent(ANN), content)];
        envelope_mut(&mut changed[0]).data.0[20] ^= 1;
        envelope_mut(&mut changed[1]).wrapped.0[20] ^= 1;
        envelope_mut(&mut changed[2]).wrapped.0 = vec![0];
        for event in changed {
            assert_eq!(agent.decrypt(&secrets, &event).err(), Some(Error::NotAuthentic));
        }
        let moved = Event { session: SessionId(8), ..real.clone() };
        assert_eq!(AgentSession::new(moved.session).decrypt(&secrets, &moved).err(), Some(Error::NotAuthentic));
        assert_eq!(agent.decrypt(&secrets, &real).unwrap().text, "hello");
        assert_eq!(agent.decrypt(&secrets, &Event { seq: 2, ..real }).err(), Some(Error::Replayed));
    }
}

#[test]
fn a_new_visitor_key_is_used_only_after_it_is_accepted() {
    for mut site in sites() {
        let (secrets, mut agent, mut second) = (site.approve(), AgentSession::new(SESSION), site.visitor());
        agent.decrypt(&secrets, &event(1, VISITOR, site.visitor().encrypt(&"hello".into()))).unwrap();
        let changed = event(2, VISITOR, second.encrypt(&"hello".into()));
        assert_eq!(agent.decrypt(&secrets, &changed).err(), Some(Error::KeyChanged));
        let early = event(3, Party::Agent(ANN), agent.encrypt(&secrets, &"reply".into()));
        assert_eq!(second.decrypt(&early).err(), Some(Error::MissingKey));
        agent.accept_key(&changed);
        agent.decrypt(&secrets, &changed).unwrap();
        let reply = event(3, Party::Agent(ANN), agent.encrypt(&secrets, &"reply".into()));
        assert_eq!(second.decrypt(&reply).unwrap().text, "reply");
    }
}

/// Source: recorded output of `web/protocol/end-to-end`, with keys that were generated for this test.
#[test]
fn keys_and_messages_of_the_web_client_are_readable() {
    fn recorded<T: serde::de::DeserializeOwned>(name: &str) -> T {
        let all: serde_json::Value = serde_json::from_str(include_str!("../golden/web.json")).unwrap();
        serde_json::from_value(all[name].clone()).unwrap()
    }
    let owner = SigningKey::recover(Suite::P256, &recorded::<String>("recovery_code")).unwrap();
    let mut site = Site { owner, keyring: recorded("keyring"), device: recorded("device") };
    assert_eq!(site.owner.fingerprint(), recorded::<String>("site_fingerprint"));
    assert_eq!(site.device.fingerprint(), recorded::<String>("device_fingerprint"));
    assert!(site.visitor().encrypt(&"hello".into()).is_ok());
    for secrets in [site.device.unlock(&site.keyring).unwrap(), site.approve()] {
        let [message, note] = [("message", VISITOR), ("note", Party::Agent(ANN))].map(|(name, from)| {
            let event = event(1, from, Ok(Content::Encrypted { envelope: recorded(name), attachments: Vec::new() }));
            AgentSession::new(SESSION).decrypt(&secrets, &event).unwrap()
        });
        assert_eq!([message.text, note.text], ["你好", "note"]);
        assert_eq!(message.files[0].decrypt(Suite::P256, &recorded::<Binary>("upload").0).unwrap(), b"a scan");
    }
}
