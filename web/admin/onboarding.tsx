import { useState } from 'preact/hooks'
import { useSite } from './site/use-site.ts'
import { useWords } from './words.ts'

/** The key is stored until setup is finished or the tab is closed. */
const STORAGE_KEY = 'everdesk.set-up'
export const startOnboarding = () => sessionStorage.setItem(STORAGE_KEY, '1')

/** Each step's name and section ID. The first step, naming the site and choosing a login, is already done. */
const STEPS = [
  ['account', null],
  ['site', 'appearance'],
  ['install', 'install'],
  ['mailbox', 'mail'],
  ['people', 'people'],
] as const

/** The setup steps of a new site, with a link to the next one. */
export function Onboarding({ section }: { section: string }) {
  const t = useWords()
  const site = useSite()
  const [isOn, setOn] = useState(() => sessionStorage.getItem(STORAGE_KEY) !== null)
  const current = STEPS.findIndex(([, sectionId]) => sectionId === section)
  const step = STEPS[current]
  if (!isOn || !step?.[1]) return null
  const next = STEPS[current + 1]
  const finish = () => {
    sessionStorage.removeItem(STORAGE_KEY)
    setOn(false)
  }
  const saveAndOpen = async (event: Event, sectionId: string) => {
    if (!site.saveOpenForm) return
    event.preventDefault()
    if (!(await site.saveOpenForm())) return
    site.unsaved.clear()
    location.hash = sectionId
  }
  return (
    <section class="onboarding" aria-label={t('setup.title')}>
      <ol>
        {STEPS.map(([name, sectionId], index) => (
          <li
            key={name}
            class={index === current ? 'active' : index < current ? 'done' : ''}
            aria-current={index === current ? 'step' : undefined}
          >
            {sectionId ? <a href={`#${sectionId}`}>{t(`setup.${name}`)}</a> : t(`setup.${name}`)}
          </li>
        ))}
      </ol>
      <p>{t(`setup.${step[0]}_hint`)}</p>
      <p class="save-row">
        {next?.[1] ? (
          <a
            class={step[0] === 'mailbox' ? 'btn' : 'btn primary'}
            href={`#${next[1]}`}
            onClick={event => void saveAndOpen(event, next[1])}
          >
            {t('setup.next', { step: t(`setup.${next[0]}`) })}
          </a>
        ) : (
          <a class="btn primary" href="../console/" onClick={finish}>
            {t('setup.open_console')}
          </a>
        )}
        <button type="button" class="btn" onClick={finish}>
          {t('setup.skip')}
        </button>
      </p>
    </section>
  )
}
