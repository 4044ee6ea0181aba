import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { StatusBody } from '../../../core/wire/index.ts'
import { STATUS_NAMES_MAX, STATUSES_UNLISTED_MAX } from './constants.ts'
import { StatusTable } from './status-table.ts'

const status = (server_url: string, more: Partial<StatusBody> = {}): StatusBody => ({
  what: 'STATUS',
  server_url,
  cluster_id: 'c',
  ...more,
})

function table(listed: ReadonlySet<string> = new Set()) {
  const env = createVirtualEnv({ seed: 1 })
  return {
    env,
    statuses: new StatusTable({ clock: env.clock, isListed: (nodeId) => listed.has(nodeId) }),
  }
}

describe('the peer status table', () => {
  it.each([
    ['a status that was held up', [0, -40, 0], [0, 0, 0]],
    ['a clock that is set back a little', [0, -40, -40], [0, 0, -40]],
    ['a clock that is set back to before its last status', [0, -360, -360], [0, -360, -360]],
    ['a clock that is set forward', [0, 40, 40], [0, 40, 40]],
  ])('measures the offset of %s', async (_, seeming, measured) => {
    const { env, statuses } = table()
    const offsets: (number | undefined)[] = []
    for (const seconds of seeming) {
      await env.advance(60_000)
      const stored = statuses.set(status('a', { timestamp: env.clock.wall() + seconds })).status
      offsets.push(statuses.clockOffsetSeconds(stored))
    }
    expect(offsets).toEqual(measured)
  })

  it('keeps the time at which a peer was first found disconnected, and its last known status', async () => {
    const { env, statuses } = table()
    statuses.set(status('a', { funs: ['f'], locs: ['cpu'], active_clients: 4, instance_id: 'i' }))
    await env.advance(1000)
    statuses.markDisconnected('a', 'c')
    await env.advance(1000)
    statuses.markDisconnected('a', 'c')
    const found = statuses.get('a')
    expect(found).toMatchObject({
      status: 'disconnected',
      timestamp: 1_700_000_001,
      funs: ['f'],
      locs: ['cpu'],
      active_clients: 0,
      instance_id: 'i',
      metrics: { disconnected: true },
    })
    expect(found && statuses.ageSeconds(found)).toBe(1)
  })

  it("measures ages from the time of receipt, regardless of the sender's clock", async () => {
    const { env, statuses } = table()
    const { status: heard } = statuses.set(status('a', { timestamp: 5 }))
    env.shiftWall(-600)
    await env.advance(1500)
    expect(heard.timestamp).toBe(5)
    expect(statuses.ageSeconds(heard)).toBe(1.5)
  })

  it('detects a restart only when both the old and the new process id are known', () => {
    const { statuses } = table(new Set(['a']))
    expect(statuses.set(status('a')).restarted).toBe(false)
    expect(statuses.set(status('a', { instance_id: 'i1' })).restarted).toBe(false)
    expect(statuses.set(status('a')).restarted).toBe(false)
    expect(statuses.set(status('a', { instance_id: 'i2' })).restarted).toBe(true)
    expect(statuses.snapshot().restarts_total).toBe(1)
  })

  it('keeps only the latest few peers that are neither linked nor in the directory, and keeps all others', () => {
    const listed = new Set(['kept'])
    const { statuses } = table(listed)
    statuses.set(status('kept'))
    for (let i = 0; i < STATUSES_UNLISTED_MAX + 50; i++) statuses.set(status(`n${i}`))
    expect(statuses.snapshot()).toMatchObject({
      peers: STATUSES_UNLISTED_MAX + 1,
      unlisted: STATUSES_UNLISTED_MAX,
      forgotten_total: 50,
    })
    expect(statuses.get('n49')).toBeUndefined()
    expect(statuses.get('n50')).toBeDefined()
    expect(statuses.get('kept')).toBeDefined()
  })

  it('stores only the status fields that the protocol defines, and limits the number of names', () => {
    const { statuses } = table()
    const { status: heard } = statuses.set(
      status('a', {
        funs: Array.from({ length: STATUS_NAMES_MAX + 5 }, String),
        metrics: { other_messages: 1, junk: 'x' },
      }),
    )
    expect(heard.funs).toHaveLength(STATUS_NAMES_MAX)
    expect(heard.metrics).toEqual({ other_messages: 1 })
  })
})
