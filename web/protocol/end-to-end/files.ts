// Encrypts and decrypts files. Each has its own key, which travels inside the message.
import { fields, fromBase64, open, randomKey, seal, toBase64 } from './suite.ts'

const MAGIC = 'EDE1'

export interface EncryptedFile {
  upload: File
  key: string
}

export async function encryptFile(file: Blob): Promise<EncryptedFile> {
  const key = randomKey()
  const sealed = await seal(key, fields('file'), new Uint8Array(await file.arrayBuffer()))
  return { upload: new File([MAGIC, sealed], 'encrypted.bin'), key: toBase64(key) }
}

/** Returns a media type that browsers only download, because no node has checked the content. */
export async function decryptFile(upload: Blob, key: string): Promise<Blob> {
  const sealed = new Uint8Array(await upload.slice(MAGIC.length).arrayBuffer())
  return new Blob([await open(fromBase64(key), fields('file'), sealed)], { type: 'application/octet-stream' })
}
