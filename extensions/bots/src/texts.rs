//! The built-in messages of bots, in the language of the visitor's message.

pub struct Texts {
    pub greeting: &'static str,
    pub thanks: &'static str,
    pub suggestions: &'static str,
    pub rephrase: &'static str,
    /// The choice that asks for an agent. `knowledge::detect::requests_human` recognizes it.
    pub person: &'static str,
    pub handoff: &'static str,
    pub no_answer: &'static str,
}

const ENGLISH: Texts = Texts {
    greeting: "Hi! How can I help you?",
    thanks: "You're welcome! Let me know if you need anything else.",
    suggestions: "I'm not sure I understood. Did you mean one of these?",
    rephrase: "Sorry, I don't have an answer to that. Could you rephrase your question?",
    person: "Talk to a person",
    handoff: "I'll pass this conversation to our team.",
    no_answer: "Sorry, I can't answer that. I'll pass this conversation to our team.",
};

const CHINESE: Texts = Texts {
    greeting: "您好！请问有什么可以帮您？",
    thanks: "不客气！还有其他问题可以随时问我。",
    suggestions: "您是想问以下问题吗？",
    rephrase: "抱歉，我没有找到答案。可以换个说法吗？",
    person: "转人工",
    handoff: "正在为您转接人工客服。",
    no_answer: "抱歉，这个问题我无法回答，正在为您转接人工客服。",
};

pub fn for_message(message: &str) -> &'static Texts {
    if knowledge::detect::is_chinese(message) { &CHINESE } else { &ENGLISH }
}
