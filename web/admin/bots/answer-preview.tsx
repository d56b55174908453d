import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { ArticleBody } from '../../ui/article.tsx'
import { Markdown } from '../../ui/markdown.tsx'
import { Collapsible } from '../components/form.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const TYPING_PAUSE_MS = 250
/** Without these characters, an answer has no heading, table, image or nested list. */
const ARTICLE_MARKS = /[#|]|!\[|\n[ \t]/

type Preview = SiteResponse<'ArticlePreview'>

/** Shows an answer as visitors will see it. The node renders an article, so that the help center cannot differ. */
export function AnswerPreview({ answer }: { answer: string }) {
  const t = useWords()
  const preview = usePreview(ARTICLE_MARKS.test(answer) ? answer : null)
  const article = preview === 'failed' ? null : preview
  const message = (
    <div class="bot-answer">
      <Markdown text={article?.text ?? answer} />
    </div>
  )
  return (
    <div class="field">
      <span>{t('knowledge.preview')}</span>
      {article?.html ? (
        <>
          <div class="article-preview">
            <ArticleBody html={article.html} renderImage={(path, alt) => <Upload key={path} path={path} alt={alt} />} />
          </div>
          <Collapsible title={t('article.in_chat')}>
            {message}
            <p class="hint">{t('article.in_chat_hint')}</p>
          </Collapsible>
        </>
      ) : preview === 'failed' ? (
        <p class="hint">{t('article.no_preview')}</p>
      ) : answer.trim() ? (
        message
      ) : (
        <p class="hint">{t('knowledge.preview_hint')}</p>
      )}
    </div>
  )
}

/** The last preview stays visible while the next one loads. */
function usePreview(answer: string | null) {
  const { api } = useSite()
  const [preview, setPreview] = useState<Preview | 'failed' | null>(null)
  useEffect(() => {
    if (answer === null) return setPreview(null)
    let isCurrent = true
    const load = async () => {
      const request = api.query('article-preview', { answer }).then(response => response.json())
      const result: Preview | 'failed' = await request.catch(() => 'failed')
      if (isCurrent) setPreview(result)
    }
    const timer = setTimeout(load, preview ? TYPING_PAUSE_MS : 0)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [api, answer])
  return preview
}

/** An image is fetched with the agent's token, because it is not public before its article is. */
function Upload({ path, alt }: { path: string; alt: string }) {
  const t = useWords()
  const { api } = useSite()
  const [file, setFile] = useState<Blob | 'failed' | null>(null)
  const [url, setUrl] = useState<string>()
  useEffect(() => void api.getFile(path.replace('/v1/', '')).then(setFile, () => setFile('failed')), [api, path])
  useEffect(() => {
    if (!(file instanceof Blob)) return
    const created = URL.createObjectURL(file)
    setUrl(created)
    return () => URL.revokeObjectURL(created)
  }, [file])
  if (file === 'failed') return <span class="hint error">{t('article.image_missing', { name: alt })}</span>
  return url ? <img src={url} alt={alt} /> : null
}
