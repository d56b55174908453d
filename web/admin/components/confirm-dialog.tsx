import { useEffect, useRef, useState } from 'preact/hooks'
import { Modal } from '../../ui/modal.tsx'
import type { Confirmation } from '../site/site.ts'
import { useSite } from '../site/use-site.ts'

/** Asks before something is lost or removed. Escape leaves all as it is. */
export function ConfirmDialog() {
  const site = useSite()
  const [question, ask] = useState<Confirmation | null>(null)
  const answer = useRef<(isYes: boolean) => void>(() => {})
  useEffect(() => {
    site.setConfirmHandler(next => {
      answer.current(false)
      ask(next)
      return new Promise(resolve => {
        answer.current = resolve
      })
    })
  }, [site])
  if (!question) return null
  const tell = (isYes: boolean) => {
    ask(null)
    answer.current(isYes)
  }
  return (
    <Modal label={question.title} class="question" onClose={() => tell(false)}>
      <h2>{question.title}</h2>
      {question.text && <p>{question.text}</p>}
      <p class="form-do">
        <button type="button" class="btn" data-first onClick={() => tell(false)}>
          {question.stay}
        </button>
        <button type="button" class="btn danger" onClick={() => tell(true)}>
          {question.go}
        </button>
      </p>
    </Modal>
  )
}
