import { splitAtMatch } from './find-text.ts'

/** Renders a text and highlights the part that matches the query. */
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
