import { useRef, useState } from 'preact/hooks'
import { ApiError } from '../../protocol/api.ts'
import type { VisitorKey } from './words.ts'

export interface Problem {
  text: VisitorKey
  /** The node's own message, if there is no translated one. */
  detail?: string
}

/** A validation error that is detected in the browser, before any request. */
export class InputError extends Error {
  readonly text: VisitorKey
  constructor(text: VisitorKey) {
    super(text)
    this.text = text
  }
}

const INVALID = new Map<string, VisitorKey>([
  ['name', 'contact.invalid_name'],
  ['email', 'form.invalid_email'],
  ['to', 'form.invalid_email'],
  ['phone', 'contact.invalid_phone'],
])

/** The message for a failed request. A node starts its `detail` with the field that is at fault. */
export async function toProblem(error: unknown): Promise<Problem> {
  if (error instanceof InputError) return { text: error.text }
  if (!(error instanceof ApiError)) return { text: 'action.failed' }
  const { type, detail = '' } = await error.problem()
  if (type === 'urn:everdesk:problem:linking-customers') return { text: 'contact.linking' }
  const [field = ''] = detail.split(':')
  if (error.status === 403) return { text: field === 'email' ? 'contact.verified_email' : 'contact.forbidden' }
  const invalid = INVALID.get(field)
  if (invalid) return { text: invalid }
  return detail ? { text: 'contact.failed', detail } : { text: 'sign_in.unreachable' }
}

/** Runs one request at a time, and keeps the reason if it fails. `run` returns whether it succeeded. */
export function useAction() {
  const [problem, setProblem] = useState<Problem | null>(null)
  const isRunning = useRef(false)
  const run = async (action: () => Promise<unknown>): Promise<boolean> => {
    if (isRunning.current) return false
    isRunning.current = true
    setProblem(null)
    try {
      await action()
      return true
    } catch (error) {
      setProblem(await toProblem(error))
      return false
    } finally {
      isRunning.current = false
    }
  }
  return { run, problem, setProblem }
}
