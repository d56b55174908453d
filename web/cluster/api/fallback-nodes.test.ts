import { expect, it } from 'vitest'
import { FakeCluster } from '../testing/fake-cluster.ts'
import { fallbackNodes } from './fallback-nodes.ts'

const nodes = (admin: (at: number) => string, peer: (at: number) => string) => {
  const { view } = new FakeCluster()
  return view.nodes.map((node, at) => ({ ...node, admin: admin(at + 1), peer: peer(at + 1) }))
}

it('nodes on one machine are reached by their ports', () => {
  const all = nodes(
    at => `127.0.0.1:908${at}`,
    at => `127.0.0.1:708${at}`,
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
    at => `10.0.0.${at}:7080`,
  )
  expect(fallbackNodes(all, 'n1', new URL('http://127.0.0.1:9080/'))[0]).toEqual({
    node: 'n2',
    url: null,
    isPrivate: false,
    tunnel: 'ssh -L 9080:127.0.0.1:9080 10.0.0.2',
  })
})

it('who came over HTTPS or a tunnel sends no password openly through a network', () => {
  const all = nodes(
    at => `10.0.0.${at}:9080`,
    at => `10.0.0.${at}:7080`,
  )
  const isPrivate = (own: string) => fallbackNodes(all, 'n1', new URL(own)).map(door => door.isPrivate)
  expect(isPrivate('https://ops.example/')).toEqual([false, false])
  expect(isPrivate('http://127.0.0.1:9080/')).toEqual([false, false])
  expect(isPrivate('http://10.0.0.1:9080/')).toEqual([true, true])
})
