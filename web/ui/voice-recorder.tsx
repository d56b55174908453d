import { useEffect, useRef, useState } from 'preact/hooks'
import { Icon } from './icon.tsx'
import { close } from './icons.ts'
import { useTranslator } from './translator.ts'
import './voice-recorder.css'
import { canRecord, type Recording, startRecording } from './voice-recording.ts'

const MICROPHONE = 'M7.4 5.2a2.6 2.6 0 0 1 5.2 0v4.4a2.6 2.6 0 0 1-5.2 0ZM4.6 9.6a5.4 5.4 0 0 0 10.8 0M10 15v2.6'
const STOP = 'M6 6h8v8H6Z'
const SECONDS_MAX = 300

interface VoiceRecorderProps {
  onRecorded: (file: File) => void
  /** The composer is hidden, so any recording must stop. */
  isHidden?: boolean
}

/** A toolbar button that records a voice message. The result is attached, so that it can be removed before sending. */
export function VoiceRecorder({ onRecorded, isHidden = false }: VoiceRecorderProps) {
  const t = useTranslator()
  const [phase, setPhase] = useState<'idle' | 'asking' | 'recording' | 'denied'>('idle')
  const [seconds, setSeconds] = useState(0)
  const recording = useRef<Promise<Recording> | null>(null)
  const button = useRef<HTMLButtonElement>(null)

  const start = () => {
    const started = startRecording()
    recording.current = started
    setPhase('asking')
    setSeconds(0)
    const settle = (next: typeof phase) => () => recording.current === started && setPhase(next)
    started.then(settle('recording'), settle('denied'))
  }
  /** Stops recording and releases the microphone, even if permission is granted only after this call. */
  const stop = (onFile?: (file: File) => void) => {
    recording.current?.then(started => started.stop(t('voice.name'))).then(onFile, () => {})
    recording.current = null
    setPhase('idle')
  }
  const isRecording = phase === 'recording'

  useEffect(() => () => stop(), [])
  useEffect(() => {
    if (!isRecording) return undefined
    const since = Date.now()
    const timer = setInterval(() => setSeconds(Math.floor((Date.now() - since) / 1000)), 250)
    return () => clearInterval(timer)
  }, [isRecording])
  useEffect(() => {
    if (isHidden || seconds >= SECONDS_MAX) stop(isRecording ? onRecorded : undefined)
  }, [isHidden, seconds])

  if (!canRecord()) return null
  return (
    <>
      <button
        ref={button}
        type="button"
        class={`icon-button ${isRecording ? 'is-recording' : ''}`}
        aria-label={t(isRecording ? 'voice.stop' : 'voice.record')}
        onClick={() => (isRecording ? stop(onRecorded) : phase !== 'asking' && start())}
      >
        <Icon path={isRecording ? STOP : MICROPHONE} />
      </button>
      {isRecording && (
        <>
          <span class="voice-time numeric" role="timer">
            {`${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`}
          </span>
          <button
            type="button"
            class="icon-button small"
            aria-label={t('voice.discard')}
            onClick={() => {
              stop()
              button.current?.focus()
            }}
          >
            <Icon path={close} size={14} />
          </button>
        </>
      )}
      {phase === 'denied' && (
        <span class="hint error" role="alert">
          {t('voice.denied')}
        </span>
      )}
    </>
  )
}
