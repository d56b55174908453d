import { useState } from 'preact/hooks'
import { useWords } from './words.ts'

/** Kept until the set-up is done or the window is closed. */
const KEPT = 'everdesk.set-up'
export const startOnboarding = () => sessionStorage.setItem(KEPT, '1')

/** What stands in the address on each step. Whoever comes here has named the site and chosen a login. */
const STEPS = [
  ['you', null],
  ['site', 'appearance'],
  ['page', 'install'],
  ['people', 'people'],
] as const
/** The first step that is still to do. */
const FIRST = 2

/** After the first start: what there is to do, and the way to the next step. */
export function Onboarding({ section }: { section: string }) {
  const say = useWords()
  const [isOn, setOn] = useState(() => sessionStorage.getItem(KEPT) !== null)
  const at = STEPS.findIndex(([, place]) => place === section)
  if (!isOn || at < 0) return null
  const next = STEPS[Math.max(at + 1, FIRST)]
  const end = () => {
    sessionStorage.removeItem(KEPT)
    setOn(false)
  }
  return (
    <section class="set-up" aria-label={say('setup.title')}>
      <ol>
        {STEPS.map(([name, place], step) => (
          <li
            key={name}
            class={step === at ? 'on' : step < Math.max(at, FIRST) ? 'done' : ''}
            aria-current={step === at ? 'step' : undefined}
          >
            {place ? <a href={`#${place}`}>{say(`setup.${name}`)}</a> : say(`setup.${name}`)}
          </li>
        ))}
      </ol>
      <p class="save-row">
        {next?.[1] ? (
          <a class="btn main" href={`#${next[1]}`}>
            {say('setup.next', { step: say(`setup.${next[0]}`) })}
          </a>
        ) : (
          <a class="btn main" href="../console/" onClick={end}>
            {say('setup.go')}
          </a>
        )}
        <button type="button" class="btn" onClick={end}>
          {say('setup.end')}
        </button>
      </p>
    </section>
  )
}
