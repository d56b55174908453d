import { useRef } from 'preact/hooks'
import type { AttributeView } from '../../api/types.ts'
import { plus } from '../../ui/console-icons.ts'
import { applyEdit } from '../../ui/format/text-field.ts'
import { Icon } from '../../ui/icon.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { useConditionWords } from '../routing/words.ts'
import { useResource } from '../site/use-site.ts'
import { withFallback } from './step-warnings.ts'

/** The text of a reply or a note, with a menu that inserts a variable at the cursor. */
export function StepText({ label, text, onText }: { label: string; text: string; onText: (text: string) => void }) {
  const t = useConditionWords()
  const field = useRef<HTMLTextAreaElement>(null)
  const attributes = useResource<{ attributes: readonly AttributeView[] }>('attributes').value?.attributes ?? []
  const variables = new Map([
    [withFallback('visitor.name', t), t('variable.visitor_name')],
    [withFallback('agent.name', t), t('variable.agent_name')],
    ['{{ticket.number}}', t('variable.ticket_number')],
    [withFallback('visitor.email', t), t('variable.visitor_email')],
    ...attributes
      .filter(({ whose }) => whose === 'visitor')
      .map(({ name, title }) => [withFallback(`visitor.${name}`, t), title || name] as const),
  ])
  const insert = (variable: string) => {
    const input = field.current
    if (input) applyEdit(input, { from: input.selectionStart, to: input.selectionEnd, insert: variable })
    // The menu focuses its button when it closes.
    requestAnimationFrame(() => input?.focus())
  }
  return (
    <div class="step-text">
      <textarea
        ref={field}
        class="input"
        dir="auto"
        aria-label={label}
        rows={2}
        required
        value={text}
        onInput={event => onText(event.currentTarget.value)}
      />
      <MenuRoot
        label={t('variable.insert')}
        buttonClass="btn ghost small align-start"
        button={
          <>
            <Icon path={plus} size={14} />
            {t('variable.insert')}
          </>
        }
      >
        {() =>
          [...variables].map(([variable, name]) => (
            <MenuItem key={variable} icon={plus} onPick={() => insert(variable)}>
              {name}
            </MenuItem>
          ))
        }
      </MenuRoot>
    </div>
  )
}
