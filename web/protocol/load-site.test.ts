import { afterEach, expect, it, vi } from 'vitest'
import { loadSite } from './api.ts'

afterEach(() => void vi.unstubAllGlobals())

it.each([
  ['https://shop.example/demo/', true],
  ['https://shop.example/cart', false],
])('counts a bot with conditions only where it answers: %s', async (page, hasBot) => {
  vi.stubGlobal('fetch', async (url: string) => {
    const bot = new URL(url).searchParams.get('page')?.includes('/demo/') ?? true
    return Response.json({ available: false, bot, bot_has_conditions: true })
  })
  expect((await loadSite(['https://chat.example/'], 'shop', {}, () => ({ page }))).hasBot).toBe(hasBot)
})
