import { describe, expect, it } from 'vitest'
import { isEmojiOnly, splitLinks } from './links.ts'
import { fileSize } from './sizes.ts'
import { safeHref, sanitizeName } from './text.ts'

const links = (text: string) => splitLinks(text).flatMap(piece => (piece.href ? [piece.text] : []))

describe('splitLinks', () => {
  it('keeps every character of the text', () => {
    for (const text of [
      '',
      'a https://a.example/b. c',
      'https://a.example',
      'x\n\nhttp://b.example/?q=1)',
      '见https://a.example。好',
    ]) {
      expect(
        splitLinks(text)
          .map(piece => piece.text)
          .join(''),
      ).toBe(text)
    }
  })

  it('excludes trailing punctuation from a link', () => {
    expect(links('See https://a.example/b, or (https://a.example/c).')).toEqual([
      'https://a.example/b',
      'https://a.example/c',
    ])
    expect(links('https://a.example/wiki/Tent_(camping)')).toEqual(['https://a.example/wiki/Tent_(camping)'])
    expect(links('请看https://a.example/鞋，谢谢')).toEqual(['https://a.example/鞋'])
  })

  it('ends a link where Chinese follows Latin letters', () => {
    expect(links('请看https://x.example/returns里面的说明和https://x.example?a=1的')).toEqual([
      'https://x.example/returns',
      'https://x.example?a=1',
    ])
    expect(links('“https://x.example/item/苹果2代?q=鞋&n=1”')).toEqual(['https://x.example/item/苹果2代?q=鞋&n=1'])
    expect(links('https://x.example/wiki/Müller.')).toEqual(['https://x.example/wiki/Müller'])
  })

  it('links www addresses and email addresses', () => {
    const hrefs = (text: string) => splitLinks(text).flatMap(({ href }) => href ?? [])
    expect(hrefs('见www.x.example里面, or ann.lee+shop@mail.x.example.')).toEqual([
      'https://www.x.example/',
      'mailto:ann.lee+shop@mail.x.example',
    ])
    expect(hrefs('awww.so.cute www. www.what @ann 3@1.50 a@b')).toEqual([])
  })

  // A quadratic search would need minutes for these.
  it.each(['a.', 'a@', 'a@a.1', 'www.', 'https://a.example/a和'])('scans %j repeated 100,000 times', unit => {
    expect(splitLinks(unit.repeat(100_000)).length).toBeGreaterThan(0)
  })

  it('does not link unsafe or malformed URLs', () => {
    const texts = [
      'javascript:alert(1)',
      'data:text/html,<b>',
      'file:///etc/passwd',
      'http://',
      'https://[',
      'JAVASCRIPT:alert(1)//https:',
    ]
    for (const text of texts) expect(links(text)).toEqual([])
  })

  it('ends a link before a direction override', () => {
    expect(links('https://a.example/\u202egpj.exe')).toEqual(['https://a.example/'])
  })
})

it('accepts only http and https URLs', () => {
  expect(safeHref('https://a.example/b')).toBe('https://a.example/b')
  for (const address of [' javascript:alert(1)', 'blob:https://a.example/1', 'mailto:a@b.example', '/demo', ''])
    expect(safeHref(address)).toBeNull()
})

it('removes direction marks and control characters from names', () => {
  expect(sanitizeName('evil\u202egpj.exe')).toBe('evilgpj.exe')
  expect(sanitizeName(' a\nb\u0000 ')).toBe('a b')
})

it('treats only one to three emoji as emoji-only', () => {
  for (const text of ['👍', '👍🏽 🎉', '👩‍💻❤️']) expect(isEmojiOnly(text), text).toBe(true)
  for (const text of ['', '1', '#', 'ok 👍', '👍'.repeat(4), '🙂'.repeat(10_000)])
    expect(isEmojiOnly(text), text.slice(0, 9)).toBe(false)
})

it('formats file sizes in kB and MB', () => {
  expect(fileSize(214_000_000, 'en')).toBe('214 MB')
  expect(fileSize(1_234_567, 'en')).toBe('1.2 MB')
  expect(fileSize(9, 'en')).toBe('1 kB')
})
