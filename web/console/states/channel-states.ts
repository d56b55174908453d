// The screens of a conversation on a messaging platform.
import type { Delivery } from '../../protocol/frames.ts'
import { type FakeSite, minutes } from '../testing/fake-site.ts'
import type { State } from './states.ts'

function wechat(site: FakeSite, messages_left: number) {
  const limits = { messages_left, reply_until_ms: Date.now() + minutes(47 * 60), text_max: 2048, text_unit: 'bytes' }
  site.add(
    'wx',
    { name: '青团' },
    { channel: 'wechat', link: { account: 'shop', address: 'o1', queued: [], ...limits } },
  )
  site.visitor('wx', '[Unsupported sticker]', minutes(9))
  site.assign('wx', 'a1', minutes(8))
  const reply = (text: string, delivery: Omit<Delivery, 'of'>) =>
    site.append('wx', { kind: 'hidden', delivery: { of: site.agent('wx', text).seq, ...delivery } })
  reply('Your tent left today.', { state: 'sent' })
  reply('It arrives on Friday.', { state: 'failed', reason: 'other', detail: 'WeChat returned error 40003' })
  reply('Anything else?', { state: 'queued' })
}

export const channelStates: Record<string, State> = {
  channel: { site: site => wechat(site, 3), act: screen => screen.select('wx') },
  'channel-quota-used': { site: site => wechat(site, 0), act: screen => screen.select('wx') },
}
