import { useEffect, useRef } from 'preact/hooks'
import { useWords } from '../ui/console-words.ts'
import { visitorName } from '../ui/names.ts'
import { useStore } from '../ui/store.ts'
import { showViaWorker } from './notifications/browser.ts'
import type { Screen } from './screen.ts'

const SOUND = 'everdesk.console.sound'
const WORDS_CHARS_MAX = 120

export function hasSound(): boolean {
  try {
    return localStorage.getItem(SOUND) !== 'off'
  } catch {
    return true
  }
}

/** Sounds and notices of the system go together; the browser asks once whether it may show them. */
export function setSound(isOn: boolean): void {
  try {
    localStorage.setItem(SOUND, isOn ? 'on' : 'off')
  } catch {}
  if (isOn && 'Notification' in globalThis && Notification.permission === 'default')
    void Notification.requestPermission()
}

let audio: AudioContext | undefined

/** Two soft tones, made here: no file to load. */
function playChime() {
  try {
    audio ??= new AudioContext()
    if (audio.state !== 'running') return void audio.resume().catch(() => {})
    for (const [at, pitch] of [
      [0, 660],
      [0.14, 880],
    ] as const) {
      const [tone, volume] = [audio.createOscillator(), audio.createGain()]
      const begin = audio.currentTime + at
      tone.frequency.value = pitch
      volume.gain.setValueAtTime(0, begin)
      volume.gain.linearRampToValueAtTime(0.08, begin + 0.02)
      volume.gain.exponentialRampToValueAtTime(0.0001, begin + 0.3)
      tone.connect(volume).connect(audio.destination)
      tone.start(begin)
      tone.stop(begin + 0.32)
    }
  } catch {}
}

/** Tells of a new offer once, and of new messages while nobody looks at the page. */
export function useNotifications(screen: Screen): void {
  const say = useWords()
  const { offers, mine } = useStore(screen.desk)
  const told = useRef(new Set<string>())
  const isFirst = useRef(true)
  useEffect(() => {
    const news = [
      ...offers.map(({ session, offer }) => ({ key: `offer ${offer}`, session, isOffer: true })),
      ...mine.flatMap(({ session, line }) =>
        line?.unread && line.by === 'visitor' ? [{ key: `${session} ${line.at}`, session, isOffer: false }] : [],
      ),
    ].filter(({ key }) => !told.current.has(key))
    for (const { key } of news) told.current.add(key)
    // What was there before the page is no news.
    const isOld = isFirst.current && !news.some(({ isOffer }) => isOffer)
    isFirst.current = false
    const worth = news.filter(({ isOffer }) => isOffer || document.hidden)
    if (isOld || worth.length === 0 || !hasSound()) return
    playChime()
    if (!document.hidden || !('Notification' in globalThis) || Notification.permission !== 'granted') return
    for (const { session, isOffer } of worth) {
      const line = screen.lists.row(session)
      const name = visitorName(line, session, say)
      const title = isOffer ? say('offer.for', { name }) : name
      const options = { body: line?.asked.slice(0, WORDS_CHARS_MAX) ?? '', tag: session }
      const showHere = () => {
        const notice = new Notification(title, options)
        notice.onclick = () => {
          window.focus()
          if (!isOffer) screen.select(session)
          notice.close()
        }
      }
      showViaWorker(title, options).then(isShown => isShown || showHere(), showHere)
    }
  }, [offers, mine])
}
