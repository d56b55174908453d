// Invariant: an assist result reaches only the draft that the call started from, and only if that is unchanged.
// The text streams into a preview, so Enter can never send half of it.
import { useLayoutEffect } from 'preact/hooks'
import { toComposerText } from '../../ui/markdown-parser.ts'
import type { Conversation } from '../desk/conversation.ts'
import { factOf } from '../desk/inbox-row.ts'
import { useAssistCall, useHasAssist } from '../use-assist.ts'
import { type AssistTask, assistRequest, validLanguage } from './assist-tasks.ts'
import type { ComposerState } from './use-composer-state.ts'
import type { ReplacementState } from './use-replacement.ts'

export type ComposerAssist = ReturnType<typeof useComposerAssist>

export function useComposerAssist(
  conversation: Conversation,
  { field, text }: ComposerState,
  replacement: ReplacementState,
) {
  const isOn = useHasAssist() && conversation.isMine && conversation.state.isEncrypted === false && field !== 'edit'
  const { call, start, cancel } = useAssistCall(conversation.session)
  const { view } = conversation.state
  const input = { field, text, language: validLanguage(view && factOf(view, 'language')) }
  useLayoutEffect(() => cancel, [field, text, isOn])
  return {
    isOn,
    language: input.language,
    call,
    cancel,
    can: (task: AssistTask) => isOn && assistRequest(task, input) !== null,
    run(task: AssistTask) {
      const request = isOn && assistRequest(task, input)
      if (!request) return
      // A draft is based on knowledge base entries, which are Markdown.
      void start(request, (result, sources) =>
        replacement.replace(task === 'draft' ? toComposerText(result) : result, sources),
      )
    },
  }
}
