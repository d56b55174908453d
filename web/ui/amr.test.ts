import { expect, it } from 'vitest'
import { amrToWav } from './amr.ts'

const amr = (frames: number, frame: number[]) =>
  Uint8Array.from([...new TextEncoder().encode('#!AMR\n'), ...Array.from({ length: frames }, () => frame).flat()])

it('converts each frame to 20 ms of WAV', async () => {
  const speech = [0x3c, ...Array.from({ length: 31 }, (_, at) => (at * 37 + 11) % 256)]
  const bytes = await (await amrToWav(amr(50, speech))).arrayBuffer()
  const view = new DataView(bytes)
  expect(new TextDecoder().decode(bytes.slice(8, 16))).toBe('WAVEfmt ')
  expect([view.getUint32(24, true), view.getUint32(40, true), bytes.byteLength]).toEqual([8000, 16_000, 16_044])
  expect(new Int16Array(bytes, 44).some(sample => sample !== 0)).toBe(true)
})

it('rejects other formats and endless recordings', async () => {
  await expect(amrToWav(new TextEncoder().encode('#!SILK_V3 and more'))).rejects.toThrow()
  await expect(amrToWav(amr(31_000, [0x7c]))).rejects.toThrow()
})
