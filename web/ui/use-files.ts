import { useEffect, useRef, useState } from 'preact/hooks'
import { type ChatActions, FILES_MAX } from '../protocol/actions.ts'
import type { Upload } from '../protocol/state.ts'

/** The image types that every browser can display. */
const IMAGE_TYPES = new Set(['image/png', 'image/jpeg', 'image/gif', 'image/webp'])

export type Files = ReturnType<typeof useFiles>

/** Attaches files to a message from the file picker, the camera, a paste or a drop. `accept` can reject them. */
export function useFiles(chat: Pick<ChatActions, 'upload'>, uploads: readonly Upload[], accept = () => true) {
  const [isOver, setOver] = useState(false)
  const [isTooMany, setTooMany] = useState(false)
  const input = useRef<HTMLInputElement | null>(null)
  const depth = useRef(0)
  /** Object URLs for image previews, by upload key. */
  const previews = useRef(new Map<string, string>())
  useEffect(() => {
    const removed = [...previews.current.keys()].filter(key => !uploads.some(upload => upload.key === key))
    for (const key of removed) {
      URL.revokeObjectURL(previews.current.get(key) ?? '')
      previews.current.delete(key)
    }
  }, [uploads])

  const add = (list: FileList | null | undefined) => {
    const files = [...(list ?? [])]
    const room = FILES_MAX - uploads.filter(upload => upload.state !== 'failed').length
    setTooMany(files.length > room)
    for (const file of files.slice(0, Math.max(0, room))) {
      const key = chat.upload(file)
      if (IMAGE_TYPES.has(file.type)) previews.current.set(key, URL.createObjectURL(file))
    }
  }
  const pick = (types = '', isCamera = false, onChosen?: () => void) => {
    const element = document.createElement('input')
    Object.assign(element, { type: 'file', multiple: !isCamera, accept: types })
    if (isCamera) element.capture = 'environment'
    element.addEventListener('change', () => {
      add(element.files)
      onChosen?.()
    })
    // Keep a reference, or some browsers garbage-collect the element before a file is chosen.
    input.current = element
    element.click()
  }
  const hasFiles = (event: DragEvent) => [...(event.dataTransfer?.types ?? [])].includes('Files')
  const trackDrag = (change: number) => (event: DragEvent) => {
    if (!hasFiles(event)) return
    depth.current += change
    setOver(depth.current > 0)
  }
  const drop = {
    onDragEnter: trackDrag(1),
    onDragLeave: trackDrag(-1),
    onDragOver: (event: DragEvent) => {
      if (hasFiles(event)) event.preventDefault()
    },
    onDrop: (event: DragEvent) => {
      depth.current = 0
      setOver(false)
      if (!hasFiles(event)) return
      event.preventDefault()
      if (accept()) add(event.dataTransfer?.files)
    },
  }
  const paste = (event: ClipboardEvent) => {
    if (!event.clipboardData || !isFilePaste(event.clipboardData) || !accept()) return
    event.preventDefault()
    add(event.clipboardData.files)
  }
  return { pick, paste, drop, isOver, isTooMany, previews: previews.current }
}

/** Word and Excel put a picture of the copied text on the clipboard, so prefer text unless it only names the files. */
export function isFilePaste(clipboard: Pick<DataTransfer, 'getData'> & { files: Iterable<{ name: string }> }): boolean {
  const files = [...clipboard.files]
  const text = clipboard.getData('text/plain').trim()
  const html = clipboard.getData('text/html')
  // "Copy image" in a browser adds the image's URL as text.
  const isWebImage = html.includes('<img') && !html.replace(/<[^<>]*>/g, '').trim()
  // File managers add the names or the paths.
  const isFileList = text.startsWith('file://') || files.every(({ name }) => text.includes(name))
  return files.length > 0 && (!text || isWebImage || isFileList)
}
