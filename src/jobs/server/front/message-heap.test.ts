import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { comesBefore, MessageHeap } from './message-heap.ts'

type Message = { rank: number; hasReturned: boolean; order: number; isGone: boolean }

const rarely = fc.integer({ min: 0, max: 9 }).map((tenth) => tenth === 0)
const step = fc.record({
  kind: fc.constantFrom('add', 'add', 'add', 'add', 'take', 'remove', 'remove', 'peek'),
  isUrgent: rarely,
  hasReturned: rarely,
  at: fc.nat(),
})

it('gives out messages in the order of a sorted list', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 1_000, size: 'max' }), (steps) => {
      const heap = new MessageHeap<Message>()
      const sorted: Message[] = []
      for (const [order, { at, hasReturned, isUrgent, kind }] of steps.entries()) {
        if (kind === 'add') {
          const message = { rank: Number(isUrgent), hasReturned, order, isGone: false }
          heap.add(message)
          sorted.push(message)
          sorted.sort((a, b) => (comesBefore(a, b) ? -1 : 1))
        }
        if (kind === 'take') expect(heap.takeFirst()).toBe(sorted.shift())
        if (kind === 'peek') expect(heap.peek(at % 5)).toEqual(sorted.slice(0, at % 5))
        for (const message of kind === 'remove' ? sorted.splice(at % (sorted.length + 1), 1) : []) {
          message.isGone = true
          heap.noteGone()
        }
        expect(heap.size).toBe(sorted.length)
      }
      expect(new Set(heap.takeAll())).toEqual(new Set(sorted))
    }),
    { numRuns: sampled(40) },
  )
})
