import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Highlight } from './highlight.tsx'
import { Icon } from './icon.tsx'
import { isComposing } from './keys.ts'
import { Modal } from './modal.tsx'

export interface Option {
  key: string
  text: string
  /** The option shows either an icon or an avatar. */
  icon?: string
  avatar?: ComponentChildren
  hint?: ComponentChildren
  isDisabled?: boolean
  /** The option was found for an earlier query. It can be clicked, but Enter does not pick it. */
  isStale?: boolean
  /** The dialog stays open after this option is picked. */
  staysOpen?: boolean
  pick(): void
}

export interface Group {
  title?: string
  options: readonly Option[]
}

export interface PickerProps {
  label: string
  icon: string
  groups: readonly Group[]
  query: string
  onQuery: (query: string) => void
  isNarrow?: boolean
  onPick: (option: Option) => void
  onClose: () => void
  /** Below the options. */
  children?: ComponentChildren
}

/**
 * A search field with matching options, selected with the arrow keys and Enter. The command palette and other selection
 * dialogs use it.
 */
export function Picker({ label, icon, groups, query, onQuery, isNarrow, onPick, onClose, children }: PickerProps) {
  const [activeIndex, setActiveIndex] = useState(0)
  const list = useRef<HTMLDivElement>(null)
  const shown = groups.filter(({ options }) => options.length > 0)
  const all = shown.flatMap(({ options }) => options).filter(({ isDisabled }) => !isDisabled)
  const active = all[Math.min(activeIndex, all.length - 1)]
  const chosen = active?.isStale ? undefined : active
  useEffect(() => setActiveIndex(0), [query])
  useLayoutEffect(() => {
    list.current?.querySelector('[aria-selected=true]')?.scrollIntoView({ block: 'nearest' })
  }, [chosen?.key])

  const pick = (option: Option | undefined) => option && !option.isDisabled && onPick(option)
  const onKeyDown = (event: KeyboardEvent) => {
    if (isComposing(event)) return
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (step) setActiveIndex((Math.min(activeIndex, all.length - 1) + step + all.length) % Math.max(1, all.length))
    else if (event.key === 'Enter') pick(chosen)
    else return
    event.preventDefault()
  }
  return (
    <Modal label={label} class={isNarrow ? 'picker narrow' : 'picker'} onClose={onClose}>
      <label class="picker-search">
        <Icon path={icon} />
        <input
          type="text"
          role="combobox"
          aria-label={label}
          aria-expanded={all.length > 0}
          aria-controls="picker-options"
          aria-activedescendant={chosen ? idOf(chosen) : undefined}
          aria-autocomplete="list"
          placeholder={label}
          autocomplete="off"
          spellcheck={false}
          dir="auto"
          value={query}
          onInput={event => onQuery(event.currentTarget.value)}
          onKeyDown={onKeyDown}
        />
      </label>
      <div ref={list} class="picker-options" id="picker-options" role="listbox" aria-label={label} tabIndex={-1}>
        {shown.map(({ title, options }, group) => (
          // biome-ignore lint/a11y/useSemanticElements: a listbox cannot contain a fieldset
          <div key={title ?? group} role="group" aria-label={title ?? label}>
            {title && (
              <p class="group" aria-hidden="true">
                {title}
              </p>
            )}
            {options.map(option => (
              // biome-ignore lint/a11y/useKeyWithClickEvents: the input handles the keys
              // biome-ignore lint/a11y/useFocusableInteractive: the field keeps the focus
              <div
                key={option.key}
                id={idOf(option)}
                class={`option ${option === chosen ? 'active' : ''}`}
                role="option"
                aria-selected={option === chosen}
                aria-disabled={option.isDisabled}
                onPointerDown={event => event.preventDefault()}
                onClick={() => pick(option)}
              >
                {option.avatar ?? <Icon path={option.icon ?? ''} size={16} />}
                <span class="truncate" dir="auto">
                  <Highlight text={option.text} query={query} />
                </span>
                {option.hint && <span class="option-hint">{option.hint}</span>}
              </div>
            ))}
          </div>
        ))}
      </div>
      {children}
    </Modal>
  )
}

const idOf = ({ key }: Option) => `option-${key.replace(/[^\w-]/g, '_')}`
