import type { ComponentChildren } from 'preact'
import { check } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import './tickets.css'

export interface Choice {
  key: string
  icon: ComponentChildren
  title: string
  detail: string
}

interface ChoicesProps {
  label: string
  query: string
  onQuery(query: string): void
  choices: readonly Choice[]
  chosen: string | undefined
  onChoose(key: string): void
  /** Shown below the choices, for example why there are none. */
  status: string | false
}

/** A search field and its results, of which the agent chooses one and then confirms. */
export function Choices({ label, query, onQuery, choices, chosen, onChoose, status }: ChoicesProps) {
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (!step || event.isComposing) return
    event.preventDefault()
    const next = choices[Math.max(0, choices.findIndex(({ key }) => key === chosen) + step)]
    if (next) onChoose(next.key)
  }
  return (
    <div class="ticket-choices">
      <input
        class="input"
        aria-label={label}
        placeholder={label}
        autocomplete="off"
        dir="auto"
        data-first
        value={query}
        onInput={event => onQuery(event.currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      {choices.length > 0 && (
        <div role="radiogroup" aria-label={label}>
          {choices.map(({ key, icon, title, detail }) => (
            <label key={key} class={key === chosen ? 'active' : ''} ref={key === chosen ? reveal : null}>
              <input type="radio" name="choice" checked={key === chosen} onChange={() => onChoose(key)} />
              {icon}
              <span class="choice-text">
                <b class="truncate" dir="auto">
                  {title}
                </b>
                <small dir="auto">{detail}</small>
              </span>
              {key === chosen && <Icon path={check} size={16} />}
            </label>
          ))}
        </div>
      )}
      <p class="hint" role="status">
        {status}
      </p>
    </div>
  )
}

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' })
