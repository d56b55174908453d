import { useState } from 'preact/hooks'
import { useSite } from './site/use-site.ts'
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

/** After the first start: what there is to do, and the way to the next step. */
export function Onboarding({ section }: { section: string }) {
  const say = useWords()
  const site = useSite()
  const [isOn, setOn] = useState(() => sessionStorage.getItem(KEPT) !== null)
  const at = STEPS.findIndex(([, place]) => place === section)
  const step = STEPS[at]
  if (!isOn || !step?.[1]) return null
  const next = STEPS[at + 1]
  const end = () => {
    sessionStorage.removeItem(KEPT)
    setOn(false)
  }
  const saveAndOpen = async (event: Event, place: string) => {
    if (!site.saveOpenForm) return
    event.preventDefault()
    if (!(await site.saveOpenForm())) return
    site.unsaved.clear()
    location.hash = place
  }
  return (
    <section class="set-up" aria-label={say('setup.title')}>
      <ol>
        {STEPS.map(([name, place], index) => (
          <li
            key={name}
            class={index === at ? 'on' : index < at ? 'done' : ''}
            aria-current={index === at ? 'step' : undefined}
          >
            {place ? <a href={`#${place}`}>{say(`setup.${name}`)}</a> : say(`setup.${name}`)}
          </li>
        ))}
      </ol>
      <p>{say(`setup.${step[0]}_why`)}</p>
      <p class="save-row">
        {next?.[1] ? (
          <a class="btn main" href={`#${next[1]}`} onClick={event => void saveAndOpen(event, next[1])}>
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
