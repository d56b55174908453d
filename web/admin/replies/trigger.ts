import type { Override, SiteResponse, SiteSchema } from '../../api/schemas.ts'
import type { Condition } from '../../ui/conditions/rows.ts'

export type Trigger = Override<
  SiteSchema<'CountedTrigger'> & SiteResponse<'CountedTrigger', 'enabled' | 'again' | 'priority'>,
  { when: readonly Condition[]; spoken?: number; answered?: number }
>

export const NEW_TRIGGER: Trigger = { name: '', enabled: true, text: '', again: 'once', priority: 0, when: [] }
