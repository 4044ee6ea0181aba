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

it.each(['slow', 'failed'])('shows a %s dependency in the work that has used it', (symptom) => {
  const env = createVirtualEnv({ seed: 1 })
  const { examples } = new WorkTable(env, () => 'web')
  const add = (id: string, ms: number, step: { name: string; ms: number; error?: string }) => {
    const steps = [{ id: '', offset_ms: 0, error: '', ...step }]
    examples.add({ id, name: 'checkout', at: env.clock.wall(), ms, error: '', steps })
  }
  add('of another server', 9_000, { name: 'mail:25', ms: 9_000, error: 'ECONNRESET' })
  add('slow by itself', 9_000, { name: 'db:5432', ms: 2 })
  add('slow', 5_000, { name: 'db:5432', ms: 4_900 })
  add('failed', 1_200, { name: 'db:5432', ms: 2, error: 'ECONNRESET' })
  add('good', 4, { name: 'db:5432', ms: 2 })
  const keeper = { keepProblemTrace() {} }
  const traces = new ProblemTraces({ clock: env.clock, examples, keeper })
  expect(traces.offer({ kind: 'dependency', name: 'db:5432', since: 0, symptom })).toEqual({
    bad: traceIdOf(symptom),
    good: traceIdOf('good'),
  })
})
