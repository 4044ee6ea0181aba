import { expect, it } from 'vitest'
import { among, degraded, type Traits, took } from '../../../../test/support/cause-bench.ts'
import { faults } from '../../../core/telemetry/index.ts'
import { isHeld, type Leads } from './held-findings.ts'

const DEEPER = { stated: { expectsFinding: true } }
const LOOP = { kind: 'resource', name: 'event_loop', operation: undefined } as const
const SERVICES = { hasServices: true }
const AT_STORE = {
  stated: {
    expectsFinding: true,
    origin: { is: 'work', step: { kind: 'dependency', name: 'db' } },
  },
} as const
const repeating = (share: number) => ({
  steps: [{ effect: faults.repeated({ caller: 'call:f' }), share }],
})
const early = (count: number, failures = 0, bytes = count): Traits => ({
  isEarly: true,
  before: { '': took(140, 1, { bytes: 140 }) },
  now: { '': took(count, 1, { failures, bytes }) },
})

it.each<['time' | 'failures' | 'stopped', Traits, Partial<Leads>, boolean]>([
  ['time', {}, {}, false],
  ['time', { seenAt: [1_049] }, DEEPER, true],
  ['time', { seenAt: [1_050] }, DEEPER, false],
  ['time', { wasEarly: true, knownSeconds: 19, seenAt: [1_050] }, DEEPER, true],
  ['time', { wasEarly: true, knownSeconds: 20 }, DEEPER, false],
  ['time', { isNested: true }, repeating(0.49), true],
  ['time', { isNested: true }, repeating(0.5), false],
  ['stopped', { knownSeconds: 10, ...among('caller', { 'call:g': 0.5 }) }, SERVICES, true],
  ['stopped', { knownSeconds: 20, ...among('caller', { 'call:g': 0.5 }) }, SERVICES, false],
  ['stopped', among('caller', { 'call:g': 0.4 }), SERVICES, false],
  ['stopped', among('program', { shop: 1 }), SERVICES, false],
  ['stopped', among('caller', { 'call:g': 1 }), {}, false],
  ['failures', {}, DEEPER, true],
  ['failures', { knownSeconds: 10 }, DEEPER, false],
  ['failures', { isStreak: true }, DEEPER, false],
  ['failures', {}, AT_STORE, false],
  ['failures', { isEarly: true }, AT_STORE, true],
  ['failures', { isEarly: true }, {}, false],
  ['failures', early(195), {}, false],
  ['failures', early(197, 97), {}, true],
  ['failures', early(197, 98), {}, false],
  ['failures', early(140, 0, 280), {}, true],
  ['time', { ...early(140), ...among('node', { a: 1 }) }, { busyNodes: new Set('a') }, true],
  ['time', { ...early(140), ...among('node', { a: 1 }) }, { busyNodes: new Set('b') }, false],
  [
    'time',
    { ...early(140), ...among('node', { a: 1 }), series: LOOP },
    { busyNodes: new Set('a') },
    false,
  ],
])(
  'case %#: holds a finding about %s only while its cause may be unknown',
  (symptom, traits, leads, held) => {
    const degradation = degraded('call:f', symptom, { knownSeconds: 0, ...traits })
    expect(isHeld(degradation, { steps: [], stated: {}, ...leads })).toBe(held)
  },
)
