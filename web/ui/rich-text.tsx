import { hasRightToLeft, isolateNumbers } from './isolate-numbers.tsx'
import { splitLinks } from './links.ts'
import { memo } from './memo.ts'

/**
 * Renders a message as plain text with links, never as markup. Its text direction is isolated from the surroundings.
 */
export const RichText = memo(({ text }: { text: string }) => (
  <span class="text" dir="auto">
    {splitLinks(text).map((piece, at) =>
      piece.href ? (
        <a key={at} href={piece.href} target="_blank" rel="noopener noreferrer">
          {piece.text}
        </a>
      ) : hasRightToLeft(text) ? (
        isolateNumbers(piece.text)
      ) : (
        piece.text
      ),
    )}
  </span>
))
