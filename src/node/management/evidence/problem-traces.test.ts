import { expect, it } from 'vitest'
import { createVirtualEnv, POOL_STEP, traceIdOf } from '../../../core/base/index.ts'
import { WorkTable } from '../../../core/telemetry/index.ts'
import { ProblemTraces } from './problem-traces.ts'

it('chooses the request that is stuck in a query, and not one that waits behind it', () => {
  const env = createVirtualEnv({ seed: 1 })
  const { examples } = new WorkTable(env, () => 'web')
  const add = (id: string, ms: number, names: string[]) => {
    const steps = names.map((name) => ({ id: '', name, offset_ms: 40, ms: null, error: '' }))
    examples.add({ id, name: 'checkout', at: env.clock.wall(), ms, error: '', steps })
  }
  add('unexplained', 30_200, [])
  add('stuck', 30_000, ['db:5432'])
  add('queued', 30_100, [`db:5432${POOL_STEP}`])
  const traces = new ProblemTraces({
    clock: env.clock,
    examples,
    keeper: { keepProblemTrace() {} },
  })
  const offered = traces.offer({ kind: 'call', name: 'checkout', since: 0, symptom: 'slow' })
  expect(offered?.bad).toBe(traceIdOf('stuck'))
})
