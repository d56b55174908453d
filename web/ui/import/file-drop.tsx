import { useRef, useState } from 'preact/hooks'
import './import.css'

/** An area in which to choose or drop one file. */
export function FileDrop({ label, accept, onFile }: { label: string; accept?: string; onFile: (file: File) => void }) {
  const [isOver, setOver] = useState(false)
  const input = useRef<HTMLInputElement>(null)
  const choose = (files: FileList | null | undefined) => files?.[0] && onFile(files[0])
  return (
    <label
      class={`file-drop ${isOver ? 'is-over' : ''}`}
      onDragOver={event => {
        event.preventDefault()
        setOver(true)
      }}
      onDragLeave={() => setOver(false)}
      onDrop={event => {
        event.preventDefault()
        setOver(false)
        if (input.current && event.dataTransfer?.files.length === 1) input.current.files = event.dataTransfer.files
        choose(event.dataTransfer?.files)
      }}
    >
      <span>{label}</span>
      <input
        ref={input}
        type="file"
        accept={accept}
        // Otherwise choosing the same file again, after correcting it, would not count as a change.
        onClick={event => {
          event.currentTarget.value = ''
        }}
        // Canceling the file chooser must not close the dialog around it.
        onCancel={event => event.stopPropagation()}
        onChange={event => choose(event.currentTarget.files)}
      />
    </label>
  )
}
