import { expect, it } from 'vitest'
import { pendingMessageText, pendingUploadText } from './pending-text.ts'

it('a delayed message mentions the network only if the device is offline', () => {
  expect(pendingMessageText(true, false)).toBe('status.unsent')
  expect(pendingMessageText(true, true)).toBe('status.queued')
  expect(pendingMessageText(false, false)).toBe('chat.sending')
})

it('a waiting upload mentions the network only if the device is offline', () => {
  expect(pendingUploadText({}, false)).toBe('status.unsent')
  expect(pendingUploadText({}, true)).toBe('file.waiting')
  expect(pendingUploadText({ isLimited: true }, false)).toBe('file.limited')
})
