// The assist tasks for the composer's text. The summary task is excluded, because it reads private notes.
import type { AssistRequest } from '../../api/types.ts'
import { pen } from '../../ui/action-icons.ts'
import { globe, sparkle } from '../../ui/console-icons.ts'

export const ASSIST_TASKS = ['draft', 'shorter', 'friendlier', 'formal', 'grammar', 'translate'] as const
export type AssistTask = (typeof ASSIST_TASKS)[number]

export const assistIcon = (task: AssistTask) => (task === 'draft' ? sparkle : task === 'translate' ? globe : pen)

export interface AssistInput {
  field: 'reply' | 'note' | 'edit'
  text: string
  /** The visitor's language tag. */
  language: string | null
}

/** Null if the task does not apply to this field or text. */
export function assistRequest(task: AssistTask, { field, text, language }: AssistInput): AssistRequest | null {
  if (task === 'draft') return field === 'reply' ? { task } : null
  if (field === 'edit' || !text.trim()) return null
  if (task !== 'translate') return { task: 'rewrite', style: task, text }
  return field === 'reply' && language ? { task, text, language } : null
}

/** A visitor's page can set any text as the language, so only a valid tag's language, script and region are used. */
export function validLanguage(tag: string | null): string | null {
  try {
    const { language, script, region } = new Intl.Locale(tag ?? '')
    return [language, script, region].filter(Boolean).join('-') || null
  } catch {
    return null
  }
}
