//! What people do in a scenario, and its random choice.
//! Invariant: an action whose subject does not exist does nothing, so any steps can be removed.

use crate::model::{ADDRESSES, Address};
use fastrand::Rng;

pub const BROWSERS: usize = 3;
const USERS: u8 = 2;
const ACTIONS: usize = 30;

/// The subject of an agent's action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Who {
    /// The browser's latest anonymous chat.
    Browser(usize),
    User(u8),
    Sender(Address),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dmarc {
    Passed,
    Unknown,
    Failed,
}

/// How the mail server responds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Server {
    Accepts,
    Defers,
    Rejects,
}

/// A visitor's action begins an anonymous chat if their browser has no session. `nth` selects an earlier email, from
/// the newest on.
#[derive(Debug, Clone)]
pub enum Action {
    Write {
        browser: usize,
    },
    Read {
        browser: usize,
    },
    LoadPage {
        browser: usize,
        email: Option<Address>,
    },
    SubmitForm {
        browser: usize,
        email: Address,
    },
    SignIn {
        browser: usize,
        user: u8,
        email: Option<Address>,
        is_verified: bool,
    },
    SignOut {
        browser: usize,
    },
    Reply {
        to: Who,
        resolves: bool,
    },
    Enter {
        who: Who,
        email: Address,
    },
    Merge(Who, Who),
    Unlink(Who),
    Erase(Who),
    /// The leaders send what is due.
    Send(Server),
    Confirm {
        nth: usize,
    },
    /// The recipient's answer has continued the chat.
    Answer {
        nth: usize,
    },
    Bounce {
        nth: usize,
    },
    Unsubscribe {
        nth: usize,
        is_undo: bool,
    },
    /// The last of `cites` is the nearest ancestor.
    Email {
        from: Address,
        dmarc: Dmarc,
        cites: Vec<usize>,
    },
    /// All mail arrives, all emails leave, and everything is checked.
    Settle,
}

/// Prefers the people who already appear in the scenario, so that most actions have an effect.
struct Generator<'a> {
    random: &'a mut Rng,
    addresses: &'a [Address],
    browsers: usize,
    visitors: Vec<Who>,
    senders: Vec<Who>,
}

pub fn generate(random: &mut Rng) -> Vec<Action> {
    let addresses = &ADDRESSES[..random.usize(2..=ADDRESSES.len())];
    let browsers = random.usize(1..=BROWSERS);
    let mut generator = Generator { random, addresses, browsers, visitors: vec![Who::Browser(0)], senders: Vec::new() };
    let mut actions = vec![Action::Write { browser: 0 }];
    actions.extend((1..ACTIONS).map(|_| generator.action()));
    actions.extend([Action::Settle, Action::Erase(generator.anyone())]);
    actions
}

impl Generator<'_> {
    fn action(&mut self) -> Action {
        match self.random.u8(..100) {
            0..4 => Action::Write { browser: self.browser() },
            4..7 => Action::Read { browser: self.browser() },
            7..12 => Action::LoadPage { browser: self.browser(), email: self.optional_address() },
            12..21 => Action::SubmitForm { browser: self.browser(), email: self.address() },
            21..29 => self.sign_in(),
            29..32 => Action::SignOut { browser: self.random.usize(..self.browsers) },
            32..46 => Action::Reply { to: self.visitor(), resolves: self.random.bool() },
            46..48 => Action::Answer { nth: self.nth() },
            48..54 => Action::Enter { who: self.anyone(), email: self.address() },
            54..59 => Action::Merge(self.visitor(), self.anyone()),
            59..62 => Action::Unlink(self.anyone()),
            62 => Action::Erase(self.anyone()),
            63..72 => Action::Send(Server::Accepts),
            72..74 => Action::Send(Server::Defers),
            74..77 => Action::Send(Server::Rejects),
            77..83 => Action::Confirm { nth: self.nth() },
            83..86 => Action::Bounce { nth: self.nth() },
            86..89 => Action::Unsubscribe { nth: self.nth(), is_undo: self.random.u8(..3) == 0 },
            89..98 => self.email(),
            _ => Action::Settle,
        }
    }

    fn sign_in(&mut self) -> Action {
        let user = self.random.u8(..USERS);
        self.visitors.push(Who::User(user));
        let browser = self.random.usize(..self.browsers);
        Action::SignIn { browser, user, email: self.optional_address(), is_verified: self.random.bool() }
    }

    fn email(&mut self) -> Action {
        let from = self.address();
        self.senders.push(Who::Sender(from));
        let dmarc = [Dmarc::Passed, Dmarc::Unknown, Dmarc::Failed][self.random.usize(..3)];
        let count = self.random.usize(..3);
        Action::Email { from, dmarc, cites: (0..count).map(|_| self.random.usize(..4)).collect() }
    }

    fn browser(&mut self) -> usize {
        let browser = self.random.usize(..self.browsers);
        self.visitors.push(Who::Browser(browser));
        browser
    }

    fn visitor(&mut self) -> Who {
        self.visitors[self.random.usize(..self.visitors.len())]
    }

    fn anyone(&mut self) -> Who {
        let all = [self.visitors.as_slice(), self.senders.as_slice()].concat();
        all[self.random.usize(..all.len())]
    }

    fn address(&mut self) -> Address {
        self.addresses[self.random.usize(..self.addresses.len())]
    }

    fn optional_address(&mut self) -> Option<Address> {
        (self.random.u8(..5) < 3).then(|| self.address())
    }

    fn nth(&mut self) -> usize {
        [0, 0, 0, 1, 2][self.random.usize(..5)]
    }
}

/// Counts from the end, and wraps around.
pub fn nth_newest<T>(all: &[T], nth: usize) -> Option<&T> {
    all.iter().rev().cycle().nth(nth)
}
