import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { KeptSpan } from '../../wire/index.ts'
import { SpanIndex, SpanRing } from './span-stores.ts'

const IDS = ['a', 'b', 'c', 'd']
const STEP_IDS = ['w', 'x', 'y', 'z']

it('finds exactly the spans that are still in the ring, by either id', async () => {
  const ids = fc.tuple(fc.constantFrom(...IDS), fc.constantFrom(undefined, ...STEP_IDS))
  const property = fc.property(fc.array(ids, { minLength: 1, maxLength: 30 }), (pushed) => {
    const index = new SpanIndex()
    const ring = new SpanRing(3, index)
    for (const [at, [id, step_id]] of pushed.entries()) {
      const subject = { kind: 'route', name: 'GET /' } as const
      ring.push({ id, step_id, at, subject, name: '', ms: 1, error: '', steps: [], trace: id })
      for (const wanted of [...IDS, ...STEP_IDS]) {
        const isNamed = (span: KeptSpan) => span.id === wanted || span.step_id === wanted
        expect(index.named(wanted)).toEqual(ring.all().filter(isNamed))
      }
    }
  })
  await fc.assert(property)
})
