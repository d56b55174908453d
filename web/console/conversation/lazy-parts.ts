import { useEffect } from 'preact/hooks'
import { lazy } from '../../ui/lazy.tsx'

export const EmojiPicker = lazy(() => import('../../ui/emoji-picker.tsx').then(file => file.EmojiPicker))
export const CannedDialog = lazy(() => import('./canned-dialog.tsx').then(file => file.CannedDialog))

/** Loads these parts in the background, because the node that served the page may be gone when they are needed. */
export function usePreload(): void {
  useEffect(() => {
    for (const part of [EmojiPicker, CannedDialog]) void part.preload()
  }, [])
}
