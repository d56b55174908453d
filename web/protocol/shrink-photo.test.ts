import { describe, expect, it } from 'vitest'
import { type DecodedImage, shrinkPhoto } from './shrink-photo.ts'

const MAX = 1000
const photo = (name = 'IMG_2041.HEIC') => new File(['x'], name, { type: 'image/heic' })

/** A fake image. `bytesOf` gives its JPEG size for the longer side, and `calls` records the calls to it. */
function pictureOf(width: number, height: number, bytesOf: (side: number) => number | null) {
  const calls: string[] = []
  const picture: DecodedImage = {
    width,
    height,
    encode: async (...size) => {
      calls.push(size.join('x'))
      const bytes = bytesOf(Math.max(...size))
      return bytes === null ? null : new Blob([new Uint8Array(bytes)], { type: 'image/jpeg' })
    },
    close: () => calls.push('closed'),
  }
  return { calls, decode: async () => picture }
}
const always = () => true

describe('shrinkPhoto', () => {
  it.each([
    [8064, 6048, '4096x3072'],
    [6048, 8064, '3072x4096'],
    [3000, 2000, '3000x2000'],
    [16_000, 1, '4096x1'],
  ])('a photo of %i x %i is sent as %s', async (width, height, size) => {
    const { calls, decode } = pictureOf(width, height, () => MAX)
    const result = await shrinkPhoto(photo(), MAX, always, decode)
    expect(result).toMatchObject({ name: 'IMG_2041.jpg', type: 'image/jpeg', size: MAX })
    expect(calls).toEqual([size, 'closed'])
  })

  it('tries smaller sizes while above the limit, then gives up', async () => {
    const grainy = pictureOf(8000, 6000, side => side / 3)
    expect((await shrinkPhoto(photo('a.b.png'), MAX + 100, always, grainy.decode))?.name).toBe('a.b.jpg')
    expect(grainy.calls).toEqual(['4096x3072', '3072x2304', 'closed'])
    const oversized = pictureOf(8000, 6000, () => MAX + 1)
    expect(await shrinkPhoto(photo(), MAX, always, oversized.decode)).toBeNull()
    expect(oversized.calls).toEqual(['4096x3072', '3072x2304', '2048x1536', 'closed'])
  })

  it('returns null if the browser fails, and handles the next photo', async () => {
    const decode = () => Promise.reject(new DOMException('The source image could not be decoded.'))
    expect(await shrinkPhoto(photo(), MAX, always, decode)).toBeNull()
    expect(await shrinkPhoto(photo(), MAX, always, pictureOf(10, 10, () => null).decode)).toBeNull()
    expect(await shrinkPhoto(photo(), MAX, always, pictureOf(10, 10, () => 1).decode)).not.toBeNull()
  })

  it('decodes one photo at a time and skips cancelled ones', async () => {
    const [first, second, third] = [1, 2, 3].map(() => pictureOf(10, 10, () => 1))
    const order: string[] = []
    const recordedDecode = (name: string, picture: typeof first) => async () => {
      order.push(`${name} ${first?.calls.includes('closed')}`)
      return (picture as NonNullable<typeof first>).decode()
    }
    let isWanted = true
    const result = [
      shrinkPhoto(photo(), MAX, always, recordedDecode('first', first)),
      shrinkPhoto(photo(), MAX, () => isWanted, recordedDecode('second', second)),
      shrinkPhoto(photo(), MAX, always, recordedDecode('third', third)),
    ]
    isWanted = false
    expect((await Promise.all(result)).map(Boolean)).toEqual([true, false, true])
    expect(order).toEqual(['first false', 'third true'])
  })
})
