import { expect, it } from 'vitest'
import { HttpWarning } from './http-warning.tsx'
import { setTranslator } from './translator.ts'
import { en } from './words/en.ts'
import { sharedEn } from './words/shared-en.ts'
import { createTranslator } from './words.ts'

setTranslator(createTranslator({ ...en, ...sharedEn }, 'en'))
const render = (value: string) => HttpWarning({ id: 'warning', value }).props

it.each([
  'http://llm.example/v1',
  ' HTTP://LLM.example:8080 ',
  'a.example,http://b.example',
  'http://172.32.0.1',
  'http://100.128.0.1',
  'http://[2001:db8::1]',
  'http://[fd::1]',
  'http://10.0.0.1.example',
  'http://localhost.example',
  'http://localhost@llm.example',
])('warns about %j', value => {
  expect(render(value)).toMatchObject({ role: 'status', children: sharedEn['url.unencrypted'] })
})

it.each([
  '',
  'http://',
  'llm.example',
  'https://llm.example/?next=http://a.example',
  'http://localhost:11434',
  'http://127.0.0.1:8080',
  'http://10.1.2.3',
  'http://172.31.0.1',
  'http://192.168.1.1',
  'http://100.64.0.1',
  'http://[::1]:8080',
  'http://[fd00::1]',
])('keeps an empty live region for %j', value => {
  expect(render(value)).toMatchObject({ role: 'status', children: null })
})
