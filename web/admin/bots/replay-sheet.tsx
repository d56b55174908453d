import { useLayoutEffect, useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import { Collapsible, Switch, TextField } from '../components/form.tsx'
import { EmptyState } from '../components/section.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { botPath, titleOf } from './bot.ts'
import { type Attempt, OWN_QUESTIONS_MAX, type Rating, type Replay, replayOf } from './replay.ts'
import './replay.css'
import { EntryName, LlmError, TestReply } from './test-box.tsx'
import type { Bot } from './types.ts'

const RATINGS = ['good', 'bad'] as const
const TOTALS = ['answered', 'unsure', 'handed_off', 'failed', ...RATINGS] as const
/** Even a single line of this length is within the limit of a test. */
const OWN_TEXT_LENGTH_MAX = 5000

/** Asks a bot the first questions of recent conversations, and lets the user rate its answers. */
export function ReplaySheet({ bot, onClose }: { bot: Bot; onClose: () => void }) {
  const t = useWords()
  const replay = replayOf(useSite(), bot)
  const [, rerender] = useState(0)
  const loading = useAction()
  const load = () => loading.act(() => replay.load())
  useLayoutEffect(() => {
    replay.onChange = () => rerender(count => count + 1)
    if (!replay.recent) void load()
    return () => replay.stop()
  }, [replay])
  const { questions, attempts, recent } = replay
  return (
    <Sheet title={t('replay.title', { name: titleOf(bot) })} isWide onClose={onClose}>
      <p>{t('replay.description')}</p>
      {bot.llm !== null && (
        <Switch
          label={t('llm.decides')}
          hint={t('replay.mode_hint')}
          isOn={replay.llmDecides}
          onSwitch={isOn => replay.setMode(isOn)}
        />
      )}
      {bot.llm !== null && <p class="notice">{t('replay.tokens')}</p>}
      {bot.plugins.length > 0 && <p class="notice">{t('replay.plugins')}</p>}
      <OwnQuestions replay={replay} />
      {loading.problem && (
        <div class="retry">
          <ErrorMessage problem={loading.problem} />
          <button type="button" class="btn" onClick={() => void load()}>
            {t('retry')}
          </button>
        </div>
      )}
      {!recent && !loading.problem && <p role="status">{t('replay.loading')}</p>}
      {recent?.partial && <p class="hint">{t('replay.partial')}</p>}
      {recent && questions.length === 0 && <EmptyState title={t('replay.empty')} text={t('replay.empty_hint')} />}
      {recent && loading.state !== 'busy' && <Controls replay={replay} onLoad={load} />}
      {attempts.size > 0 && <Totals replay={replay} />}
      {bot.llm !== null && attempts.size > 0 && <SavedMode bot={bot} llmDecides={replay.llmDecides} />}
      <ol class="replay-rows">
        {questions.map(question => {
          const attempt = attempts.get(question)
          return (
            <li key={question}>
              <h3 dir="auto">{question}</h3>
              {attempt && <Result attempt={attempt} onRate={rating => replay.rate(attempt, rating)} />}
            </li>
          )
        })}
      </ol>
    </Sheet>
  )
}

function OwnQuestions({ replay }: { replay: Replay }) {
  const t = useWords()
  const [text, setText] = useState('')
  return (
    <Collapsible title={t('replay.own')}>
      <TextField
        label={t('replay.own_label')}
        hint={t('replay.own_hint', { n: OWN_QUESTIONS_MAX })}
        isMultiline
        maxLength={OWN_TEXT_LENGTH_MAX}
        value={text}
        onText={setText}
      />
      <button type="button" class="btn align-start" onClick={() => setText(replay.add(text))}>
        {t('replay.own_add')}
      </button>
    </Collapsible>
  )
}

function Controls({ replay, onLoad }: { replay: Replay; onLoad: () => Promise<unknown> }) {
  const t = useWords()
  const site = useSite()
  const { act, problem } = useAction()
  const { state, isRunning, pending, questions } = replay
  const startOver = async () => {
    const question = { title: t('replay.discard'), confirmLabel: t('replay.start_over'), cancelLabel: t('cancel') }
    if (!isRunning && (!replay.hasRatings || (await site.confirm(question)))) await onLoad()
  }
  return (
    <div class="sheet-section">
      <p class="button-row">
        <button
          type="button"
          class="btn primary"
          aria-disabled={isRunning ? state === 'stopping' : pending.length === 0}
          onClick={() => (isRunning ? replay.stop() : void act(() => replay.run()))}
        >
          {t(isRunning ? 'replay.stop' : 'replay.run')}
        </button>
        <button type="button" class="btn" aria-disabled={isRunning} onClick={() => void startOver()}>
          {t('replay.start_over')}
        </button>
        <span class="muted numeric" role="status">
          {t('replay.progress', { done: questions.length - pending.length, total: questions.length })}
        </span>
      </p>
      <div role="alert">{state === 'llm_failing' && <p class="notice">{t('replay.llm_failing')}</p>}</div>
      <ErrorMessage problem={problem} text="bot_test.failed" />
    </div>
  )
}

function Totals({ replay: { totals } }: { replay: Replay }) {
  const t = useWords()
  return (
    <dl class="replay-totals">
      {TOTALS.map(name => (
        <div key={name}>
          <dt>{t(`replay.${name}`)}</dt>
          <dd class="numeric">{totals[name]}</dd>
        </div>
      ))}
    </dl>
  )
}

/** Shows the mode that visitors get, and offers to change it to the replayed one. */
function SavedMode({ bot, llmDecides }: { bot: Bot; llmDecides: boolean }) {
  const t = useWords()
  const site = useSite()
  const { act, problem } = useAction()
  const save = () => act(() => site.write('PUT', `${botPath(bot.name)}/mode`, { llm_decides: llmDecides }))
  return (
    <div class="sheet-section">
      <p class="next-step">
        <span role="status">{t(bot.llm_decides ? 'replay.is_on' : 'replay.is_off')}</span>
        {llmDecides !== bot.llm_decides && (
          <button type="button" class="btn small" onClick={() => void save()}>
            {t(llmDecides ? 'replay.turn_on' : 'replay.turn_off')}
          </button>
        )}
      </p>
      <ErrorMessage problem={problem} />
    </div>
  )
}

function Result({ attempt: { result, rating }, onRate }: { attempt: Attempt; onRate: (rating: Rating) => void }) {
  const t = useWords()
  if (result.llm_error) return <LlmError error={result.llm_error} />
  return (
    <>
      <TestReply result={result} />
      <footer>
        <dl>
          <dt>{t('bot_test.step')}</dt>
          <dd>{t(`bot_test.step_${result.step}`)}</dd>
          {result.entries.length > 0 && <dt>{t('bot_test.entries')}</dt>}
          {result.entries.map(name => (
            <dd key={name}>
              <EntryName name={name} />
            </dd>
          ))}
        </dl>
        <fieldset class="segmented">
          <legend class="sr-only">{t('replay.rating')}</legend>
          {RATINGS.map(each => (
            <button
              type="button"
              key={each}
              class={each === rating ? 'active' : ''}
              aria-pressed={each === rating}
              onClick={() => onRate(each)}
            >
              {t(`replay.${each}`)}
            </button>
          ))}
        </fieldset>
      </footer>
    </>
  )
}
