// The channels through which a visitor can reach a site. Each has a text with the key `channel.NAME`.

/** The channels that need a channel account. Their visitors do not use the widget. */
export const PLATFORMS = ['wechat', 'wecom', 'feishu', 'telegram', 'whatsapp', 'email', 'api'] as const
export const CHANNELS = ['web', 'app', ...PLATFORMS] as const

export type Platform = (typeof PLATFORMS)[number]

export const isPlatform = (name: string): name is Platform => PLATFORMS.some(each => each === name)
export const isChannel = (name: string): name is (typeof CHANNELS)[number] => CHANNELS.some(each => each === name)
