// Bundles the channel components that are loaded on demand into one chunk.
import './channel.css'

export { AccountName } from './account-name.tsx'
export { DeliveryState } from './delivery-state.tsx'
export { loadContinuedMessages } from './earlier-messages.ts'
export { undoReply, updateRecipients } from './email-drafts.ts'
export { EmailFields } from './email-fields.tsx'
export { FollowSignIn } from './follow-sign-in.ts'
export { BrokenMailboxBanner } from './mailbox-banner.tsx'
export { ReplyWindow } from './reply-window.tsx'
export { SideComposer } from './side-composer.tsx'
