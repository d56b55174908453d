// Calls the list as a function, without a DOM.
import { type ComponentChildren, toChildArray } from 'preact'
import { expect, it, vi } from 'vitest'
import { setTranslator } from '../../ui/translator.ts'
import { loadClusterTranslator } from '../words.ts'
import { FailoverList } from './failover-list.tsx'

const changes = [
  { shard: 'g1', node: 'n3', from_ms: 1000, gap_ms: null },
  { shard: 'g1', node: 'n2', from_ms: 60_000, gap_ms: null },
]

vi.mock('preact/hooks', () => ({ useState: (initial: unknown) => [initial] }))
vi.mock('../use-cluster.ts', () => ({ useCluster: () => ({ changes }) }))

function textsOf(children: ComponentChildren): string[] {
  return toChildArray(children).flatMap(child => {
    if (typeof child !== 'object') return [String(child)]
    const { type, props } = child
    return textsOf(typeof type === 'string' ? props.children : (type as (props: object) => ComponentChildren)(props))
  })
}

it('a leader that moves, as in a drain, is not called a failure', async () => {
  setTranslator(await loadClusterTranslator('en'))
  const text = textsOf(FailoverList()).join('\n')
  expect(text).not.toMatch(/fail/i)
  expect(text).toContain('g1 moved from n3 to n2')
})
