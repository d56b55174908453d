import type { SiteResponse } from '../../api/schemas.ts'

/** The events that webhooks and plug-ins can subscribe to. */
export const EVENT_KINDS: SiteResponse<'WebhookView'>['kinds'] = [
  'message',
  'assigned',
  'closed',
  'queued',
  'note',
  'edited',
  'recalled',
  'reaction',
  'label',
  'snoozed',
  'reopened',
  'rated',
  'attribute',
  'prompt',
  'invited',
  'declined',
  'gone',
  'erased',
  'hidden',
  'question',
]
