// Runs the real chat client on an in-memory cluster, at `states.html?live`. Tests act as the agent through
// `window.cluster`.
import { Chat } from '../../protocol/chat.ts'
import { FakeCluster } from '../../protocol/testing/fake-cluster.ts'

declare global {
  interface Window {
    cluster: FakeCluster
  }
}

export function liveChat(): Chat {
  const cluster = new FakeCluster(Math.random)
  const realFetch = window.fetch.bind(window)
  window.cluster = cluster
  window.fetch = (input, init) =>
    String(input).includes('/v1/') ? cluster.fetch(String(input), init) : realFetch(input, init)
  const chat = new Chat({ base: `${location.origin}/`, site: 'demo', connect: cluster.connect, storage: 'memory' })
  void chat.start()
  return chat
}
