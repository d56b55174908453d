import { useState } from 'preact/hooks'
import { Icon } from './icon.tsx'
import { back, close, next as nextIcon } from './icons.ts'
import { Modal } from './modal.tsx'
import { useTranslator } from './translator.ts'

export interface ViewedImage {
  href: string
  name: string
}

interface ImageViewerProps {
  images: readonly ViewedImage[]
  first: number
  onClose: () => void
}

/** Shows a conversation's images one at a time, as large as the window allows. */
export function ImageViewer({ images, first, onClose }: ImageViewerProps) {
  const t = useTranslator()
  const [index, setIndex] = useState(first)
  const step = (by: number) => setIndex((index + by + images.length) % images.length)
  const { href, name } = images[index] ?? { href: '', name: '' }
  const onKeyDown = (event: KeyboardEvent) => {
    // Otherwise keys would trigger the page's shortcuts, and Escape would close the widget.
    event.stopPropagation()
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key]
    if (by) step(t.direction === 'rtl' ? -by : by)
  }
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: it only handles events of the dialog inside
    <div class="viewer-root" onKeyDown={onKeyDown} onClick={event => event.stopPropagation()}>
      <Modal class="viewer" label={t('file.image', { name })} onClose={onClose}>
        <div class="viewer-bar">
          <span class="truncate" dir="auto" role="status">
            {name}
          </span>
          <a href={href} target="_blank" rel="noopener noreferrer">
            {t('file.original')}
          </a>
          <button type="button" class="icon-button" data-first aria-label={t('close')} onClick={onClose}>
            <Icon path={close} />
          </button>
        </div>
        <img key={href} src={href} alt={t('file.image', { name })} />
        {images.length > 1 && (
          <div class="viewer-nav">
            <button type="button" class="icon-button" aria-label={t('file.previous')} onClick={() => step(-1)}>
              <Icon path={back} flips />
            </button>
            <span class="numeric" dir="ltr">{`${index + 1} / ${images.length}`}</span>
            <button type="button" class="icon-button" aria-label={t('file.next')} onClick={() => step(1)}>
              <Icon path={nextIcon} flips />
            </button>
          </div>
        )}
      </Modal>
    </div>
  )
}
