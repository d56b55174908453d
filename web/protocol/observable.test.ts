import { expect, it } from 'vitest'
import { Observable } from './observable.ts'

class Counter extends Observable<number> {
  count = 0
  add() {
    this.count++
    this.notify(() => this.count)
  }
  addLater() {
    this.count++
    this.schedule(() => this.notify(() => this.count))
  }
}

it('turns a burst of changes into one update', async () => {
  const [counter, seen] = [new Counter(), [] as number[]]
  counter.subscribe(count => seen.push(count))
  counter.addLater()
  counter.addLater()
  await Promise.resolve()
  expect(seen).toEqual([2])
})

it('never passes a stale state when a listener changes the store', () => {
  const [counter, seen] = [new Counter(), [] as number[]]
  const unsubscribe = counter.subscribe(() => {
    unsubscribe()
    counter.add()
  })
  counter.subscribe(count => seen.push(count))
  counter.add()
  expect(seen).toEqual([2, 2])
})
