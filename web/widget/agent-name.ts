import type { Agent, ChatState } from '../protocol/state.ts'
import { sanitizeName, truncate } from '../ui/text.ts'
import type { Translator } from '../ui/words.ts'

const NAME_MAX = 60

/** Returns the name that the visitor sees for an agent. It falls back to the site's name. */
export const agentName = (agent: Agent | null, site: ChatState['site'], t: Translator) =>
  truncate(sanitizeName(agent?.name ?? site.appearance.name ?? ''), NAME_MAX) || t('chat.team')
