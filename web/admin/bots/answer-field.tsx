import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { image } from '../../ui/action-icons.ts'
import { FormatBar } from '../../ui/format/format-bar.tsx'
import type { TextEdit, TextRange } from '../../ui/format/formatting.ts'
import { applyEdit, applyFormat, handleFormatKey } from '../../ui/format/text-field.ts'
import { Icon } from '../../ui/icon.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { TextField } from '../components/form.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { insertImage, insertTable, toggleHeading } from './answer-edits.ts'

const IMAGE_MIB_MAX = 5
const IMAGE_TYPES = ['image/png', 'image/jpeg', 'image/webp', 'image/gif']
const HEADING_ICON = 'M5.4 4v12M14.6 4v12M5.4 10h9.2'
const TABLE_ICON = 'M3.4 4.4h13.2v11.2H3.4ZM3.4 8.4h13.2M3.4 12h13.2M9 8.4v7.2'

interface Props {
  value: string
  error: string | undefined
  onText: (text: string) => void
}

type Edit = (change: (text: string, selection: TextRange) => TextEdit) => void

/** An entry's answer, with the formatting of the console's composer, and with headings, tables and images. */
export function AnswerField({ value, error, onText }: Props) {
  const t = useWords()
  const root = useRef<HTMLDivElement>(null)
  const picker = useRef<HTMLInputElement>(null)
  const textarea = () => root.current?.querySelector('textarea')
  const edit: Edit = change => {
    const field = textarea()
    if (field) applyEdit(field, change(field.value, { from: field.selectionStart, to: field.selectionEnd }))
  }
  const { upload, problem, isBusy, isRejected } = useUploads(edit)
  // An image is inserted after its upload, so saving before that would lose it.
  useLayoutEffect(() => {
    const field = textarea()
    if (!field || !isBusy || field.validity.customError) return undefined
    const message = t('article.uploading')
    field.setCustomValidity(message)
    return () => {
      if (field.validationMessage === message) field.setCustomValidity('')
    }
  })
  const takeFiles = (event: Event, data: DataTransfer | null) => {
    if (!data?.files.length) return
    event.preventDefault()
    upload([...data.files])
  }
  const buttons = [
    { label: t('article.heading'), icon: HEADING_ICON, run: () => edit(toggleHeading) },
    {
      label: t('article.table'),
      icon: TABLE_ICON,
      run: () => edit((text, selection) => insertTable(text, selection, t('article.column'))),
    },
    { label: t('article.image'), icon: image, run: () => picker.current?.click() },
  ]
  return (
    <div ref={root} class="answer-field">
      <div class="answer-tools">
        <FormatBar
          onFormat={format => {
            const field = textarea()
            if (field) applyFormat(field, format)
          }}
        />
        <div class="format-bar">
          {buttons.map(({ label, icon, run }) => (
            <button key={label} type="button" class="icon-button small" aria-label={label} title={label} onClick={run}>
              <Icon path={icon} size={16} />
            </button>
          ))}
        </div>
      </div>
      <TextField
        label={t('knowledge.answer')}
        hint={t('knowledge.answer_hint')}
        error={error}
        isMultiline
        rows={Math.min(Math.max(value.split('\n').length + 1, 6), 24)}
        required
        value={value}
        onText={onText}
        onKeyDown={event => {
          if (handleFormatKey(event)) event.preventDefault()
        }}
        // Word processors copy a picture of the text together with the text.
        onPaste={event => event.clipboardData?.getData('text/plain') || takeFiles(event, event.clipboardData)}
        onDragOver={event => event.dataTransfer?.types.includes('Files') && event.preventDefault()}
        onDrop={event => takeFiles(event, event.dataTransfer)}
      />
      <input
        ref={picker}
        type="file"
        hidden
        multiple
        accept={IMAGE_TYPES.join()}
        onChange={({ currentTarget }) => {
          upload([...(currentTarget.files ?? [])])
          currentTarget.value = ''
        }}
      />
      <p class={`hint ${isRejected ? 'error' : ''}`} aria-live="polite">
        {isRejected ? t('article.invalid_image', { n: IMAGE_MIB_MAX }) : isBusy && t('article.uploading')}
      </p>
      <ErrorMessage problem={problem} />
    </div>
  )
}

/** Uploads images one after another, and inserts each at the caret. */
function useUploads(edit: Edit) {
  const { api } = useSite()
  const { act, problem, state } = useAction()
  const [isRejected, setRejected] = useState(false)
  const waiting = useRef<File[]>([])
  const send = async () => {
    try {
      for (const file of waiting.current) {
        const { url } = await api.write<SiteResponse<'ArticleImage'>>('POST', 'article-images', file)
        edit((text, selection) => insertImage(text, selection, url))
      }
    } finally {
      waiting.current = []
    }
  }
  const upload = (files: File[]) => {
    const usable = files.filter(file => IMAGE_TYPES.includes(file.type) && file.size <= IMAGE_MIB_MAX * 2 ** 20)
    setRejected(usable.length < files.length)
    // A running upload also sends the files that are added meanwhile.
    waiting.current.push(...usable)
    void act(send)
  }
  return { upload, problem, isBusy: state === 'busy', isRejected }
}
