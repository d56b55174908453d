import { describe, expect, it } from 'vitest'
import { type Picture, shrinkPhoto } from './shrink-photo.ts'

const MAX = 1000
const photo = (name = 'IMG_2041.HEIC') => new File(['x'], name, { type: 'image/heic' })

/** A picture whose JPEGs have so many bytes for each longer side; what was asked of it goes into `asked`. */
function pictureOf(width: number, height: number, bytesOf: (side: number) => number | null) {
  const asked: string[] = []
  const picture: Picture = {
    width,
    height,
    encode: async (...size) => {
      asked.push(size.join('x'))
      const bytes = bytesOf(Math.max(...size))
      return bytes === null ? null : new Blob([new Uint8Array(bytes)], { type: 'image/jpeg' })
    },
    close: () => asked.push('closed'),
  }
  return { asked, decode: async () => picture }
}
const always = () => true

describe('smallerPhoto', () => {
  it.each([
    [8064, 6048, '4096x3072'],
    [6048, 8064, '3072x4096'],
    [3000, 2000, '3000x2000'],
    [16_000, 1, '4096x1'],
  ])('a photo of %i x %i is sent as %s', async (width, height, size) => {
    const { asked, decode } = pictureOf(width, height, () => MAX)
    const made = await shrinkPhoto(photo(), MAX, always, decode)
    expect(made).toMatchObject({ name: 'IMG_2041.jpg', type: 'image/jpeg', size: MAX })
    expect(asked).toEqual([size, 'closed'])
  })

  it('is made smaller still while it is above the limit, and then given up', async () => {
    const grainy = pictureOf(8000, 6000, side => side / 3)
    expect((await shrinkPhoto(photo('a.b.png'), MAX + 100, always, grainy.decode))?.name).toBe('a.b.jpg')
    expect(grainy.asked).toEqual(['4096x3072', '3072x2304', 'closed'])
    const endless = pictureOf(8000, 6000, () => MAX + 1)
    expect(await shrinkPhoto(photo(), MAX, always, endless.decode)).toBeNull()
    expect(endless.asked).toEqual(['4096x3072', '3072x2304', '2048x1536', 'closed'])
  })

  it('says so when the browser cannot read or write it, and goes on with the next one', async () => {
    const decode = () => Promise.reject(new DOMException('The source image could not be decoded.'))
    expect(await shrinkPhoto(photo(), MAX, always, decode)).toBeNull()
    expect(await shrinkPhoto(photo(), MAX, always, pictureOf(10, 10, () => null).decode)).toBeNull()
    expect(await shrinkPhoto(photo(), MAX, always, pictureOf(10, 10, () => 1).decode)).not.toBeNull()
  })

  it('opens one photo at a time, and none that was cancelled meanwhile', async () => {
    const [first, second, third] = [1, 2, 3].map(() => pictureOf(10, 10, () => 1))
    const order: string[] = []
    const opening = (name: string, of: typeof first) => async () => {
      order.push(`${name} ${first?.asked.includes('closed')}`)
      return (of as NonNullable<typeof first>).decode()
    }
    let isWanted = true
    const made = [
      shrinkPhoto(photo(), MAX, always, opening('first', first)),
      shrinkPhoto(photo(), MAX, () => isWanted, opening('second', second)),
      shrinkPhoto(photo(), MAX, always, opening('third', third)),
    ]
    isWanted = false
    expect((await Promise.all(made)).map(Boolean)).toEqual([true, false, true])
    expect(order).toEqual(['first false', 'third true'])
  })
})
