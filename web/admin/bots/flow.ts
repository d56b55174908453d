// How the guided flow of an entry converts to and from the editor's fields.
import type { Entry } from './types.ts'

export const VALUE_TYPES = ['order_number', 'phone', 'email'] as const
type ValueType = (typeof VALUE_TYPES)[number]

const isValueType = (name: string): name is ValueType => VALUE_TYPES.some(type => type === name)

export interface PromptRow {
  attribute: string
  prompt: string
  kind: ValueType | 'any' | 'choices' | 'pattern'
  /** The pattern, or the choices with one on each line. */
  rule: string
}

export interface FlowDraft {
  ask: readonly PromptRow[]
  call: string
  buttons: readonly { text: string; entry: string }[]
}

export const flowDraftOf = ({
  ask = [],
  call = '',
  buttons = [],
}: Pick<Entry, 'ask' | 'call' | 'buttons'>): FlowDraft => ({
  ask: ask.map(({ attribute, prompt, choices = [], pattern = '', type }) => ({
    attribute,
    prompt,
    kind: type ?? (choices.length > 0 ? 'choices' : pattern ? 'pattern' : 'any'),
    rule: pattern || choices.join('\n'),
  })),
  call,
  buttons,
})

/** Includes empty fields, because the API keeps the ones that are omitted. */
export const flowBody = ({ ask, call, buttons }: FlowDraft) => ({
  ask: ask.map(({ attribute, prompt, kind, rule }) => ({
    attribute: attribute.trim(),
    prompt,
    choices:
      kind === 'choices'
        ? rule
            .split('\n')
            .map(line => line.trim())
            .filter(Boolean)
        : [],
    pattern: kind === 'pattern' ? rule : '',
    ...(isValueType(kind) && { type: kind }),
  })),
  call,
  buttons: buttons.map(({ text, entry }) => ({ text: text.trim(), entry: entry.trim() })),
})

/** Renames a prompt's attribute. A name such as `phone` also selects that type, unless the kind was changed. */
export function withAttribute(row: PromptRow, attribute: string): PromptRow {
  const impliedKind = (name: string) => VALUE_TYPES.find(type => type === name.trim()) ?? 'any'
  return { ...row, attribute, kind: row.kind === impliedKind(row.attribute) ? impliedKind(attribute) : row.kind }
}

/** Whether the answer depends on the visitor. Such an entry cannot be public or for agents only. */
export const isFlow = ({ ask, call }: FlowDraft) => ask.length > 0 || call !== ''
