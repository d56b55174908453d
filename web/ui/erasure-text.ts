import type { SiteResponse } from '../api/schemas.ts'
import type { erasureEn } from './words/erasure-en.ts'

type Translate = (key: keyof typeof erasureEn, placeholders?: { n: number }) => string

/** Describes what erasing a customer removes, and what it keeps. */
export function erasureText(preview: SiteResponse<'ErasurePreview'>, t: Translate): string {
  const sentences = [
    t('erasure.warning', { n: preview.conversations }),
    preview.open > 0 && t('erasure.open', { n: preview.open }),
    preview.may_remain_in_other_threads && t('erasure.other_threads'),
  ]
  return sentences.filter(Boolean).join(' ')
}
