import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { BoundedQueue } from './bounded-queue.ts'

describe('bounded queue', () => {
  it('behaves like a list truncated to its capacity', async () => {
    const step = fc.oneof(
      { weight: 30, arbitrary: fc.integer().map((item) => ({ item })) },
      { weight: 15, arbitrary: fc.constant('shift' as const) },
      { weight: 1, arbitrary: fc.constant('clear' as const) },
    )
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 40 }),
        fc.array(step, { maxLength: 200, size: 'max' }),
        (capacity, steps) => {
          const evicted: number[] = []
          const queue = new BoundedQueue<number>(capacity, (item) => evicted.push(item))
          let model: number[] = []
          const expectedEvicted: number[] = []
          for (const step of steps) {
            if (step === 'clear') {
              queue.clear()
              model = []
            } else if (step === 'shift') {
              expect(queue.peek()).toBe(model[0])
              expect(queue.shift()).toBe(model.shift())
            } else {
              queue.push(step.item)
              if (model.length === capacity) expectedEvicted.push(model.shift() as number)
              model.push(step.item)
            }
            expect(queue.length).toBe(model.length)
            expect([...queue].join()).toBe(model.join())
          }
          expect(evicted).toEqual(expectedEvicted)
          expect(queue.dropped).toBe(evicted.length)
        },
      ),
    )
  })

  it('accepts a push while it is reporting a dropped item', () => {
    const queue: BoundedQueue<number> = new BoundedQueue(2, (item) => {
      if (item === 1) queue.push(9)
    })
    queue.push(1)
    queue.push(2)
    queue.push(3)
    expect([...queue]).toEqual([3, 9])
  })

  it('refuses a capacity below one', () => {
    for (const capacity of [0, -1, Number.NaN])
      expect(() => new BoundedQueue(capacity)).toThrow(RangeError)
  })
})
