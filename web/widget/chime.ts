// The sound of a new message: two short tones, so that no file has to be loaded.

const TONES_HZ = [660, 880]
const STEP_S = 0.11
const FADE_S = 0.35
const QUIET_MS = 1500

let audio: AudioContext | undefined

/** Plays in one tab only, and once for a burst of messages. */
export function chime(): void {
  const playAlone = (lock: Lock | null) => {
    if (!lock) return undefined
    play()
    return new Promise(resolve => setTimeout(resolve, QUIET_MS))
  }
  if (navigator.locks) navigator.locks.request('everdesk.chime', { ifAvailable: true }, playAlone).catch(() => {})
  else play()
}

function play() {
  // Replace a suspended context, which would play these tones much later, when the visitor first uses the page.
  if (audio?.state !== 'running') {
    void audio?.close()
    audio = new AudioContext()
  }
  for (const [at, frequency] of TONES_HZ.entries()) {
    const start = audio.currentTime + at * STEP_S
    const tone = new OscillatorNode(audio, { frequency })
    const volume = new GainNode(audio, { gain: 0 })
    volume.gain.setValueAtTime(0.12, start).exponentialRampToValueAtTime(0.001, start + FADE_S)
    tone.connect(volume).connect(audio.destination)
    tone.start(start)
    tone.stop(start + FADE_S)
  }
}
