import type { SiteResponse } from '../../api/schemas.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { SelectField } from '../components/form.tsx'
import { removeAt, replaceAt } from '../list.ts'
import type { Desk } from '../people/people-data.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { ACTION_KINDS, type ActionRow } from './entry.ts'

const NAMES = { label: 'macro.label', note: 'macro.note', handoff: 'knowledge.handoff', close: 'macro.close' } as const
const FIELDS = { label: 'action.label', note: 'knowledge.note', close: 'macro.reason' } as const

/** Edits the actions that a bot runs after it has sent an entry's answer. */
export function EntryActions({
  rows,
  onChange,
}: {
  rows: readonly ActionRow[]
  onChange: (rows: readonly ActionRow[]) => void
}) {
  const t = useWords()
  const teams = useResource<Desk>('desk').value?.teams ?? []
  const labels = useResource<SiteResponse<'Labels'>>('labels').value?.labels ?? []
  return (
    <fieldset class="field-rows">
      <legend class="label">{t('knowledge.actions')}</legend>
      <datalist id="labels">
        {labels.map(({ label }) => (
          <option key={label} value={label} />
        ))}
      </datalist>
      {rows.map(({ kind, text }, index) => (
        <div key={index}>
          <SelectField
            isLabelHidden
            label={t('knowledge.action')}
            value={kind}
            options={ACTION_KINDS.map(each => [each, t(NAMES[each])] as const)}
            onPick={next => onChange(replaceAt(rows, index, { kind: next, text: '' }))}
          />
          {kind === 'handoff' ? (
            <SelectField
              isLabelHidden
              label={t('bots.team')}
              value={text}
              options={[['', t('knowledge.team_default')], ...teams.map(({ team, name }) => [team, name] as const)]}
              onPick={team => onChange(replaceAt(rows, index, { kind, text: team }))}
            />
          ) : (
            <input
              class="input"
              type="text"
              dir="auto"
              {...(kind === 'label' && { list: 'labels' })}
              required={kind !== 'close'}
              aria-label={t(FIELDS[kind])}
              placeholder={t(FIELDS[kind])}
              value={text}
              onInput={event => onChange(replaceAt(rows, index, { kind, text: event.currentTarget.value }))}
            />
          )}
          <button
            type="button"
            class="icon-button"
            aria-label={t('action.remove_named', { name: t(NAMES[kind]) })}
            onClick={() => onChange(removeAt(rows, index))}
          >
            <Icon path={trash} size={16} />
          </button>
        </div>
      ))}
      <button
        type="button"
        class="btn ghost small align-start"
        onClick={() => onChange([...rows, { kind: 'label', text: '' }])}
      >
        <Icon path={plus} size={14} />
        {t('knowledge.action_add')}
      </button>
      <p class="hint">{t('knowledge.actions_hint')}</p>
    </fieldset>
  )
}
