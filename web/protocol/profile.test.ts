import { expect, it } from 'vitest'
import { Profile } from './profile.ts'
import { memoryStore } from './store.ts'

it.each([false, true])('stores a late address only if it has not stopped (stopped: %s)', async isStopped => {
  const store = memoryStore()
  const profile = new Profile(store, 'demo', {
    request: () => true,
    keepsFacts: () => true,
    mailStatus: async () => ({ email: 'ann@home.example', can_email: true }),
    onChange: () => {},
  })
  profile.setTeam('sales')
  profile.handleWelcome('s1')
  profile.isPersistent = true
  const loading = profile.loadAddress()
  if (isStopped) profile.stop()
  await loading
  expect((await store.get(['about', 'demo'])) === undefined).toBe(isStopped)
})
