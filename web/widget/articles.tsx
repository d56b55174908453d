import { useEffect, useRef, useState } from 'preact/hooks'
import type { ChatActions } from '../protocol/actions.ts'
import { resolveUrl } from '../protocol/api.ts'
import type { Article } from '../protocol/state.ts'
import { ArticleBody } from '../ui/article.tsx'
import { Icon } from '../ui/icon.tsx'
import { next } from '../ui/icons.ts'
import { Markdown } from '../ui/markdown.tsx'
import { toPlainText } from '../ui/markdown-parser.ts'
import { useTranslator } from '../ui/translator.ts'
import './articles.css'
import { Header } from './header.tsx'

const TYPING_PAUSE_MS = 250
const EXCERPT_CHARS = 200

interface ArticlesProps {
  chat: Pick<ChatActions, 'articles'>
  onBack: () => void
  onClose: () => void
  onStart: () => void
}

/** Searches the help center and shows its articles. The button that starts a chat is always visible. */
export function Articles({ chat, onBack, onClose, onStart }: ArticlesProps) {
  const t = useTranslator()
  const [text, setText] = useState('')
  const [opened, open] = useState<Article | null>(null)
  const { found, retry } = useArticles(chat, text.trim())
  // After an article, the focus returns to its row. Before that, it goes to the search field.
  const focused = useRef<HTMLElement | null>(null)
  const field = useRef<HTMLInputElement>(null)
  const article = useRef<HTMLElement>(null)
  useEffect(() => {
    const row = focused.current?.isConnected ? focused.current : null
    const target = opened ? article.current : (row ?? field.current)
    target?.focus()
  }, [opened])
  return (
    <main class="articles">
      <Header title={t('articles.search')} onBack={opened ? () => open(null) : onBack} onClose={onClose} />
      {opened && (
        <article ref={article} tabIndex={-1} aria-label={opened.title}>
          <h2 dir="auto">{opened.title}</h2>
          {opened.html ? (
            <ArticleBody
              html={opened.html}
              renderImage={(path, alt) => <img src={resolveUrl(opened.base, path) ?? ''} alt={alt} />}
            />
          ) : (
            <Markdown text={opened.answer} />
          )}
        </article>
      )}
      <div class="article-search" hidden={opened !== null}>
        <input
          ref={field}
          class="input"
          type="search"
          dir="auto"
          maxLength={100}
          aria-label={t('articles.search')}
          placeholder={t('articles.search')}
          value={text}
          onInput={event => setText(event.currentTarget.value)}
        />
        <p role="status">{found === 'failed' ? t('articles.failed') : found?.length === 0 && t('articles.none')}</p>
        {found === 'failed' ? (
          <button type="button" class="btn" onClick={retry}>
            {t('retry')}
          </button>
        ) : (
          <ul aria-busy={!found}>
            {found?.map(each => (
              <li key={each.title}>
                <button
                  type="button"
                  onClick={event => {
                    focused.current = event.currentTarget
                    open(each)
                  }}
                >
                  <span>
                    <b dir="auto">{each.title}</b>
                    <span class="truncate" dir="auto">
                      {toPlainText(each.text ?? each.answer).slice(0, EXCERPT_CHARS)}
                    </span>
                  </span>
                  <Icon path={next} size={16} flips />
                </button>
              </li>
            ))}
          </ul>
        )}
      </div>
      <footer>
        <button type="button" class="btn primary" onClick={onStart}>
          {t('articles.chat')}
        </button>
      </footer>
    </main>
  )
}

/** The last results stay visible while the next ones load. A late response to an earlier query is ignored. */
function useArticles(chat: ArticlesProps['chat'], query: string) {
  const [found, setFound] = useState<readonly Article[] | 'failed' | null>(null)
  const [attempt, setAttempt] = useState(0)
  useEffect(() => {
    let isCurrent = true
    const search = async () => {
      const result = await chat.articles(query).catch(() => 'failed' as const)
      if (isCurrent) setFound(result)
    }
    const timer = setTimeout(search, query ? TYPING_PAUSE_MS : 0)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [query, attempt])
  return { found, retry: () => setAttempt(attempt + 1) }
}
