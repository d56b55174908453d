import { describe, expect, it } from 'vitest'
import { isSameName, matchesQuery, splitAtMatch } from './find-text.ts'

const nfd = (text: string) => text.normalize('NFD')

describe('matchesQuery', () => {
  it.each([
    ['José García', 'jose garcia'],
    ['Jose Garcia', 'josé'],
    [nfd('Café Zoë'), 'café zoe'],
    ['Café Zoë', nfd('CAFÉ')],
    ['ＡＢＣ株式会社', 'abc'],
    ['Room 42', '４２'],
    ['Straße 5', 'STRASSE'],
    ['Łukasz Żółć', 'lukasz zolc'],
    ['Søren Kjær', 'soren kjaer'],
    ['Đà Nẵng', 'da nang'],
    ['İstanbul', 'istanbul'],
    ['Işık', 'isik'],
    ['ΟΔΟΣ', 'οδός'],
    ['Алёна', 'АЛЕНА'],
    ['O’Brien', "o'brien"],
    ['Refund\u00a0 by\npost', '  refund by  post '],
    ['退款说明', '退款'],
    ['ﾊﾟﾝとｶﾞﾑ', 'パンとガム'],
    [nfd('한국어'), '한국'],
    ['한국어', nfd('국어')],
    [nfd('東京タワーでの昼ごはん'), 'ごはん'],
    ['หนังสือ', 'หนังสือ'],
    ['हिन्दी', 'हिन्दी'],
    ['anything', ''],
    ['anything', ' '],
  ])('%s is found by %s', (text, query) => {
    expect(matchesQuery(text, query)).toBe(true)
  })

  it.each([
    ['が', 'か'],
    ['パン', 'ハン'],
    ['한국', '하'],
    ['Мой', 'мои'],
    ['มา', 'มี'],
    ['की', 'कि'],
    ['ㅋㅠ', '큐'],
    ['Jose', 'josef'],
    ['Jo se', 'jose'],
  ])('%s is not found by %s', (text, query) => {
    expect(matchesQuery(text, query)).toBe(false)
  })
})

describe('splitAtMatch', () => {
  it.each([
    ['Ask José', 'jose', ['Ask ', 'José', '']],
    [nfd('Ask José now'), 'jose', ['Ask ', nfd('José'), ' now']],
    [nfd('é José'), 'os', [nfd('é J'), 'os', nfd('é')]],
    ['Große Straße 5', 'strasse', ['Große ', 'Straße', ' 5']],
    ['Straßen', 'sen', ['Stra', 'ßen', '']],
    ['ﬁne ﬁsh', 'fish', ['ﬁne ', 'ﬁsh', '']],
    ['😀 ＡＢＣ 😀', 'bc', ['😀 Ａ', 'ＢＣ', ' 😀']],
    ['by \n post, please', 'by post', ['', 'by \n post', ', please']],
    [nfd('대한민국'), '민', [nfd('대한'), nfd('민'), nfd('국')]],
    ['ｶﾞﾑとﾊﾟﾝ', 'パン', ['ｶﾞﾑと', 'ﾊﾟﾝ', '']],
  ])('splits %s around the match for %s', (text, query, parts) => {
    expect(splitAtMatch(text, query)).toEqual(parts)
  })

  it('returns null for an empty query or no match', () => {
    expect(splitAtMatch('José', '')).toBeNull()
    expect(splitAtMatch('José', 'x')).toBeNull()
  })
})

it('names that differ only in case, accents or width are the same', () => {
  for (const name of ['refund', ' RÉFUND ', 'Ｒｅｆｕｎｄ']) expect(isSameName('Refund', name)).toBe(true)
  expect(isSameName('Refund', 'Refunds')).toBe(false)
})
