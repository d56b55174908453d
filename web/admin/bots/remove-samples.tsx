import { ErrorMessage } from '../components/feedback.tsx'
import type { Site } from '../site/site.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { changeEntries } from './change-entries.ts'
import { allEntries } from './entry.ts'
import type { Bots } from './types.ts'

/** The bot that a new cluster creates for its demo shop. */
const SAMPLE_BOT = 'demo-shop'

/** Deletes the bot last, so that the button stays for a retry. Entries that other bots use are kept. */
export async function removeSamples(site: Site): Promise<void> {
  const samples = (await allEntries(site.api)).filter(({ bots }) => bots.join() === SAMPLE_BOT)
  const names = samples.map(({ name }) => name)
  await changeEntries(site, names, { delete: true })
  await site.write('DELETE', `bots/${SAMPLE_BOT}`)
}

/** Offers to delete the sample bot and its entries, while the site has them. */
export function RemoveSamples() {
  const t = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  if (!useResource<Bots>('bots').value?.bots.some(({ name }) => name === SAMPLE_BOT)) return null
  const label = t('knowledge.remove_samples')
  const remove = async () => {
    const question = { title: label, text: t('knowledge.samples_warning'), confirmLabel: t('action.remove') }
    if (await site.confirm({ ...question, cancelLabel: t('cancel') })) await act(() => removeSamples(site))
  }
  return (
    <>
      <p class="next-step">
        {t('knowledge.has_samples')}
        <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void remove()}>
          {label}
        </button>
      </p>
      <ErrorMessage problem={problem} />
    </>
  )
}
