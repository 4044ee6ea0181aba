import { expect, it, vi } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import { SurgeFindings } from './surge-findings.ts'

it.each([
  [0, false],
  [10, false],
  [30, true],
])('follows a surge only once it has lasted for a whole interval: %i s', (age, isFollowed) => {
  const env = createVirtualEnv({ seed: 1 })
  const rows = vi.fn(() => new Promise<never>(() => {}))
  const work = { rows, stepsByCaller: rows }
  const surges = new SurgeFindings({ env, clusterId: 'a', work, problems: { verdict: 'healthy' } })
  const surge: Partial<Finding> = {
    code: 'work_surged',
    hasSurged: true,
    since: env.clock.wall() - age,
    work: { kind: 'call', name: 'quote' },
  }
  surges.attach([surge as Finding])
  expect(rows.mock.calls.length > 0).toBe(isFollowed)
})
