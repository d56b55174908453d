import { useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import { timeFormats } from '../../ui/times.ts'
import { useResource } from '../site/use-site.ts'
import type { Account } from './platforms.ts'
import { reasonKey } from './status-texts.ts'
import { useChannelWords } from './words.ts'

/** Each row loads its sender, so the list grows by this many at a time. */
const PAGE_ROWS = 5

/** The incoming messages that did not become part of a conversation. */
export function LeftOut({ account: { left_out, left_out_dropped } }: { account: Account }) {
  const t = useChannelWords()
  const [shown, setShown] = useState(PAGE_ROWS)
  if (left_out.length === 0 && left_out_dropped === 0) return null
  return (
    <div class="channel-failures">
      <h3>{t('channel_account.left_out')}</h3>
      <p class="muted">{t('channel_account.left_out_hint')}</p>
      {left_out_dropped > 0 && <p>{t('channel_account.left_out_dropped', { n: left_out_dropped })}</p>}
      <ul class="rows">
        {left_out.slice(0, shown).map(entry => (
          <Row key={`${entry.session ?? entry.code} ${entry.at_ms}`} entry={entry} />
        ))}
      </ul>
      {left_out.length > shown && (
        <p>
          <button type="button" class="btn small" onClick={() => setShown(shown + PAGE_ROWS)}>
            {t('channel_account.left_out_more')}
          </button>
        </p>
      )}
    </div>
  )
}

function Row({ entry: { session, seq, at_ms, code, reason } }: { entry: SiteSchema<'ChannelLeftOut'> }) {
  const t = useChannelWords()
  const sender = useResource<SiteSchema<'Conversation'>>(session ? `conversations/${session}` : null).value
  return (
    <li>
      <div>
        {sender?.link && <b>{sender.link.address}</b>}
        <p>{t(reasonKey(code))}</p>
        {reasonKey(code) === 'left_out.other' && <p lang="en">{reason}</p>}
        <span class="muted">{timeFormats(t.locale).ago(at_ms, t('now'))}</span>
      </div>
      {session && (
        <a
          class="btn ghost small"
          href={`../console/#all/${session}${seq ? `/${seq}` : ''}`}
          target="_blank"
          rel="noopener"
        >
          {t('channel_account.open')}
        </a>
      )}
    </li>
  )
}
