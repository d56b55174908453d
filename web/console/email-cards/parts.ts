// Bundles the components of an email ticket, which are loaded on demand, into one chunk.
export { AlwaysAllowed, TrimmedContent } from './card.tsx'
export { EmailCard } from './email-card.tsx'
export { LinkedConversations } from './linked-conversations.tsx'
export { ResolvedLine } from './resolved-line.tsx'
export { SideConversation } from './side-conversation.tsx'
export { SystemNote } from './system-note.tsx'
export { TicketFacts, TypingTeammate } from './ticket-facts.tsx'
