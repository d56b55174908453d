import { useLayoutEffect } from 'preact/hooks'
import type { MacroView } from '../../api/types.ts'
import { Highlight } from '../../ui/highlight.tsx'
import { KeyboardHints } from '../../ui/keyboard-hints.tsx'
import { toPlainText } from '../../ui/markdown-parser.ts'
import { personName } from '../../ui/names.ts'
import { AgentAvatar } from '../agent-avatar.tsx'
import { useDesk } from '../use-screen.ts'
import { usePartWords } from './part-words.ts'
import type { Suggestion } from './suggest.ts'
import type { Suggestions } from './use-suggestions.ts'
import { findUnfilled } from './variables.ts'

const TITLES = { canned: 'composer.canned', macro: 'composer.macros', colleague: 'composer.teammates' } as const
const STEPS = ['say', 'note', 'label', 'unlabel', 'snooze', 'transfer', 'close'] as const

/** The popup above the composer. The text field keeps the focus, and announces the selected option. */
export function SuggestionList({
  suggestions,
  onPick,
}: {
  suggestions: Suggestions
  onPick: (choice: Suggestion) => void
}) {
  const t = usePartWords()
  const { site } = useDesk()
  useLayoutEffect(() => {
    document.getElementById(`suggestion-${suggestions.at}`)?.scrollIntoView({ block: 'nearest' })
  }, [suggestions.at])
  const noMatches = suggestions.kind === 'macro' ? 'composer.no_macro' : 'composer.no_matches'
  const tagOf = ({ canned }: Suggestion) => {
    if (!canned) return null
    if (canned.mine) return t('composer.personal')
    return site?.teams.find(({ team }) => team === canned.team)?.name ?? t('composer.shared')
  }
  return (
    <div class="suggestions">
      {suggestions.choices.length === 0 && (
        <p class="no-matches">{t(suggestions.isLoading ? 'composer.loading' : noMatches)}</p>
      )}
      {suggestions.choices.length > 0 && (
        <div role="listbox" id="suggestions" aria-label={t(TITLES[suggestions.kind])}>
          {suggestions.choices.map((choice, at) => (
            // biome-ignore lint/a11y/useKeyWithClickEvents: the text field handles the keys
            // biome-ignore lint/a11y/useFocusableInteractive: the text field keeps the focus
            <div
              key={choice.key}
              id={`suggestion-${at}`}
              class={`option ${suggestions.kind} ${at === suggestions.at ? 'active' : ''}`}
              role="option"
              aria-selected={at === suggestions.at}
              onPointerDown={event => event.preventDefault()}
              onClick={() => onPick(choice)}
            >
              {choice.person ? (
                <AgentAvatar agent={choice.person.agent} size={20} />
              ) : (
                <code class="truncate">
                  {suggestions.kind === 'canned' ? '/' : '\\'}
                  <Highlight text={choice.name} query={suggestions.query} />
                </code>
              )}
              {choice.macro ? (
                <MacroSteps macro={choice.macro} />
              ) : (
                <span class="truncate" dir="auto">
                  {choice.person ? choice.name : <CannedText text={choice.text} />}
                </span>
              )}
              {tagOf(choice) && <span class="tag">{tagOf(choice)}</span>}
            </div>
          ))}
        </div>
      )}
      <KeyboardHints enter={suggestions.kind === 'macro' ? 'composer.key_run' : 'composer.key_insert'}>
        <span>
          <kbd>Esc</kbd>
          {t('composer.key_close')}
        </span>
        <span class="spacer" />
        {suggestions.kind === 'canned' && suggestions.canRunMacros && (
          <span>{t('composer.macros_hint', { key: '\\' })}</span>
        )}
      </KeyboardHints>
    </div>
  )
}

function CannedText({ text }: { text: string }) {
  const plain = toPlainText(text, true).slice(0, 200)
  const unfilled = findUnfilled(plain)
  if (!unfilled) return plain
  return (
    <>
      {plain.slice(0, unfilled.from)}
      <span class="missing-variable">{unfilled.variable}</span>
      {plain.slice(unfilled.to)}
    </>
  )
}

/** Lists every step on its own line, because a macro runs without confirmation. */
function MacroSteps({ macro }: { macro: MacroView }) {
  const t = usePartWords()
  const { site, people } = useDesk()
  const describe = ([kind, value]: [string, unknown]) => {
    const step = STEPS.find(each => each === kind)
    if (!step) return kind
    if (step === 'snooze') return t('macro_step.snooze', { n: Math.round(Number(value) / 60) })
    if (step !== 'transfer') return t(`macro_step.${step}`, { text: String(value).slice(0, 200) })
    const { agent, team } = value as { agent?: string; team?: string }
    const teamName = site?.teams.find(each => each.team === team)?.name ?? team
    const name = agent ? personName(people, agent) || agent : teamName
    return name ? t('transfer.to_named', { name }) : t('transfer.return_to_queue')
  }
  return (
    <span class="macro-steps">
      {macro.actions.flatMap(Object.entries).map((step, at) => (
        <span key={at} class="truncate" dir="auto">
          {describe(step)}
        </span>
      ))}
    </span>
  )
}
