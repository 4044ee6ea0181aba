import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { ConnectionEvents, type LostWhy } from './connection-events.ts'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const events = new ConnectionEvents({ clock: env.clock, log: env.log, nodeId: 'ws://self' })
  const link = { node_url: 'ws://b', cluster_id: 'alpha', link: 'dialed' } as const
  return {
    env,
    come: (instance_id = 'one') =>
      events.publish({ type: 'connection_established', ...link, instance_id }),
    go: (why: LostWhy = 'closed') =>
      events.publish({ type: 'connection_lost', ...link, why, code: 1006, reason: '' }),
    flaps: () => events.reconnects()[0]?.reconnects_10m,
    crashRestarts: () => events.reconnects()[0]?.crash_restarts_at,
    reconnects: () => events.reconnects()[0]?.reconnects,
    returned: () => events.reconnects()[0]?.returned_at,
  }
}

describe('the history of a link', () => {
  it('counts a flap when the link breaks without a goodbye and the same process reconnects', () => {
    const { come, flaps, go } = setUp()
    come()
    for (let i = 0; i < 3; i++) {
      go()
      come()
    }
    expect(flaps()).toBe(3)
  })

  it('does not count links that were closed on purpose, or a process that was restarted', () => {
    const { come, flaps, go, reconnects } = setUp()
    come()
    for (const why of ['goodbye', 'dropped', 'stopping'] as const) {
      go(why)
      come()
    }
    go()
    come('two')
    expect(flaps()).toBe(0)
    expect(reconnects()).toBe(4)
  })

  it('records when a replaced process returns, which means that two processes share one URL', () => {
    const { come, go, returned } = setUp()
    for (const instance of ['one', 'two', 'three']) {
      come(instance)
      go('restarted')
    }
    expect(returned()).toHaveLength(0)
    for (const instance of ['two', 'three', 'two']) {
      come(instance)
      go('restarted')
    }
    expect(returned()).toHaveLength(3)
  })

  it('resets the flap count when the peer restarts', () => {
    const { come, flaps, go } = setUp()
    come()
    go()
    come()
    go('goodbye')
    come('two')
    expect(flaps()).toBe(0)
    go()
    come('two')
    expect(flaps()).toBe(1)
  })

  it('lists the restarts that followed a crash, until a process says goodbye', async () => {
    const { come, crashRestarts, env, go } = setUp()
    come('one')
    go('closed')
    come('one')
    expect(crashRestarts()).toEqual([])
    go('closed')
    come('two')
    const first = env.clock.wall()
    await env.advance(1_000)
    go('restarted')
    come('three')
    expect(crashRestarts()).toEqual([first, env.clock.wall()])
    go('goodbye')
    come('four')
    expect(crashRestarts()).toEqual([])
    for (let i = 0; i < 100; i++) {
      go()
      come(String(i))
    }
    expect(crashRestarts()).toHaveLength(32)
  })

  it('expires entries after 10 minutes, and keeps a limited number', async () => {
    const { come, env, flaps, go } = setUp()
    come()
    for (let i = 0; i < 100; i++) {
      go()
      come()
    }
    expect(flaps()).toBe(32)
    await env.advance(601_000)
    expect(flaps()).toBe(0)
  })
})
