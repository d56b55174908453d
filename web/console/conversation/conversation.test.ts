import { describe, expect, it } from 'vitest'
import { findSuggestions, loadPinyin, queryAtCaret } from './suggest.ts'

describe('composer suggestions', () => {
  const queryOf = (text: string, mode: 'reply' | 'note' = 'reply') => queryAtCaret(text, text.length, mode)

  it('opens on a trigger character at the start of a word', () => {
    expect(queryOf('/po')).toEqual({ kind: 'canned', query: 'po', from: 0, to: 3 })
    expect(queryOf('Hello /')).toEqual({ kind: 'canned', query: '', from: 6, to: 7 })
    expect(queryOf('\\sol')).toMatchObject({ kind: 'macro', query: 'sol' })
    expect(queryOf('tell @小', 'note')).toMatchObject({ kind: 'colleague', query: '小', from: 5 })
  })

  it('ignores URLs, fractions and email addresses', () => {
    for (const text of ['https://a.example/', '1/2', 'a\\b', 'ann@', 'ann@mail'])
      expect(queryOf(text, 'note'), text).toBeNull()
    expect(queryOf('@ann')).toBeNull()
  })

  it('opens after Chinese text, and on full-width characters', () => {
    for (const text of ['您好，/退', '您好/退', '、退', '您好。、退', '／退'])
      expect(queryOf(text), text).toMatchObject({ kind: 'canned', query: '退', from: text.length - 2 })
    for (const text of ['请@', '请＠'])
      expect(queryOf(text, 'note'), text).toMatchObject({ kind: 'colleague', from: 1 })
    expect(queryOf('换货、退')).toBeNull()
  })

  const suggested = (text: string) => {
    const replies = {
      退货: '七天内可退',
      重置密码: '请点击链接',
      银行: '请提供卡号',
      绿色VIP: '',
      track: '物流单号已发出',
    }
    const canned = Object.entries(replies).map(([shortcut, text]) => ({ shortcut, text, team: null, mine: false }))
    const query = queryOf(text)
    return query && findSuggestions(query, { canned, macros: [], people: [] }).map(({ name }) => name)
  }

  it('finds Chinese shortcuts and texts by pinyin', async () => {
    await loadPinyin()
    for (const text of ['/tuihuo', '/tuih', '/th', "、tui'huo", '/HUO']) expect(suggested(text), text).toEqual(['退货'])
    for (const text of ['/chongzhi', '/czmm']) expect(suggested(text), text).toEqual(['重置密码'])
    expect(['/yinhang', '/lvsevip', '/wuliu', '/tuihuan'].map(suggested)).toEqual([
      ['银行'],
      ['绿色VIP'],
      ['track'],
      [],
    ])
  })

  it('searches only shortcuts where the slash can mean "or"', () => {
    expect(suggested('/卡号')).toEqual(['银行'])
    expect(suggested('订单号/卡号')).toEqual([])
  })

  it('ranks name prefixes first, then names and texts that contain the query', () => {
    const canned = ['postage', 'apology', 'pole', 'label'].map(shortcut => ({
      shortcut,
      text: shortcut === 'label' ? 'by post' : '',
      team: null,
      mine: false,
    }))
    const found = findSuggestions({ kind: 'canned', query: 'po', from: 0, to: 3 }, { canned, macros: [], people: [] })
    expect(found.map(({ name }) => name)).toEqual(['pole', 'postage', 'apology', 'label'])
  })
})
