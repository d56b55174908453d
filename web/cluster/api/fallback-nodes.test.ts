import { expect, it } from 'vitest'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { fallbackNodes } from './fallback-nodes.ts'

const nodes = (admin: (index: number) => string, peer: (index: number) => string) => {
  const { view } = new FakeCluster()
  return view.nodes.map((node, index) => ({ ...node, admin: admin(index + 1), peer: peer(index + 1) }))
}

it('nodes on one machine are reached by their ports', () => {
  const all = nodes(
    index => `127.0.0.1:908${index}`,
    index => `127.0.0.1:708${index}`,
  )
  expect(fallbackNodes(all, 'n1', new URL('http://localhost:9081/'))).toContainEqual({
    node: 'n2',
    url: 'http://127.0.0.1:9082/',
    isPrivate: true,
    tunnel: null,
  })
})

it('a listener on the loopback address of another machine needs a tunnel', () => {
  const all = nodes(
    () => '127.0.0.1:9080',
    index => `10.0.0.${index}:7080`,
  )
  expect(fallbackNodes(all, 'n1', new URL('http://127.0.0.1:9080/'))[0]).toEqual({
    node: 'n2',
    url: null,
    isPrivate: false,
    tunnel: 'ssh -L 9080:127.0.0.1:9080 10.0.0.2',
  })
})

it('plain HTTP fallbacks are not private after HTTPS or a tunnel', () => {
  const all = nodes(
    index => `10.0.0.${index}:9080`,
    index => `10.0.0.${index}:7080`,
  )
  const isPrivate = (ownUrl: string) => fallbackNodes(all, 'n1', new URL(ownUrl)).map(fallback => fallback.isPrivate)
  expect(isPrivate('https://ops.example/')).toEqual([false, false])
  expect(isPrivate('http://127.0.0.1:9080/')).toEqual([false, false])
  expect(isPrivate('http://10.0.0.1:9080/')).toEqual([true, true])
})
