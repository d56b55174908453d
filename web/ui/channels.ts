// The channels through which a visitor can reach a site. Each has a text with the key `channel.NAME`.

/** The channels that need an account. Their visitors have no web page. */
export const PLATFORMS = ['wechat', 'wecom', 'feishu', 'telegram', 'whatsapp', 'email', 'api'] as const
export const CHANNELS = ['web', 'app', ...PLATFORMS] as const

export type Platform = (typeof PLATFORMS)[number]

export const isPlatform = (name: string): name is Platform => PLATFORMS.some(each => each === name)
export const isChannel = (name: string): name is (typeof CHANNELS)[number] => CHANNELS.some(each => each === name)
