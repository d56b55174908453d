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

/** A chat whose visitor has left, with a reply in each state of its email. */
function emailedReplies(site: FakeSite) {
  site.add('lou', { name: 'Lou Birch', email: 'lou@home.example' })
  site.visitor('lou', 'Can I still use my gift card? I have to go now.', minutes(12))
  site.assign('lou', 'a1', minutes(11))
  const reply = (text: string, delivery: Omit<Delivery, 'of'>) =>
    site.append('lou', { kind: 'hidden', delivery: { of: site.agent('lou', text).seq, ...delivery } })
  reply('Let me check.', { state: 'sent', detail: 'lou@office.example' })
  reply('Which card is it?', { state: 'failed', reason: 'unreachable', detail: '550 no such user' })
  reply('Yes, it is valid until June.', { state: 'queued', reason: 'unconfirmed', detail: 'lou@home.example' })
}

export const channelStates: Record<string, State> = {
  'reply-emails': { site: emailedReplies, act: screen => screen.select('lou') },
  channel: { site: site => wechat(site, 3), act: screen => screen.select('wx') },
  'channel-quota-used': { site: site => wechat(site, 0), act: screen => screen.select('wx') },
}
