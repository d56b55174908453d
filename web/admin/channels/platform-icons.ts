// An icon for each platform, in the style of the other icons. They are not the platforms' logos.
import { mail } from '../../ui/action-icons.ts'
import type { Platform } from '../../ui/channels.ts'

export const PLATFORM_ICONS: Readonly<Record<Platform, string>> = {
  wechat:
    'M13.4 7.8C13 5.4 10.7 3.6 8 3.6c-3.1 0-5.6 2.1-5.6 4.7 0 1.4.7 2.7 1.9 3.5l-.5 1.8 2.2-1 2.2.4M13 8c-2.6 0-4.7 1.8-4.7 4s2.1 4 4.7 4l1.7-.3 1.8.9-.4-1.6c1-.7 1.6-1.8 1.6-3 0-2.2-2.1-4-4.7-4ZM6 7h.1M9.6 7h.1',
  wecom:
    'M4.4 6.4h11.2A1.4 1.4 0 0 1 17 7.8v7a1.4 1.4 0 0 1-1.4 1.4H4.4A1.4 1.4 0 0 1 3 14.8v-7a1.4 1.4 0 0 1 1.4-1.4ZM7.2 6.4V3.8h5.6v2.6M3 10.8h14M10 9.8v2.2',
  feishu:
    'M2.8 8.2v6.2c4.8 3.2 10.2 1.8 12.2-2.6l2.2-3.6c-3.4-1-5.2 1-7.4 4.2-2.6-.8-5-2.2-7-4.2ZM11.2 10.4C9.6 7.8 7.6 5.6 5.2 4h6l2.4 4.4',
  telegram: 'M17.2 3.6 2.6 9.4l4.4 1.8 1.6 5 2.4-3 3.8 2.8ZM7 11.2l10.2-7.6M11 13.2 9 11.6',
  whatsapp: 'm3 17 1-3.6A7 7 0 1 1 6.6 16ZM7.6 6.8c-1 2.4 3.2 6.6 5.6 5.6l-1.4-1.4-1 .4-2.2-2.2.4-1Z',
  email: mail,
  api: 'M6.4 6 2.6 10l3.8 4M13.6 6l3.8 4-3.8 4M11.4 4.2 8.6 15.8',
}
