// Bundles the components of assist and of the bot into one chunk.
export { AssistError, AssistMenu, AssistPreview } from './assist-menu.tsx'
export { BotFooter } from './bot-footer.tsx'
export { HandoffCard } from './handoff-card.tsx'
export { ReplacementBar } from './replacement-bar.tsx'
export { SuggestedReplyList } from './suggested-reply-list.tsx'
export { Translation } from './translation.tsx'
