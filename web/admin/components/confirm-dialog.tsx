import { useEffect, useRef, useState } from 'preact/hooks'
import { Modal } from '../../ui/modal.tsx'
import type { Confirmation } from '../site/site.ts'
import { useSite } from '../site/use-site.ts'

/** Confirms a removal or a discard. Escape cancels, and a double click that opens it does not answer. */
export function ConfirmDialog({ page }: { page?: string }) {
  const site = useSite()
  const [question, setQuestion] = useState<Confirmation | null>(null)
  const resolvePending = useRef<(isConfirmed: boolean) => void>(() => {})
  useEffect(() => {
    site.setConfirmHandler(next => {
      resolvePending.current(false)
      setQuestion(next)
      return new Promise(resolve => {
        resolvePending.current = resolve
      })
    })
  }, [site])
  // The Back button can close the page that asked.
  useEffect(
    () => () => {
      resolvePending.current(false)
      setQuestion(null)
    },
    [page],
  )
  if (!question) return null
  const respond = (isConfirmed: boolean) => {
    setQuestion(null)
    resolvePending.current(isConfirmed)
  }
  return (
    <Modal label={question.title} class="confirm-dialog" onClose={() => respond(false)}>
      <h2>{question.title}</h2>
      {question.text && <p>{question.text}</p>}
      <p class="form-actions">
        <button type="button" class="btn" data-first onClick={event => event.detail < 2 && respond(false)}>
          {question.cancelLabel}
        </button>
        <button type="button" class="btn danger" onClick={event => event.detail < 2 && respond(true)}>
          {question.confirmLabel}
        </button>
      </p>
    </Modal>
  )
}
