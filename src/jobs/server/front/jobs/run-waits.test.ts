import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../../../../test/support/sampled.ts'
import { causeOf, storedWaitOf } from './run-waits.ts'

const KINDS = ['signal', 'request', 'job', 'retry', 'timer', 'limit', 'queue', 'code']

it('reads the same cause from the stored words as from a stored kind', async () => {
  const name = fc.stringMatching(/^(?:workflow\.)?[a-z][a-z0-9 .'-]{0,20}$/)
  const wait = fc.record({
    kind: fc.constantFrom(...KINDS),
    names: fc.array(name, { minLength: 1, maxLength: 3 }),
  })
  await fc.assert(
    fc.property(wait, (given) => {
      const {
        kind,
        names,
        reason = '',
      } = storedWaitOf('q', { ...given, since: 1, signals: [] }) ?? {}
      expect(kind).toBe(given.kind)
      expect(causeOf({ reason })).toEqual({ reason, kind, names })
    }),
    { numRuns: sampled(500) },
  )
})

it('goes by the stored kind, whatever the words are', () => {
  const stored = { reason: "signal 'paid'", kind: 'queue', names: ['mails'] } as const
  expect(causeOf(stored)).toEqual(stored)
})

it('keeps the names of all signals, although the words have no room for them', () => {
  const names = [...'abcdefghijklmnopqrst'].map((letter) => `order.${letter}.approved`)
  const stored = storedWaitOf('q', { kind: 'signal', names, since: 1, signals: [] })
  expect([stored?.reason.length, stored?.names]).toEqual([200, names])
})
