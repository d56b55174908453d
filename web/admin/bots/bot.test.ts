import { expect, it } from 'vitest'
import { DEFAULT_SETTINGS, draftOf, settingsFrom, suggestName, withScheme, withText } from './bot.ts'
import type { BotSettings } from './types.ts'

it('derives an API name from any display name', () => {
  const names = ['Shop assistant', ' Café & Crème! ', '智能助手', '...', 'VIP 客服'].map(name => suggestName(name, []))
  expect(names).toEqual(['shop-assistant', 'cafe-creme', 'bot', 'bot', 'vip'])
})

it('never suggests a name that is taken or too long', () => {
  expect(suggestName('售后', ['Bot', 'bot-2'])).toBe('bot-3')
  const long = 'a'.repeat(100)
  expect(suggestName(long, [suggestName(long, [])])).toMatch(/^a{60}-2$/)
})

it('preserves every setting in a round trip through the editor', () => {
  const settings: BotSettings = {
    ...DEFAULT_SETTINGS,
    display_name: 'Repairs',
    when: [
      { fact: 'language', is: ['de', 'fr'] },
      { fact: 'page', contains: '/repair' },
    ],
    threshold: 0.45,
    patterns: [{ attribute: 'order', regex: ' PM-\\d+' }],
    llm: 'local',
  }
  for (const seconds of [60, 61, 100, 899, 86_400]) {
    const timed = { ...settings, idle_s: seconds, cooldown_s: seconds }
    expect(settingsFrom(draftOf(timed))).toEqual(timed)
  }
})

it("distinguishes no cooldown from the site's default", () => {
  expect([0, null].map(cooldown_s => settingsFrom(draftOf({ ...DEFAULT_SETTINGS, cooldown_s })).cooldown_s)).toEqual([
    0,
    null,
  ])
})

it('shows a 32-bit threshold as it was entered', () => {
  expect(draftOf({ ...DEFAULT_SETTINGS, threshold: Math.fround(0.3) }).threshold).toBe('30')
})

it('replaces a text in one language, and restores it when it is cleared', () => {
  const german = { language: 'de', name: 'greeting', text: 'Hallo' } as const
  const both = withText([german], { ...german, language: 'en', text: 'Hi' })
  expect(withText(both, { ...german, text: 'Moin' }).map(({ text }) => text)).toEqual(['Hi', 'Moin'])
  expect(withText(both, { ...german, language: 'en', text: '' })).toEqual([german])
})

it('adds https:// only to an address without a scheme', () => {
  expect([' a.example/?b=http://c ', 'a.example:8443', 'http://a.example', ''].map(withScheme)).toEqual([
    'https://a.example/?b=http://c',
    'https://a.example:8443',
    'http://a.example',
    '',
  ])
})
