import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { portableTraceKey, traceIdOf } from './trace-ids.ts'

it('computes the same id in every release, because clients and nodes must agree on it', () => {
  expect(traceIdOf('01JB8Z5T4M9W6Q2R7X3K0V1N8C')).toBe('f94cd6e95265c0b2c2a40a1d469a5541')
})

it('gives consecutive requests ids that differ in their first twelve digits', () => {
  const keys = Array.from({ length: 50_000 }, (_, n) => `01JB8Z5T4M9W6Q2R7X3K0${10_000 + n}`)
  expect(new Set(keys.map((key) => traceIdOf(key).slice(0, 12))).size).toBe(keys.length)
})

it('sends any key in a form that needs no escaping and names the same trace', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary', size: 'medium' }), (key) => {
      expect(portableTraceKey(key)).toMatch(/^\w{26,32}$/)
      expect(traceIdOf(portableTraceKey(key))).toBe(traceIdOf(key))
      expect(traceIdOf(key)).toMatch(/^[\da-f]{32}$/)
    }),
  )
})
