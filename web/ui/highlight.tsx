import { splitAtMatch } from './find-text.ts'

/** The text, with the part marked that was typed. */
export function Highlight({ text, query }: { text: string; query: string }) {
  const [before, found, after] = splitAtMatch(text, query) ?? [text]
  return (
    <>
      {before}
      {found && <mark>{found}</mark>}
      {after}
    </>
  )
}
