//! Dispatches each mail, which is a message from another session, agent or desk, to the code that applies it.
//! Invariant: each mail is applied exactly once, in the order of its sender's outbox.

use crate::apply::Shard;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::ShardId;
use proto::log::command::Mail;
use proto::testing::mutants::Mutant;

impl Shard {
    pub(crate) fn receive(
        &mut self,
        rows: &dyn Rows,
        from: ShardId,
        seq: u64,
        mail: Mail,
    ) -> Result<Reply, ApplyError> {
        let seen = self.inbox.entry(from).or_insert(0);
        if seq <= *seen && !Mutant::OutboxTwice.is_on() {
            return Ok(Reply::Done);
        }
        if seq > *seen + 1 {
            return Ok(Reply::Rejected(Rejection::InboxGap { expected: *seen + 1 }));
        }
        *seen = seq.max(*seen);
        self.work.journal.note(Note::Inbox, &[u64::from(from.0), seq]);
        self.dispatch_mail(rows, mail).map(|()| Reply::Done)
    }

    fn dispatch_mail(&mut self, rows: &dyn Rows, mail: Mail) -> Result<(), ApplyError> {
        match mail {
            Mail::RequestAssignment { site, session, conversation, request } => {
                self.desk_request_assignment(rows, site, session, conversation, &request)?;
            }
            Mail::ConversationClosed { site, session, conversation, agent } => {
                self.desk_conversation_closed(rows, site, session, conversation, agent)?;
            }
            Mail::Reassigned { site, session, conversation, part, agent } => {
                self.desk_reassigned(rows, site, session, (conversation, part), agent)?;
            }
            Mail::AgentState { site, agent, state } => self.desk_agent_state(rows, site, agent, state)?,
            Mail::ContinueMatching { site, urgency, lane } => self.desk_continue_matching(rows, site, urgency, lane)?,
            Mail::Offered { agent, session, offer, until_ms } => {
                self.agent_offered(rows, agent, session, offer, until_ms)?;
            }
            Mail::OfferWithdrawn { agent, session, offer, missed } => {
                self.agent_withdrawn(rows, agent, session, offer, missed)?;
            }
            Mail::AssignmentRejected { site, session, turn } => {
                self.desk_assignment_rejected(rows, site, session, turn)?
            }
            Mail::Requeued { site, session, conversation, part, request } => {
                self.desk_requeued(rows, site, session, (conversation, part), &request)?;
            }
            Mail::Reroute { site, session, conversation, request, team } => {
                self.reroute(rows, site, session, conversation, (&request, team))?;
            }
            Mail::Rematch { site, session, conversation, before, after } => {
                self.rematch_route(rows, site, session, conversation, &before, &after)?;
            }
            Mail::Discarded { site, session, conversation } => self.desk_discard(rows, site, session, conversation)?,
            Mail::Prompted { site, trigger, answered } => self.count_prompt(rows, site, trigger, answered)?,
            Mail::Review { site, session, question_seq, closed_seq } => {
                self.add_review(rows, site, session, (question_seq, closed_seq))?;
            }
            Mail::Routed { session, conversation, team } => self.routed(rows, session, conversation, team)?,
            Mail::Encrypted { session, from } => self.keep_encrypted(rows, session, from)?,
            Mail::Erased { site, session, is_urgent } => self.desk_erased(rows, site, session, is_urgent)?,
            Mail::Identifiers { site, session, identifiers: new } => self.desk_identifiers(rows, site, session, new)?,
            Mail::Thread { site, session, parent, pins, is_filtered } => {
                self.desk_repin(rows, site, (session, parent), (pins.as_slice(), is_filtered))?;
            }
            Mail::Block { session, until_ms } => _ = self.block(rows, session, until_ms)?,
            Mail::MergeErased { session, from, erased } => self.erase_inherited(rows, session, from, &erased, false)?,
            Mail::Claims { site, session, report } => self.desk_claims(rows, site, session, *report)?,
            Mail::Recheck { session } => self.recheck(rows, session)?,
            Mail::Unmerged { session, from } => self.unmerged(rows, session, from)?,
            Mail::DropCopies { session, from, hashes } => self.drop_copies(rows, session, from, hashes)?,
            Mail::ScanMerges { after } => self.scan_merges(rows, Some(after))?,
            Mail::CheckMerge { session, into, copied } => self.check_earlier_merge(rows, (session, into), *copied)?,
            Mail::ReviewMerge { site, session } => self.log_merge_review(rows, site, session)?,
            Mail::Load { site, session, conversation, part, load } => {
                self.desk_load(rows, site, session, conversation, part, load)?
            }
            Mail::ToAllOwned { agent, request } => self.agent_request(rows, agent, request)?,
            Mail::ToOwned { session, conversation, agent, request } => {
                self.owner_request(rows, session, conversation, agent, request)?
            }
            Mail::Linked { session, site, from, has_email } => self.linked(rows, session, site, from, has_email)?,
            Mail::Ticket { session, site, from, message } => {
                self.ticket_message(rows, session, site, from, *message)?
            }
            Mail::Continued { site, continuation } => self.desk_continued(rows, site, &continuation)?,
            Mail::Readdress { site, session, change, next } => {
                self.desk_readdress(rows, site, session, change, next)?
            }
            Mail::Related { site, session, keys, is_related } => self.desk_related(site, session, &keys, is_related),
            Mail::Unsubscribed { site, address } => self.desk_unsubscribed(rows, site, address)?,
            Mail::OfflineTimeout { agent } => self.agent_absent(rows, agent)?,
            Mail::Release { session, conversation, agent } => {
                self.release_absent(rows, session, conversation, agent)?;
            }
            Mail::AgentBarred { session, conversation, agent } => {
                self.release_after_access_loss(rows, session, conversation, agent)?;
            }
            Mail::Transferred { session, conversation, part, from, agent, turn } => {
                self.assign(rows, session, (conversation, part), Some(from), (agent, turn, None))?;
            }
            Mail::Assign { session, conversation, part, agent, turn, team } => {
                self.assign(rows, session, (conversation, part), None, (agent, turn, Some(team)))?;
            }
            Mail::Mentioned { agent, site, session: id, seq } => self.agent_mentioned(rows, agent, site, id, seq)?,
            Mail::Merged { session, from, site, upto, carried } => {
                self.merged(rows, session, (from, site, upto), *carried, None)?;
            }
            Mail::Assigned { agent, session, conversation } => {
                self.agent_assigned(rows, agent, session, conversation, true)?;
            }
            Mail::Unassigned { agent, session, conversation } => {
                self.agent_assigned(rows, agent, session, conversation, false)?;
            }
        }
        Ok(())
    }
}
