import { readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import { npmInstallCommand, SNIPPETS } from './snippets.ts'

it('the HTML snippet runs when it is pasted as one line', () => {
  const [, script = ''] = /<script>(.*?)<\/script>/.exec(SNIPPETS.html('/', 'shop').replaceAll('\n', ' ')) ?? []
  const queue = runInNewContext(`var window = this; ${script}; JSON.stringify($everdesk)`)
  expect(JSON.parse(queue)).toEqual([['boot', { site: 'shop' }]])
})

it("the widget's guide shows the command for the current version", () => {
  const guide = readFileSync(new URL('../../npm/README.md', import.meta.url), 'utf8')
  expect(guide).toContain(npmInstallCommand('https://chat.example/'))
})
