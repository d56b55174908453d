//! Takes a visitor's line in an open flow as a value, a correction, a remark or a side question.
//! Invariant: a flow stays open until it succeeds or the visitor leaves it. When they leave a flow that would have
//! changed something, the bot says that nothing was changed, unless the request may have been sent.

use crate::flow::{FAILURES_MAX, Flow, has_correction_word};
use crate::flow_remark::{self, Remark};
use crate::pipeline::{Message, Response, Services, Turn};
use crate::{BotMessage, TextName};
use knowledge::Prompt;
use knowledge::detect::{self, LineClass};
use proto::client::limits::TEXT_BYTES_MAX;
use proto::model::action::Act;
use proto::model::bot::{HandoffReason, Step};
use proto::model::dialog::{ChoiceTarget, DialogStep};

/// After this many lines without the value, a side question ends the flow, because the visitor has moved on.
const DETOURS_MAX: u8 = 3;

/// A flow that waits for the visitor.
struct Open<'a> {
    flow: Flow<'a>,
    last: &'a BotMessage,
    /// The open prompt, or `None` at the confirmation.
    prompt: Option<&'a Prompt>,
    /// The lines since the prompt that had no value.
    failures: u8,
    /// Whether the action has found nothing. The visitor may try another value, but need not.
    is_retry: bool,
}

impl<S: Services> Turn<'_, S> {
    /// Takes a line as the reply to the open prompt or confirmation. `None`: there is none, or the visitor has left it.
    pub(crate) async fn resume(&self, line: &Message, response: &Response) -> Option<Response> {
        let last = self.dialog.last_turn.as_ref().filter(|last| last.step != DialogStep::Plain)?;
        let (name, entry) = self.flow_entry(&last.record.entries)?;
        let mut flow = Flow::new(name, entry, &last.values);
        let mut response = response.clone();
        response.answer.record.question_seq = line.seq;
        let is_confirm = matches!(self.dialog.choice(&line.text), Some((_, ChoiceTarget::Confirm)));
        if self.dialog.may_have_run && (self.dialog.is_flow_amended || !is_confirm) {
            return Some(self.fail(&flow, "the visitor edited or recalled a message after confirming", response));
        }
        let (asked, failures) = match &last.step {
            DialogStep::Ask { attribute, failures } => (Some(attribute), *failures),
            DialogStep::Confirm => (None, 0),
            // The button was pressed twice.
            DialogStep::Action { .. } if line.text == self.texts.get(TextName::Confirm) => return Some(response),
            DialogStep::Action { status: Some(404), .. } => {
                let has_corrected = !detect::is_question(&line.text) && flow.correct(&line.text);
                if has_corrected {
                    return Some(Box::pin(self.advance(flow, 0, None, response)).await);
                }
                let prompt = Some(flow.forget_typed_values()?);
                let open = Open { flow, last, prompt, failures: FAILURES_MAX - 1, is_retry: true };
                return Box::pin(self.reply_in(open, line, response)).await;
            }
            // A lookup changes nothing, so it can run again for "sorry, I meant 48214".
            DialogStep::Action { status: Some(200..=299), name } if !self.services.is_changing(name) => {
                let is_meant = has_correction_word(&line.text)
                    || flow_remark::replaces_number(&line.text)
                    || detect::words(&line.text).len() == 1;
                if !is_meant || detect::is_question(&line.text) || !flow.correct(&line.text) {
                    return None;
                }
                return Some(Box::pin(self.advance(flow, 0, None, response)).await);
            }
            // The bot cannot undo a change, so a person must see an objection to it.
            DialogStep::Action { status: Some(200..=299), .. } => {
                let is_objection = flow_remark::withdraws(&line.text, entry)
                    || flow_remark::replaces_number(&line.text)
                    || Remark::of(&line.text) == Some(Remark::Cancel)
                    || has_correction_word(&line.text) && flow.correct(&line.text);
                if !is_objection || self.dialog.choice(&line.text).is_some() {
                    return None;
                }
                let text = format!("The visitor objected after \"{}\" had run.", flow.name);
                response.answer.acts.push(Act::Note { text, mentions: Vec::new() });
                return Some(self.hand_off(HandoffReason::Entry, TextName::Handoff, response));
            }
            _ => return None,
        };
        if self.dialog.choice(&line.text).is_none()
            && !detect::is_question(&line.text)
            && flow.may_be_corrected_by(&line.text)
            && flow.correct(&line.text)
        {
            return Some(Box::pin(self.advance(flow, 0, None, response)).await);
        }
        let prompt = flow.next_prompt();
        if prompt.map(|prompt| &prompt.attribute) != asked {
            return Some(self.fail(&flow, "the entry has changed, or a value could not be stored", response));
        }
        Box::pin(self.reply_in(Open { flow, last, prompt, failures, is_retry: false }, line, response)).await
    }

    async fn reply_in(&self, mut open: Open<'_>, line: &Message, response: Response) -> Option<Response> {
        let choice = self.dialog.choice(&line.text);
        let remark = if choice.is_none() { self.remark(&open, &line.text) } else { None };
        let is_cancel = matches!(remark, Some(Remark::Cancel | Remark::Refusal));
        if is_cancel || matches!(choice, Some((_, ChoiceTarget::Cancel))) {
            let mut response = self.greet(response);
            response.answer.text = self.texts.get(TextName::Unchanged);
            return Some(response);
        }
        if self.dialog.is_flow_amended && !open.flow.values.is_empty() {
            return Some(Box::pin(self.start_over(open.flow, response)).await);
        }
        if let Some(remark) = remark {
            return Some(Box::pin(self.answer_remark(open, remark, response)).await);
        }
        let value = self.value(&open, choice.map_or(line.text.as_str(), |(label, _)| label.as_str()));
        if choice.is_none() && self.is_side_question(&open, &line.text, value.is_some()).await {
            return Box::pin(self.answer_side_question(open, &line.text, response)).await;
        }
        if let Some(value) = value {
            open.flow.values.push(value);
            return Some(Box::pin(self.advance(open.flow, 0, None, response)).await);
        }
        if open.is_retry {
            return None;
        }
        if open.prompt.is_some() {
            return Some(self.repeat(open, TextName::Invalid, response).await);
        }
        // A line that was sent before the confirmation appeared cannot confirm it.
        let is_early = line.seq < open.last.seq;
        if !is_early && matches!(choice, Some((_, ChoiceTarget::Confirm))) {
            return Some(Box::pin(self.advance(open.flow, 0, Some(open.last), response)).await);
        }
        let agrees = flow_remark::agrees(&line.text, open.flow.entry) && !open.flow.is_doubted_by(&line.text);
        if choice.is_some() || self.is_small_talk(&line.text) || agrees {
            return Some(self.repeat(open, TextName::Unconfirmed, response).await);
        }
        // The longer value is shown for confirmation again.
        if (is_early || open.flow.ends_with_address()) && open.flow.extend_last_value(&line.text) {
            return Some(Box::pin(self.advance(open.flow, 0, None, response)).await);
        }
        Some(Box::pin(self.start_over(open.flow, response)).await)
    }

    fn remark(&self, open: &Open<'_>, line: &str) -> Option<Remark> {
        let is_no = self.listed_class(line) == Some(LineClass::No);
        // A line with a number may correct a value instead, as in "don't cancel 48213 but 48214".
        let may_be_value = line.contains(char::is_numeric) || open.prompt.is_some_and(Prompt::takes_any_text);
        if !may_be_value && flow_remark::withdraws(line, open.flow.entry) {
            return Some(Remark::Cancel);
        }
        let remark = Remark::of(line).or(is_no.then_some(Remark::Refusal))?;
        match open.prompt {
            // The bot has just said that it found nothing, so "no" is about that.
            Some(_) if open.is_retry => (remark != Remark::Refusal).then_some(remark),
            // "No" and "I don't know" can answer "Is anything else damaged?".
            Some(prompt) if prompt.takes_any_text() => {
                matches!(remark, Remark::Wait | Remark::Cancel).then_some(remark)
            }
            // "No thanks" selects the choice "No". "No idea" does not, and "give me 2 minutes" is not the value 2.
            Some(prompt) if matches!(remark, Remark::Refusal | Remark::Cancel) && !prompt.is_free_text() => {
                prompt.value_in_reply(line).is_none().then_some(remark)
            }
            Some(_) => Some(remark),
            None => Some(remark).filter(|remark| *remark != Remark::Unknown),
        }
    }

    fn value(&self, open: &Open<'_>, reply: &str) -> Option<(String, String)> {
        let prompt = open.prompt?;
        // After a result, "thanks" is not a value even where any text is valid.
        let may_be_chatter = prompt.is_free_text() && (open.is_retry || !prompt.takes_any_text());
        let is_chatter = may_be_chatter && self.is_small_talk(reply);
        let value = prompt.value_in_reply(reply).filter(|_| !is_chatter)?;
        Some((prompt.attribute.clone(), value))
    }

    async fn answer_remark(&self, open: Open<'_>, remark: Remark, response: Response) -> Response {
        let is_waiting = remark == Remark::Wait;
        let failures = if is_waiting { open.failures } else { open.failures.max(FAILURES_MAX) };
        let mut response = Box::pin(self.advance(open.flow, failures, None, response)).await;
        if is_waiting && open.prompt.is_none() {
            // The values stay beside the button that confirms them.
            return lead_prompt(&self.texts.get(TextName::Waiting), response);
        }
        if is_prompt(&response) {
            response.answer.text = self.texts.get(if is_waiting { TextName::Waiting } else { TextName::NoValue });
        }
        response
    }

    async fn is_side_question(&self, open: &Open<'_>, line: &str, has_value: bool) -> bool {
        let is_question = detect::is_question(line) && !self.is_small_talk(line);
        // At the confirmation, any other line may object to a value, even if an entry matches it.
        if open.prompt.is_none() && (!is_question || open.flow.is_doubted_by(line)) {
            return false;
        }
        // Free text such as "it arrived broken" is a value even if an entry matches it, except after a result.
        let may_be_new_topic = open.is_retry && open.prompt.is_some_and(Prompt::takes_any_text);
        if has_value && !is_question && !may_be_new_topic {
            return false;
        }
        match self.matching(line).await {
            Some(found) => found.entries != open.last.record.entries,
            None => is_question && !has_value,
        }
    }

    /// Answers, and then repeats the prompt. An answer that is another flow, or that hands off, ends the flow.
    async fn answer_side_question(&self, open: Open<'_>, question: &str, response: Response) -> Option<Response> {
        if open.failures >= DETOURS_MAX {
            return None;
        }
        let mut side = Box::pin(self.answer(question, response.clone())).await;
        let record = &side.answer.record;
        if record.step == Some(Step::Suggestions) || record.handoff == Some(HandoffReason::LowConfidence) {
            if open.is_retry {
                return Some(side);
            }
            return Some(
                self.repeat(Open { failures: open.failures.max(1), ..open }, TextName::Rephrase, response).await,
            );
        }
        let is_final = record.handoff.is_some() || side.answer.close.is_some() || side.is_personal;
        if is_final || side.answer.text.len() > TEXT_BYTES_MAX / 2 {
            return Some(self.leave_flow(side));
        }
        let step = record.step;
        let text = std::mem::take(&mut side.answer.text);
        side.answer.choices.clear();
        side.dialog.choices.clear();
        let asked = Box::pin(self.advance(open.flow, open.failures + 1, None, side)).await;
        let mut both = lead(&text, asked);
        if is_prompt(&both) {
            // Visitors and reports must see that an LLM wrote a part of it.
            both.answer.record.step = step;
        }
        Some(both)
    }

    /// Repeats the prompt or the confirmation after a text that says why.
    async fn repeat(&self, open: Open<'_>, reason: TextName, response: Response) -> Response {
        let asked = Box::pin(self.advance(open.flow, open.failures.saturating_add(1), None, response)).await;
        lead_prompt(&self.texts.get(reason), asked)
    }

    /// Asks for all values again. A line that the bot does not understand may object to any of them, so they must not
    /// stay open for confirmation.
    async fn start_over(&self, flow: Flow<'_>, response: Response) -> Response {
        let response = self.advance(Flow { values: Vec::new(), ..flow }, 0, None, response).await;
        lead(&self.texts.get(TextName::Unchanged), response)
    }

    /// Says that nothing was changed, if the response ends an open flow whose action changes something.
    pub(crate) fn leave_flow(&self, response: Response) -> Response {
        let is_open = |last: &&BotMessage| matches!(last.step, DialogStep::Ask { .. } | DialogStep::Confirm);
        let flow =
            self.dialog.last_turn.as_ref().filter(is_open).and_then(|last| self.flow_entry(&last.record.entries));
        let is_changing = flow.is_some_and(|(_, entry)| self.services.is_changing(&entry.call));
        if !is_changing || self.dialog.may_have_run {
            return response;
        }
        Response { is_personal: true, can_wait: false, ..lead(&self.texts.get(TextName::Unchanged), response) }
    }

    fn is_small_talk(&self, text: &str) -> bool {
        !text.contains(char::is_numeric) && self.bot.phrases.classify(text).is_some_and(|found| found.rest.is_empty())
    }
}

fn is_prompt(response: &Response) -> bool {
    matches!(response.dialog.step, DialogStep::Ask { .. } | DialogStep::Confirm)
}

/// Puts a paragraph before the response's text, if both fit into a message.
fn lead(text: &str, mut response: Response) -> Response {
    let both = format!("{text}\n\n{}", response.answer.text);
    if both.len() <= TEXT_BYTES_MAX {
        response.answer.text = both.trim_end().to_owned();
    }
    response
}

/// Like [`lead`], unless the flow has failed in the meantime.
fn lead_prompt(text: &str, response: Response) -> Response {
    if is_prompt(&response) { lead(text, response) } else { response }
}
