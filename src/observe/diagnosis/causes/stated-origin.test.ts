import { expect, it } from 'vitest'
import { degraded } from '../../../../test/support/cause-bench.ts'
import { faults } from '../../../core/telemetry/index.ts'
import { part } from './node-steps.ts'
import { statedOrigin } from './stated-origin.ts'

const step = (name: string, share: number) =>
  part('children', faults.delayed({ kind: 'call', name }), share)

it('names the candidates if none has half of the harm, and waits for their findings', () => {
  const steps = [step('g', 0.3), step('h', 0.45), step('small', 0.24)]
  expect(statedOrigin(degraded('call:f', 'time'), steps)).toEqual({
    origin: {
      is: 'undecided',
      step: { kind: 'call', name: 'h' },
      candidates: ['h', 'g'].map((name) => ({ kind: 'call', name })),
    },
    cause: expect.stringContaining("between 'h' and 'g'"),
    expectsFinding: true,
  })
})

it.each([
  ['dependency:lb', 'g'],
  ['call:f', 'f'],
])('blames the work on the one node on which %s waits longer', (work, name) => {
  const callee = { kind: 'call', name: 'stock' } as const
  const edge = {
    at: 'way',
    callee,
    calleeMs: { before: 9, now: 9 },
    isDelay: true,
    nodes: [],
    share: 1,
  } as const
  const one = degraded(work, 'time', {
    scope: { label: 'node', value: 'a' },
    contributions: [{ labels: { caller: 'call:g', service: 'shop' }, weight: 1 }],
  })
  expect(statedOrigin(one, [{ ...step('stock', 1), edge }]).origin).toEqual({
    is: 'instance',
    step: { kind: 'call', name, service: 'shop' },
  })
})
