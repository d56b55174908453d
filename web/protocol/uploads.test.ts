import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { shrinkPhoto } from './shrink-photo.ts'
import { FILE_BYTES_MAX, Uploads } from './uploads.ts'

vi.mock('./shrink-photo.ts', () => ({ shrinkPhoto: vi.fn() }))

/** The uploads that were sent: the name in the URL, and the file. */
let sent: { name: string | null; body: File }[] = []
let requests: Request[] = []
class Request {
  status = 0
  onloadend = () => {}
  getResponseHeader = () => 'text/html'
  upload = {}
  #name: string | null = null
  open(_: string, url: string) {
    this.#name = new URL(url).searchParams.get('name')
  }
  setRequestHeader() {}
  send(body: File) {
    requests.push(this)
    sent.push({ name: this.#name, body })
  }
}
const file = (name: string, type: string, bytes: number) => new File([new Uint8Array(bytes)], name, { type })
const photo = () => file('IMG_1.heic', 'image/heic', FILE_BYTES_MAX + 1)
const small = file('IMG_1.jpg', 'image/jpeg', 10)
/** Makes `shrinkPhoto` wait until the returned function is called. */
function deferShrink(): () => void {
  let finish = () => {}
  const shrunk = new Promise<File>(done => {
    finish = () => done(small)
  })
  vi.mocked(shrinkPhoto).mockReturnValue(shrunk)
  return () => finish()
}

beforeEach(() => {
  sent = []
  requests = []
  vi.stubGlobal('XMLHttpRequest', Request)
})
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
  vi.mocked(shrinkPhoto).mockReset()
})
const start = () => new Uploads(() => ({ base: 'https://chat.example/', token: 't' }), vi.fn())

it('an oversized photo shows as uploading while it shrinks, then is sent', async () => {
  const finish = deferShrink()
  const uploads = start()
  uploads.add('a', photo())
  expect(uploads.list).toMatchObject([{ name: 'IMG_1.heic', state: 'uploading', progress: 0, failure: null }])
  finish()
  await vi.waitFor(() => expect(sent).toEqual([{ name: 'IMG_1.jpg', body: small }]))
  expect(uploads.list).toMatchObject([{ name: 'IMG_1.jpg', bytes: 10, state: 'uploading' }])
})

it('a photo that cannot be shrunk fails as too large', async () => {
  vi.mocked(shrinkPhoto).mockResolvedValue(null)
  const uploads = start()
  uploads.add('a', photo())
  await vi.waitFor(() => expect(uploads.list).toMatchObject([{ state: 'failed', failure: 'too_large' }]))
  expect(sent).toEqual([])
})

it('a photo that is cancelled while it shrinks is not sent', async () => {
  const finish = deferShrink()
  const uploads = start()
  uploads.add('a', photo())
  await vi.waitFor(() => expect(shrinkPhoto).toHaveBeenCalled())
  uploads.cancel('a')
  expect(vi.mocked(shrinkPhoto).mock.calls[0]?.[2]()).toBe(false)
  finish()
  await new Promise(setImmediate)
  expect([uploads.list, sent]).toEqual([[], []])
})

it('other files are sent unchanged or rejected immediately', () => {
  const uploads = start()
  const atLimit = file('a.jpg', 'image/jpeg', FILE_BYTES_MAX)
  uploads.add('a', atLimit)
  uploads.add('b', file('b.mov', 'video/quicktime', FILE_BYTES_MAX + 1))
  uploads.add('c', file('c.gif', 'image/gif', FILE_BYTES_MAX + 1))
  expect(uploads.list.map(({ failure }) => failure)).toEqual([null, 'too_large', 'too_large'])
  expect(sent).toEqual([{ name: 'a.jpg', body: atLimit }])
  expect(shrinkPhoto).not.toHaveBeenCalled()
})

const sized = (type: string, mib: number) =>
  Object.defineProperty(file('a', type, 1), 'size', { value: mib * 2 ** 20 + 1 })

it.each([
  ['video/mp4', 24, 25, false, undefined],
  ['video/mp4', 25, 25, false, 25],
  ['image/gif', 32, 100, false, 32],
  ['video/mp4', 10, 100, true, 10],
  ['image/heic', 20, 25, false, undefined],
  ['image/heic', 1, 1, false, 1],
])(
  '%s above %i MiB with a limit of %i MiB (encrypted: %s) exceeds %s',
  async (type, mib, max, isEncrypted, exceeded) => {
    vi.mocked(shrinkPhoto).mockResolvedValue(null)
    const uploads = new Uploads(
      () => ({ base: 'https://chat.example/', token: 't', isEncrypted }),
      vi.fn(),
      () => max << 20,
    )
    uploads.add('a', sized(type, mib))
    const outcome = () => [sent.length, uploads.list[0]?.bytesMax]
    await vi.waitFor(() => expect(outcome()).toEqual(exceeded ? [0, exceeded << 20] : [1, undefined]))
  },
)

it.each([
  [413, 1, { state: 'failed', failure: 'too_large' }],
  [403, 5, { state: 'failed', failure: 'refused' }],
  [200, 20, { state: 'uploading', failure: null }],
  [502, 20, { state: 'uploading', failure: null }],
])('an HTML page with status %i gets %i of at most 20 attempts', (status, tries, outcome) => {
  vi.useFakeTimers()
  const uploads = start()
  uploads.add('a', small)
  let answered = 0
  for (let request = requests.pop(); request && answered < 20; request = requests.pop()) {
    request.status = status
    request.onloadend()
    answered++
    vi.runOnlyPendingTimers()
  }
  expect([answered, uploads.list]).toMatchObject([tries, [outcome]])
})
