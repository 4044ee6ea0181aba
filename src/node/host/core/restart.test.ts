import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { DrainState } from '../../../core/wire/index.ts'
import { Drain } from './drain.ts'
import { Restart } from './restart.ts'

/** Creates a node that has one call to finish, and records each time it is stopped. */
function node() {
  const env = createVirtualEnv({ seed: 1 })
  const left: DrainState['left'] = [{ what: 'running call of long', count: 1 }]
  const drain = new Drain({
    clock: env.clock,
    executor: { requests: () => [] },
    systems: { takeOut: () => {}, unfinished: () => left },
    isBuiltin: () => false,
    clients: () => 0,
  })
  const stops: number[] = []
  const signal = { isStopping: false }
  const restart = new Restart({
    ...{ env, drain, supervisor: 'systemd', isStopping: () => signal.isStopping },
    end: async () => void stops.push(env.clock.monotonic()),
  })
  return { drain, env, restart, signal, stops }
}

it('ends the process at the deadline of the latest restart request, and not before', async () => {
  const { drain, env, restart, stops } = node()
  restart.begin(60_000)
  await env.advance(1_000)
  restart.begin(5_000)
  await env.advance(4_000)
  // If the node were stopped now, the remaining work would still get time to finish.
  expect([stops.length, drain.hasLeftService]).toEqual([0, false])
  await env.advance(2_000)
  expect([stops.length, drain.hasLeftService]).toEqual([1, true])
  await env.advance(60_000)
  expect(stops).toHaveLength(1)
})

it('cancels the restart when the node is put back into service', async () => {
  const { drain, env, restart, stops } = node()
  restart.begin(30_000)
  await env.advance(2_000)
  expect(drain.state()).toMatchObject({ restarting: true })
  drain.set(false)
  await env.advance(60_000)
  expect(stops).toEqual([])
  drain.set(true)
  expect(drain.state()).not.toHaveProperty('restarting')
})

it('does not restart a node that was deliberately stopped in the meantime', async () => {
  const { env, restart, signal, stops } = node()
  restart.begin(30_000)
  await env.advance(2_000)
  signal.isStopping = true
  await env.advance(60_000)
  expect(stops).toEqual([])
})
