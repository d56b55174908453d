import { useRef } from 'preact/hooks'
import { FormatBar } from '../../ui/format/format-bar.tsx'
import { applyFormat, handleFormatKey } from '../../ui/format/text-field.ts'
import { TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'

interface Props {
  value: string
  error: string | undefined
  onText: (text: string) => void
}

/** An entry's answer, with the formatting buttons and shortcuts of the console's composer. */
export function AnswerField({ value, error, onText }: Props) {
  const t = useWords()
  const root = useRef<HTMLDivElement>(null)
  return (
    <div ref={root} class="answer-field">
      <FormatBar
        onFormat={format => {
          const field = root.current?.querySelector('textarea')
          if (field) applyFormat(field, format)
        }}
      />
      <TextField
        label={t('knowledge.answer')}
        hint={t('knowledge.answer_hint')}
        error={error}
        isMultiline
        rows={6}
        required
        value={value}
        onText={onText}
        onKeyDown={event => {
          if (handleFormatKey(event)) event.preventDefault()
        }}
      />
    </div>
  )
}
