import { describe as about, expect, it } from 'vitest'
import { en } from '../../ui/words/en.ts'
import { createTranslator } from '../../ui/words.ts'
import { describe, factsOf, fieldsOf, validateField } from './fields.ts'

const say = createTranslator(en, 'en')

about('faultOf', () => {
  it('says what is missing in an address', () => {
    const fault = (value: string) => validateField({ name: 'email' }, value)
    expect(['wren@mail.example', ' wren@mail.example ', '鞋@例子.中国', ''].map(fault)).toEqual([
      null,
      null,
      null,
      null,
    ])
    expect(['wren', 'wren@mail', 'wren@mail.', '@mail.example', 'a@b@c.example'].map(fault)).toEqual([
      'pre.bad_email',
      'pre.bad_email',
      'pre.bad_email',
      'pre.bad_email',
      'pre.bad_email',
    ])
  })

  it('wants what the site needs, and nothing else', () => {
    expect(validateField({ name: 'order', required: true }, '  ')).toBe('pre.needed')
    expect(validateField({ name: 'order' }, '')).toBeNull()
  })
})

about('fieldsOf', () => {
  const names = (...args: Parameters<typeof fieldsOf>) => fieldsOf(...args).map(field => field.name)

  it('asks only for what the site wants', () => {
    expect(names(undefined, true)).toEqual([])
    expect(names([{ name: 'order' }, { name: 'message' }], true)).toEqual(['order'])
  })

  it('asks where to answer while the site is closed', () => {
    expect(names(undefined, false)).toEqual(['name', 'email'])
    expect(names([{ name: 'email', required: true }, { name: 'order' }], false)).toEqual(['name', 'email', 'order'])
  })
})

it('calls a field by our word or by the site’s own', () => {
  expect(describe({ name: 'email' }, say).label).toBe('Email')
  expect(describe({ name: 'order_number' }, say).label).toBe('Order number')
  expect(describe({ name: 'constructor' }, say).label).toBe('Constructor')
})

it('validates a custom field by its type, and labels it by language', () => {
  const mobile = { name: 'mobile', type: 'phone', label: { en: 'Mobile', it: 'Cellulare' } } as const
  expect(['+49 (30) 1234-56', '１３８００１３８０００', 'call me'].map(value => validateField(mobile, value))).toEqual([
    null,
    null,
    'pre.bad_phone',
  ])
  expect(validateField({ name: 'billing', type: 'email' }, 'wren')).toBe('pre.bad_email')
  expect(['it-CH', 'fr'].map(locale => describe(mobile, say, locale).label)).toEqual(['Cellulare', 'Mobile'])
})

it('turns answers into single-line facts, and omits empty ones', () => {
  expect(factsOf(new Map(Object.entries({ address: ' 1 Main St\n\tLeeds', order: ' ' })))).toEqual({
    address: '1 Main St Leeds',
  })
})
