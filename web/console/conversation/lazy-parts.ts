import { useEffect } from 'preact/hooks'
import { lazy } from '../../ui/lazy.tsx'
import { loadPinyin } from './suggest.ts'

export const EmojiPicker = lazy(() => import('../../ui/emoji-picker.tsx').then(file => file.EmojiPicker))
export const CannedDialog = lazy(() => import('./canned-dialog.tsx').then(file => file.CannedDialog))
export const Composer = lazy(() => import('./composer.tsx').then(file => file.Composer))
export const Log = lazy(() => import('./log.tsx').then(file => file.Log))
export const NoteForm = lazy(() => import('./note-form.tsx').then(file => file.NoteForm))
export const ReplyEmail = lazy(() => import('../reply-email/reply-email.tsx').then(file => file.ReplyEmail))
export const SlaTag = lazy(() => import('./sla-tag.tsx').then(file => file.SlaTag))
export const SuggestionList = lazy(() => import('./suggestion-list.tsx').then(file => file.SuggestionList))
export const Uploads = lazy(() => import('./uploads.tsx').then(file => file.Uploads))

export const EncryptionBanner = lazy(() => import('../encryption/banner.tsx').then(file => file.EncryptionBanner))

const assistParts = () => import('./assist-parts.ts')
export const AssistError = lazy(() => assistParts().then(file => file.AssistError))
export const AssistMenu = lazy(() => assistParts().then(file => file.AssistMenu))
export const AssistPreview = lazy(() => assistParts().then(file => file.AssistPreview))
export const BotFooter = lazy(() => assistParts().then(file => file.BotFooter))
export const HandoffCard = lazy(() => assistParts().then(file => file.HandoffCard))
export const ReplacementBar = lazy(() => assistParts().then(file => file.ReplacementBar))
export const SuggestedReplyList = lazy(() => assistParts().then(file => file.SuggestedReplyList))
export const Translation = lazy(() => assistParts().then(file => file.Translation))

const channelParts = () => import('../channel/parts.ts')
export const DeliveryState = lazy(() => channelParts().then(file => file.DeliveryState))
export const EmailFields = lazy(() => channelParts().then(file => file.EmailFields))
export const FollowSignIn = lazy(() => channelParts().then(file => file.FollowSignIn))
export const ReplyWindow = lazy(() => channelParts().then(file => file.ReplyWindow))
export const SideComposer = lazy(() => channelParts().then(file => file.SideComposer))

const mergedParts = () => import('../tickets/merged.tsx')
export const MergedBanner = lazy(() => mergedParts().then(file => file.MergedBanner))
export const MergedHistory = lazy(() => mergedParts().then(file => file.MergedHistory))
export const MergedReply = lazy(() => mergedParts().then(file => file.MergedReply))
export const SourceDraft = lazy(() => mergedParts().then(file => file.SourceDraft))

const emailParts = () => import('../email-cards/parts.ts')
export const AlwaysAllowed = lazy(() => emailParts().then(file => file.AlwaysAllowed))
export const EmailCard = lazy(() => emailParts().then(file => file.EmailCard))
export const LinkedConversations = lazy(() => emailParts().then(file => file.LinkedConversations))
export const ResolvedLine = lazy(() => emailParts().then(file => file.ResolvedLine))
export const SideConversation = lazy(() => emailParts().then(file => file.SideConversation))
export const SystemNote = lazy(() => emailParts().then(file => file.SystemNote))
export const TicketFacts = lazy(() => emailParts().then(file => file.TicketFacts))
export const TrimmedContent = lazy(() => emailParts().then(file => file.TrimmedContent))
export const TypingTeammate = lazy(() => emailParts().then(file => file.TypingTeammate))

/** Loads these parts in the background, because the node that served the page may be gone when they are needed. */
export function usePreload(): void {
  useEffect(() => {
    for (const part of [EmojiPicker, CannedDialog, NoteForm, SlaTag, Translation, DeliveryState, ReplyWindow])
      void part.preload()
    for (const part of [
      EmailCard,
      EmailFields,
      TicketFacts,
      HandoffCard,
      SuggestedReplyList,
      SuggestionList,
      ReplyEmail,
      Uploads,
    ])
      void part.preload()
    loadPinyin().catch(() => {})
  }, [])
}
