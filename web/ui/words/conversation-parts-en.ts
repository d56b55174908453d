/** Texts of the parts of a conversation that load after the console's first screen. */
export const conversationPartsEn = {
  'bot.reason': 'Reason',
  'bot.question': 'Question',
  'bot.summary': 'Summary',
  'bot.entities': 'Detected',
  'bot.entries': 'Entries',
  'bot.steps_tried': 'Steps tried',

  'handoff.requested': 'The visitor asked for a person',
  'handoff.upset': 'The visitor seems upset',
  'handoff.low_confidence': "The bot couldn't find an answer",
  'handoff.entry': 'The matching entry is set to hand off',
  'handoff.timeout': "The bot didn't answer in time",
  'handoff.llm': "The LLM couldn't help",
  'handoff.disabled': 'The bot was turned off',
  'handoff.taken_over': 'An agent took over',

  'conversation_header.due': 'Due in {time}',
  'conversation_header.deadline': 'Reply due {time}',
  'conversation_header.overdue': 'Overdue by {time}',
  'conversation_header.first_response': 'SLA: first response by {time}',
  'conversation_header.next_response': 'SLA: next response by {time}',

  'note.edit': 'Edit note',
  'note.delete_confirm': 'Delete this note permanently?',
  'note.empty': 'Enter some text, or delete the note instead.',
  'note.not_editable': 'This note can no longer be changed.',
  'composer.suggested': 'Suggested replies',
  'composer.agents_only': 'Agents only',
  'composer.hide_suggested': 'Hide suggested replies',
  'composer.sources': 'Based on:',
  'composer.replaced': 'Your text was replaced.',
}
