import { serverResponseOf } from '../channel/bounce.ts'
import { NoteText } from '../conversation/note-text.tsx'
import { useCardWords } from './words.ts'

/** These notes have no `cid` that names them, so their text identifies them. */
const NOTES = [
  ['address_changed', /^The customer's address was changed from (?<before>\S+) to (?<after>\S+)\.$/],
  ['not_emailed', /^The reply could not be emailed: (?<reason>.*)$/s],
  ['earlier_not_emailed', /^An earlier reply could not be emailed to (?<address>\S+): (?<reason>.*)$/s],
] as const

/** Shows a note that the node wrote in English in the console's language. An unknown note is shown as it is. */
export function SystemNote(props: Parameters<typeof NoteText>[0]) {
  const t = useCardWords()
  const [translated] = NOTES.flatMap(([name, pattern]) => {
    const parts = pattern.exec(props.text)?.groups
    return parts ? t(`system_note.${name}`, { ...parts, reason: serverResponseOf(parts.reason ?? '') }) : []
  })
  return <NoteText {...props} text={translated ?? props.text} />
}
