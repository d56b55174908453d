// The status of a message or file that has not been sent yet.
// Invariant: the status mentions the visitor's connection only if the device is offline.
import type { Upload } from '../../protocol/state.ts'
import type { Key } from '../../ui/words.ts'

/** `isDelayed`: the chat is disconnected or the server is overloaded. */
export const pendingMessageText = (isDelayed: boolean, isDeviceOffline: boolean): Key =>
  !isDelayed ? 'chat.sending' : isDeviceOffline ? 'status.queued' : 'status.unsent'

export const pendingUploadText = ({ isLimited }: Pick<Upload, 'isLimited'>, isDeviceOffline: boolean): Key =>
  isLimited ? 'file.limited' : isDeviceOffline ? 'file.waiting' : 'status.unsent'
