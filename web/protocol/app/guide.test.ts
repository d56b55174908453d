// Runs the message handler of the React Native sample in docs/guides/apps.md.
import { readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'

const guide = readFileSync(new URL('../../../docs/guides/apps.md', import.meta.url), 'utf8')
const handler = /const onMessage = (.+?)\n {2}return </s.exec(guide)?.[1]

async function receive(url: string, message: object) {
  const app = { onClose: vi.fn(), openURL: vi.fn() }
  const onMessage = new Function('onClose', 'Linking', `return ${handler}`)(app.onClose, app)
  await onMessage({ nativeEvent: { url, data: JSON.stringify(message) } })
  return app
}

// Android reports only the origin. Source: react-native-webview/react-native-webview#3756.
test.each([
  ['https://chat.example', 1],
  ['https://chat.example/widget/?site=demo&app=1', 1],
  ['https://chat.example.org', 0],
])('a close event from %s closes the chat %i times', async (url, count) => {
  expect((await receive(url, { event: 'close' })).onClose).toHaveBeenCalledTimes(count)
})

test('a link opens in the system browser', async () => {
  const url = 'https://chat.example/files/label.pdf'
  const { openURL } = await receive('https://chat.example/widget/', { event: 'link', detail: { url } })
  expect(openURL.mock.calls).toEqual([[url]])
})
