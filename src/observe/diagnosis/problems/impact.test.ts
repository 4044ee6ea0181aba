import { expect, it } from 'vitest'
import type { RootCause } from '../causes/root-causes.ts'
import { impactOf } from './impact.ts'

const entry = { kind: 'route', name: 'POST /checkout', service: 'storefront' }

it.each([
  ['orders', "Most requests for 'POST /checkout' of storefront are failing."],
  ['storefront', "Most requests for 'POST /checkout' are failing."],
])('names the service of the entry only if the frozen node has another: %s', (service, impact) => {
  const severity = 'critical'
  const root = {
    finding: { code: 'event_loop_stalled', severity, subject: 'ws://frozen' },
    consequences: [{ code: 'work_failing', severity, subject: entry.name, work: entry, ...entry }],
    path: [entry, { kind: 'route', name: 'POST /orders', service }],
  }
  expect(impactOf(root as unknown as RootCause)).toBe(impact)
})
