import { useState } from 'preact/hooks'
import { formatFutureTime } from '../format-time.ts'
import { useScreen } from '../use-screen.ts'
import { FormDialog, ProblemAlert } from './form-dialog.tsx'
import { useAction } from './use-action.ts'
import type { Customer } from './use-customer.ts'
import { useVisitorWords } from './words.ts'

const DAY_S = 86_400
const DAYS = [1, 7, 30]
/** Nodes accept durations of up to ten years, and report a permanent block as a later time. */
const DURATION_MS_MAX = 3651 * DAY_S * 1000

type BlockEnd = number | null | undefined

const isBlocked = (until: BlockEnd): until is number => (until ?? 0) > Date.now()

export function BlockedTag({ until }: { until: BlockEnd }) {
  const t = useVisitorWords()
  if (!isBlocked(until)) return null
  const isPermanent = until > Date.now() + DURATION_MS_MAX
  return (
    <span class="tag danger">
      {isPermanent ? t('block.blocked') : t('block.until', { time: formatFutureTime(until, t) })}
    </span>
  )
}

interface Props {
  session: string
  name: string
  until: BlockEnd
  onChanged(customer: Customer): void
}

/** Blocks a customer on all channels after a confirmation, or unblocks them. */
export function BlockButton({ session, name, until, onChanged }: Props) {
  const t = useVisitorWords()
  const { desk } = useScreen()
  const [isConfirming, setConfirming] = useState(false)
  const { run, problem } = useAction()
  const write = async (method: 'PUT' | 'DELETE', body?: object) => {
    onChanged(await desk.api.write(method, `customers/${session}/block`, body))
    await desk.conversation(session).refresh()
  }
  return (
    <>
      <button
        type="button"
        class="btn small"
        onClick={() => (isBlocked(until) ? void run(() => write('DELETE')) : setConfirming(true))}
      >
        {t(isBlocked(until) ? 'block.unblock' : 'block.submit')}
      </button>
      <ProblemAlert problem={problem} />
      {isConfirming && (
        <FormDialog
          title={t('block.confirm', { name })}
          action={t('block.submit')}
          isDanger
          onSubmit={data => write('PUT', { for_s: Number(data.get('days')) * DAY_S || null })}
          onClose={() => setConfirming(false)}
        >
          <p>{t('block.warning')}</p>
          <label class="field">
            <span>{t('block.duration')}</span>
            <select class="input" name="days" data-first>
              <option value="">{t('block.forever')}</option>
              {DAYS.map(days => (
                <option key={days} value={days}>
                  {t('block.days', { n: days })}
                </option>
              ))}
            </select>
          </label>
        </FormDialog>
      )}
    </>
  )
}
