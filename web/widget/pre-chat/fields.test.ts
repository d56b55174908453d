import { describe, expect, it } from 'vitest'
import { en } from '../../ui/words/en.ts'
import { createTranslator } from '../../ui/words.ts'
import { describeField, factsOf, fieldsOf, validateField } from './fields.ts'

const t = createTranslator(en, 'en')

describe('validateField', () => {
  it('rejects malformed email addresses', () => {
    const error = (value: string) => validateField({ name: 'email' }, value)
    expect(['wren@mail.example', ' wren@mail.example ', '鞋@例子.中国', ''].map(error)).toEqual([
      null,
      null,
      null,
      null,
    ])
    expect(['wren', 'wren@mail', 'wren@mail.', '@mail.example', 'a@b@c.example'].map(error)).toEqual([
      'form.invalid_email',
      'form.invalid_email',
      'form.invalid_email',
      'form.invalid_email',
      'form.invalid_email',
    ])
  })

  it('rejects an empty value only if the field is required', () => {
    expect(validateField({ name: 'order', required: true }, '  ')).toBe('form.required')
    expect(validateField({ name: 'order' }, '')).toBeNull()
  })
})

describe('fieldsOf', () => {
  const names = (...args: Parameters<typeof fieldsOf>) => fieldsOf(...args).map(field => field.name)

  it('returns only the configured fields while the site is open', () => {
    expect(names(undefined, true)).toEqual([])
    expect(names([{ name: 'order' }, { name: 'message' }], true)).toEqual(['order'])
  })

  it('adds name and email while the site is closed', () => {
    expect(names(undefined, false)).toEqual(['name', 'email'])
    expect(names([{ name: 'email', required: true }, { name: 'order' }], false)).toEqual(['name', 'email', 'order'])
  })
})

it('labels a field with a built-in text or with its name', () => {
  expect(describeField({ name: 'email' }, t).label).toBe('Email')
  expect(describeField({ name: 'order_number' }, t).label).toBe('Order number')
  expect(describeField({ name: 'constructor' }, t).label).toBe('Constructor')
})

it('validates a custom field by its type, and labels it by language', () => {
  const mobile = { name: 'mobile', type: 'phone', label: { en: 'Mobile', it: 'Cellulare' } } as const
  expect(['+49 (30) 1234-56', '１３８００１３８０００', 'call me'].map(value => validateField(mobile, value))).toEqual([
    null,
    null,
    'form.invalid_phone',
  ])
  expect(validateField({ name: 'billing', type: 'email' }, 'wren')).toBe('form.invalid_email')
  expect(['it-CH', 'fr'].map(locale => describeField(mobile, t, locale).label)).toEqual(['Cellulare', 'Mobile'])
})

it('turns answers into single-line facts, and omits empty ones', () => {
  expect(factsOf(new Map(Object.entries({ address: ' 1 Main St\n\tLeeds', order: ' ' })))).toEqual({
    address: '1 Main St Leeds',
  })
})

it('accepts a full-width address, and saves it in half-width', () => {
  const typed = 'ｌｉｎ＠ｑｑ。example'
  expect(validateField({ name: 'email' }, typed)).toBeNull()
  const values = new Map(Object.entries({ email: typed, billing: typed, order: '好。' }))
  const facts = factsOf(values, [{ name: 'email' }, { name: 'billing', type: 'email' }, { name: 'order' }])
  expect(facts).toEqual({ email: 'lin@qq.example', billing: 'lin@qq.example', order: '好。' })
})
