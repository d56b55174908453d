// Suggested replies: the knowledge base entries that match the visitor's last message or the agent's text.

import type { SiteSchema } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { SuggestedReply } from '../../api/types.ts'
import { FeatureCheck } from './feature-check.ts'

export class SuggestedReplies {
  #api: SiteApi
  #hasEntries: FeatureCheck

  constructor(api: SiteApi) {
    this.#api = api
    this.#hasEntries = new FeatureCheck(
      async () => (await api.get<SiteSchema<'EntryPage'>>('knowledge?limit=1')).total > 0,
    )
  }

  /** Returns the answers as Markdown. Never rejects. */
  async find(session: string, text: string): Promise<SuggestedReply[]> {
    if (!(await this.#hasEntries.load())) return []
    try {
      const response = await this.#api.query(`conversations/${session}/suggestions`, text ? { text } : {})
      const { suggestions }: SiteSchema<'Suggestions'> = await response.json()
      return suggestions.filter(({ answer }) => answer)
    } catch {
      return []
    }
  }
}
