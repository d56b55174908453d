import { useEffect, useRef, useState } from 'preact/hooks'
import { warn } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { Markdown } from '../../ui/markdown.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { SectionTitle } from '../components/section.tsx'
import { ADMINS } from '../sections.ts'
import { slowRequest } from '../site/slow-request.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { botPath, formatConfidence, titleOf } from './bot.ts'
import { EntryLink } from './entry-link.tsx'
import type { Bot, TestResult } from './types.ts'

const MATCHES_SHOWN_MAX = 3

/** Shows how a bot would respond to a question, and why. */
export function TestBox({ bots }: { bots: readonly Bot[] }) {
  const t = useWords()
  const site = useSite()
  const [name, setName] = useState('')
  const [text, setText] = useState('')
  const [tested, setTested] = useState<{ bot: Bot; result: TestResult } | null>(null)
  const { act, problem, state } = useAction()
  const bot = bots.find(each => each.name === name) ?? bots[0]
  if (!bot) return null
  const run = async () => {
    setTested(null)
    setTested({ bot, result: await slowRequest(site, 'POST', `${botPath(bot.name)}/test`, { text }) })
  }
  return (
    <section class="bot-test">
      <SectionTitle text={t('bot_test.title')} />
      <p class="description">{t('bot_test.description')}</p>
      <form
        onSubmit={event => {
          event.preventDefault()
          void act(run)
        }}
      >
        {bots.length > 1 && (
          <SelectField
            label={t('bot_test.bot')}
            value={bot.name}
            options={bots.map(each => [each.name, titleOf(each)] as const)}
            onPick={setName}
          />
        )}
        <TextField
          label={t('bot_test.question')}
          placeholder={t('bot_test.example')}
          required
          maxLength={2000}
          value={text}
          onText={setText}
        />
        <button type="submit" class="btn" aria-disabled={state === 'busy'}>
          {t('routing_test.submit')}
        </button>
      </form>
      <ErrorMessage problem={problem} text="bot_test.failed" />
      <div role="status">{tested?.bot.name === bot.name && <Outcome {...tested} />}</div>
    </section>
  )
}

function Outcome({ bot, result }: { bot: Bot; result: TestResult }) {
  const t = useWords()
  const { step, confidence, matches, entities, llm_error } = result
  const box = useRef<HTMLDivElement>(null)
  useEffect(() => void box.current?.scrollIntoView({ block: 'nearest' }), [])
  return (
    <div class="test-result" ref={box}>
      <div class="test-reply">
        {llm_error && <LlmError error={llm_error} />}
        <TestReply result={result} />
      </div>
      <dl>
        <dt>{t('bot_test.step')}</dt>
        <dd>{t(`bot_test.step_${step}`)}</dd>
        {confidence !== null && (
          <>
            <dt>{t('bot_test.confidence')}</dt>
            <dd class="numeric">
              {t('bot_test.score', {
                score: formatConfidence(confidence, t),
                threshold: formatConfidence(bot.threshold, t),
              })}
            </dd>
          </>
        )}
        {matches.length > 0 && <dt>{t('bot_test.matches')}</dt>}
        {matches.slice(0, MATCHES_SHOWN_MAX).map(({ entry }) => (
          <dd key={entry}>
            <EntryName name={entry} />
          </dd>
        ))}
        {entities.length > 0 && <dt>{t('bot_test.entities')}</dt>}
        {entities.map(({ attribute, value }) => (
          <dd key={`${attribute} ${value}`}>
            <span class="muted">{attribute}</span> <bdi>{value}</bdi>
          </dd>
        ))}
      </dl>
    </div>
  )
}

/** What the visitor would see. */
export function TestReply({ result: { answer, choices, handoff } }: { result: TestResult }) {
  const t = useWords()
  return (
    <div class="test-reply">
      {answer && (
        <div class="bot-answer">
          <Markdown text={answer} />
        </div>
      )}
      {choices.length > 0 && (
        <ul>
          {choices.map(choice => (
            <li key={choice} dir="auto">
              {choice}
            </li>
          ))}
        </ul>
      )}
      {handoff && <p class="notice">{t('bot_test.hands_off', { reason: t(`bot_test.reason_${handoff}`) })}</p>}
    </div>
  )
}

export function LlmError({ error }: { error: string }) {
  const t = useWords()
  return (
    <p class="alert">
      <Icon path={warn} size={16} />
      <span>
        {t('bot_test.llm_error')}
        <span class="error-detail" lang="en">
          {error}
        </span>
      </span>
    </p>
  )
}

/** Only admins can open an entry's editor. */
export const EntryName = ({ name }: { name: string }) =>
  ADMINS.includes(useSite().role) ? <EntryLink name={name} /> : <bdi>{name}</bdi>
