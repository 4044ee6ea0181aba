import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { heapPop, heapPush } from './binary-heap.ts'

const before = (a: number, b: number): boolean => a < b

describe('a binary heap', () => {
  it('always pops the smallest item that it holds', async () => {
    await fc.assert(
      fc.property(fc.array(fc.option(fc.integer(), { nil: null })), (steps) => {
        const heap: number[] = []
        let model: number[] = []
        for (const step of steps) {
          if (step === null) {
            model.sort((a, b) => a - b)
            expect(heapPop(heap, before)).toBe(model[0])
            model = model.slice(1)
          } else {
            heapPush(heap, step, before)
            model.push(step)
          }
          expect(heap).toHaveLength(model.length)
        }
      }),
    )
  })
})
