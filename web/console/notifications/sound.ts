// The console's notification sound, and the setting that turns it off.
import { readPreference, writePreference } from '../preferences.ts'

const SOUND = 'everdesk.console.sound'
/** A burst of events plays only one chime. */
const CHIME_GAP_MS = 1000

let audio: AudioContext | undefined
let lastChimeAt = 0

export const hasSound = () => readPreference(SOUND) !== 'off'

/** The setting also covers system notifications, so turning it on asks for their permission. */
export function setSound(isOn: boolean): void {
  writePreference(SOUND, isOn ? 'on' : 'off')
  if (isOn && 'Notification' in globalThis && Notification.permission === 'default')
    void Notification.requestPermission()
}

/** Safari starts audio only during a click or a key press, so call this from one. */
export async function unlockAudio(): Promise<AudioContext> {
  audio ??= new AudioContext()
  await audio.resume()
  return audio
}

/** Plays two soft tones. */
export async function playChime(): Promise<void> {
  const now = Date.now()
  if (now - lastChimeAt < CHIME_GAP_MS) return
  lastChimeAt = now
  const context = await unlockAudio()
  // The browser can delay audio until the next click. By then, this chime is stale.
  if (Date.now() - now > CHIME_GAP_MS) return
  for (const [at, pitch] of [
    [0, 660],
    [0.14, 880],
  ] as const) {
    const [tone, volume] = [context.createOscillator(), context.createGain()]
    const begin = context.currentTime + at
    tone.frequency.value = pitch
    volume.gain.setValueAtTime(0, begin)
    volume.gain.linearRampToValueAtTime(0.08, begin + 0.02)
    volume.gain.exponentialRampToValueAtTime(0.0001, begin + 0.3)
    tone.connect(volume).connect(context.destination)
    tone.start(begin)
    tone.stop(begin + 0.32)
  }
}
