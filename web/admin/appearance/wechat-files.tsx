import { useRef, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type Files = SiteResponse<'WechatFiles'>['files']

const PATH = 'wechat-files'
const FILES_MAX = 8
/** The server's limit is lower. This one only avoids reading a large file that was chosen by mistake. */
const FILE_BYTES_MAX = 1024

/** The files that nodes serve at the root of their domain, so that WeChat allows the chat link. */
export function WechatFiles() {
  const t = useWords()
  const resource = useResource<SiteResponse<'WechatFiles'>>(PATH)
  return (
    <>
      <SectionTitle text={t('wechat_files.title')} />
      <p class="description">{t('wechat_files.description')}</p>
      <AsyncContent path={PATH} resource={resource}>
        {({ files }) => <FileList files={files} />}
      </AsyncContent>
    </>
  )
}

function FileList({ files }: { files: Files }) {
  const t = useWords()
  const site = useSite()
  const input = useRef<HTMLInputElement>(null)
  const { act, problem, clear } = useAction()
  const [isTooLarge, setTooLarge] = useState(false)
  const isInvalid = isTooLarge || /^(name|content):/.test(problem?.detail ?? '')
  const without = (name: string) => files.filter(file => file.name !== name)
  const add = async (file: File) => {
    clear()
    setTooLarge(file.size > FILE_BYTES_MAX)
    if (file.size > FILE_BYTES_MAX) return
    const added = { name: file.name, content: (await file.text()).trim() }
    await act(() => site.write('PUT', PATH, { files: [...without(file.name), added] }))
  }
  const remove = async (name: string) => {
    const question = { title: t('confirm.remove', { name }), text: t('wechat_files.remove_warning') }
    if (await site.confirm({ ...question, confirmLabel: t('action.remove'), cancelLabel: t('cancel') }))
      await act(() => site.write('PUT', PATH, { files: without(name) }))
  }
  return (
    <>
      <ul class="rows">
        {files.map(({ name }) => (
          <li key={name}>
            <div>
              <a href={`/${name}`} target="_blank" rel="noopener noreferrer">
                {name}
              </a>
            </div>
            <button
              type="button"
              class="btn small"
              aria-label={t('action.remove_named', { name })}
              onClick={() => void remove(name)}
            >
              {t('action.remove')}
            </button>
          </li>
        ))}
      </ul>
      <ErrorMessage problem={isInvalid ? null : problem} />
      <p class="save-row">
        <button
          type="button"
          class="btn small"
          disabled={files.length >= FILES_MAX}
          onClick={() => input.current?.click()}
        >
          {t('wechat_files.upload')}
        </button>
        <span class="hint error" aria-live="polite">
          {isInvalid && t('wechat_files.invalid')}
        </span>
      </p>
      <input
        ref={input}
        type="file"
        hidden
        accept=".txt"
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0]
          currentTarget.value = ''
          if (file) void add(file)
        }}
      />
    </>
  )
}
