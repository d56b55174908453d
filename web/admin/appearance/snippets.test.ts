import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import { SNIPPETS } from './snippets.ts'

it('the HTML snippet runs when it is pasted as one line', () => {
  const [, script = ''] = /<script>(.*?)<\/script>/.exec(SNIPPETS.html('/', 'shop').replaceAll('\n', ' ')) ?? []
  const queue = runInNewContext(`var window = this; ${script}; JSON.stringify($everdesk)`)
  expect(JSON.parse(queue)).toEqual([['boot', { site: 'shop' }]])
})
