import { expect, it } from 'vitest'
import type { TimelineItem } from '../desk/timeline.ts'
import { forwardable } from './forwardable.ts'

const item = (key: string, at: number, kind = 'message') => ({ key, at, kind }) as TimelineItem

it('offers the messages of merged threads in order, and no notes', () => {
  const source = { session: 'source', items: [item('1', 20), item('2', 25, 'note')] }
  const messages = forwardable({ session: 'target', items: [item('1', 10), item('2', 30)] }, [source])
  expect(messages.map(({ key }) => key)).toEqual(['1', 'source/1', '2'])
})
