import { useId } from 'preact/hooks'
import { plus, trash } from '../../ui/console-icons.ts'
import { HttpWarning } from '../../ui/http-warning.tsx'
import { Icon } from '../../ui/icon.tsx'
import { removeAt, replaceAt } from '../list.ts'
import type { Pair } from './plugin.ts'
import { usePluginWords } from './words.ts'

interface Props {
  kind: 'config' | 'secrets'
  pairs: readonly Pair[]
  /** Saved secrets must be entered again, because the node never sends them to a host that was added later. */
  hasNewHost?: boolean
  onChange: (pairs: Pair[]) => void
}

/** Edits a plug-in's settings or secrets as names and values. */
export function PairFields({ kind, pairs, hasNewHost, onChange }: Props) {
  const t = usePluginWords()
  const id = useId()
  const isRepeated = ({ name }: Pair, index: number) =>
    pairs.findIndex(each => each.name.trim() === name.trim()) < index
  return (
    <fieldset class="field-rows">
      <legend class="label">{t(`plugin.${kind}`)}</legend>
      {pairs.map((pair, index) => (
        <div key={index}>
          <input
            ref={input => input?.setCustomValidity(isRepeated(pair, index) ? t('common.name_taken') : '')}
            class="input pair-name"
            required
            spellcheck={false}
            disabled={pair.isSaved}
            aria-label={t('common.name')}
            placeholder={t('common.name')}
            value={pair.name}
            onInput={event => onChange(replaceAt(pairs, index, { ...pair, name: event.currentTarget.value }))}
          />
          <input
            class="input"
            // "new-password" keeps browsers from filling in the admin's own password.
            {...(kind === 'secrets' && ({ type: 'password', autocomplete: 'new-password' } as object))}
            required={pair.isRequired || (kind === 'secrets' && (!pair.isSaved || hasNewHost))}
            aria-label={`${t('routing.value')} ${pair.name}`}
            aria-describedby={`${id}-${index}`}
            placeholder={t(
              pair.isSaved ? (hasNewHost ? 'plugin.reenter_secret' : 'plugin.secret_saved') : 'routing.value',
            )}
            value={pair.value}
            onInput={event => onChange(replaceAt(pairs, index, { ...pair, value: event.currentTarget.value }))}
          />
          <button
            type="button"
            class="icon-button"
            aria-label={t('action.remove_named', { name: pair.name })}
            onClick={() => onChange(removeAt(pairs, index))}
          >
            <Icon path={trash} size={16} />
          </button>
          <HttpWarning id={`${id}-${index}`} value={pair.value} />
        </div>
      ))}
      <button
        type="button"
        class="btn ghost small align-start"
        onClick={() => onChange([...pairs, { name: '', value: '' }])}
      >
        <Icon path={plus} size={14} />
        {t(`plugin.${kind}_add`)}
      </button>
      <p class="hint">{t(`plugin.${kind}_hint`)}</p>
    </fieldset>
  )
}
