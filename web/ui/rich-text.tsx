import { splitLinks } from './links.ts'
import { memo } from './memo.ts'

/** What somebody wrote: text and links, never markup. Its direction is its own and ends with it. */
export const RichText = memo(({ text }: { text: string }) => (
  <span class="text" dir="auto">
    {splitLinks(text).map((piece, at) =>
      piece.href ? (
        <a key={at} href={piece.href} target="_blank" rel="noopener noreferrer">
          {piece.text}
        </a>
      ) : (
        piece.text
      ),
    )}
  </span>
))
