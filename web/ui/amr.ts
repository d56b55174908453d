// Converts AMR, the format of WeChat's voice messages, to WAV, which browsers can play.
import { decoder } from '@audio/decode-amr'

/** Five minutes of wideband audio. WeChat records at most one minute. */
const SAMPLES_MAX = 5 * 60 * 16_000
/** A frame of one byte decodes to as many samples as any other, so the limit is checked after each few frames. */
const CHUNK_BYTES = 1024

/** Rejects if the bytes are not AMR, or the recording is too long. */
export async function amrToWav(bytes: Uint8Array): Promise<Blob> {
  const amr = await decoder()
  const parts: Int16Array<ArrayBuffer>[] = []
  let [rate, samples] = [0, 0]
  try {
    for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
      const { channelData, sampleRate } = amr.decode(bytes.subarray(at, at + CHUNK_BYTES))
      const part = Int16Array.from(channelData[0] ?? [], sample => Math.max(-1, Math.min(1, sample)) * 0x7fff)
      parts.push(part)
      rate ||= sampleRate
      samples += part.length
      if (samples === 0 || samples > SAMPLES_MAX) break
    }
  } finally {
    amr.free()
  }
  if (samples === 0 || samples > SAMPLES_MAX) throw new Error('the file is not a voice message')
  const words = (...values: number[]) => new Uint32Array(values)
  // PCM with one channel, and 16 bits in 2 bytes per sample.
  const format = words(16, 0x1_0001, rate, rate * 2, 0x10_0002)
  const header = ['RIFF', words(36 + samples * 2), 'WAVEfmt ', format, 'data', words(samples * 2)]
  return new Blob([...header, ...parts], { type: 'audio/wav' })
}
