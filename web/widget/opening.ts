import type { SiteInfo } from '../protocol/state.ts'
import { timeFormats } from '../ui/times.ts'
import { useTranslator } from '../ui/translator.ts'
import type { Translator } from '../ui/words.ts'

/** Describes when a closed site opens again. If `opens` is null or 0, it only says that the site is closed. */
export function describeOpening(opens: SiteInfo['opens'], t: Translator): string {
  if (!opens) return t('away.now')
  const { day, clock } = timeFormats(t.locale)
  return t('away.until', { day: day(opens), time: clock(opens) })
}

/** `describeOpening` as a component, so that the home screen can load the date formats on demand. */
export const Opening = ({ opens }: Pick<SiteInfo, 'opens'>) => describeOpening(opens, useTranslator())
