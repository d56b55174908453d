import { useState } from 'preact/hooks'
import { eye } from '../console-icons.ts'
import { useWords } from '../console-words.ts'
import { Icon } from '../icon.tsx'
import { keyLabels } from '../keys.ts'
import { FORMATS, type Format } from './formatting.ts'
import './format-bar.css'

interface FormatBarProps {
  onFormat: (format: Format) => void
  hasPreview?: boolean
  /** Without it, there is no preview button. */
  onPreview?: (isOn: boolean) => void
}

/** The formatting buttons. They are one tab stop, and arrows move between them. */
export function FormatBar({ onFormat, hasPreview, onPreview }: FormatBarProps) {
  const t = useWords()
  const [current, setCurrent] = useState(0)
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key]
    if (!step) return
    const buttons = (event.currentTarget as HTMLElement).querySelectorAll('button')
    const next = (current + step + buttons.length) % buttons.length
    setCurrent(next)
    buttons[next]?.focus()
  }
  return (
    <div
      class="format-bar"
      role="toolbar"
      aria-label={t('format.title')}
      onKeyDown={onKeyDown}
      // The text field keeps the focus and its selection.
      onMouseDown={event => event.preventDefault()}
    >
      {FORMATS.map((format, at) => (
        <button
          key={format.label}
          type="button"
          class="icon-button small"
          tabIndex={at === current ? 0 : -1}
          aria-label={t(format.label)}
          title={`${t(format.label)} (${keyLabels(format.keys).join(' ')})`}
          onClick={() => onFormat(format)}
        >
          <Icon path={format.icon} size={16} />
        </button>
      ))}
      {onPreview && (
        <button
          type="button"
          class={`icon-button small ${hasPreview ? 'active' : ''}`}
          tabIndex={current === FORMATS.length ? 0 : -1}
          aria-label={t('format.preview')}
          title={t('format.preview')}
          aria-pressed={hasPreview}
          onClick={() => onPreview(!hasPreview)}
        >
          <Icon path={eye} size={16} />
        </button>
      )}
    </div>
  )
}
