import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { openMemoryStorage, TRIGGER_LEASES } from '../../storage/index.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { LeaseExtensions } from './lease-extensions.ts'
import { mergedTriggers, TriggerLeases } from './trigger-leases.ts'

const on = (...events: string[]) =>
  mergedTriggers([JSON.stringify(events.map((event) => ({ event, starts: {} })))])

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const { keys } = openMemoryStorage()
  const stored = new Map<string, string>()
  const state = { reads: 0, extensions: 0, isDown: false }
  const queues = {
    get: (name: string) => ({ config: { triggers: stored.get(name) } }),
    async triggers() {
      state.reads++
      return [...stored].map(([name, triggers]) => ({ name, triggers }))
    },
    update: async (name: string, change: (now: object) => { triggers: string }) =>
      stored.set(name, change({}).triggers),
  } as unknown as QueueRegistry
  const all = () => keys.list(TRIGGER_LEASES, '', 1000 * env.clock.wall())
  async function extend(wanted: readonly string[], _nowMs: number, expiresMs: number) {
    if (state.isDown) throw new Error('down')
    state.extensions++
    const found = (await all()).filter(({ key }) => wanted.includes(key))
    for (const { key, value } of found) await keys.put(TRIGGER_LEASES, key, value, expiresMs)
    return found.map(({ key }) => key)
  }
  const leases = new TriggerLeases({ env, queues, keys: () => keys })
  const node = new LeaseExtensions({ clock: env.clock, queues, leases, table: () => ({ extend }) })
  /** Does what the operation of a worker's renewal does. */
  async function renew(queue: string, worker: string, triggers: string, afterMs = 0) {
    await env.advance(afterMs)
    const lease = { worker, triggers, isOwn: false }
    const before = stored.get(queue)
    if (afterMs > 0 && before && before !== triggers) await node.bridgeOutage(queue, lease, before)
    await node.renew(queue, lease)
  }
  const loseAll = async () => {
    for (const { key } of await all()) await keys.remove(TRIGGER_LEASES, key)
  }
  return { all, env, loseAll, node, renew, state, stored }
}

it('keeps leases that are renewed at different times with one statement in each period', async () => {
  const { all, renew, state } = setUp()
  for (let round = 0; round <= 20; round++) {
    for (let at = 0; at < 100; at++) await renew(`q${at}`, 'a', on('e'), 100)
    if (round === 0) state.reads = 0
    expect(await all()).toHaveLength(100)
  }
  expect(state).toMatchObject({ reads: 0, extensions: 22 })
})

it('ends the triggers of a worker when its lease has expired', async () => {
  const { renew, stored } = setUp()
  await renew('q', 'a', on('old'))
  await renew('q', 'b', on('new'))
  for (let round = 0; round < 5; round++) await renew('q', 'b', on('new'), 10_000)
  expect(stored.get('q')).toBe(on('new', 'old'))
  await renew('q', 'b', on('new'), 10_000)
  expect(stored.get('q')).toBe(on('new'))
})

it("stores a lost lease again, and keeps the other workers' triggers meanwhile", async () => {
  const { all, loseAll, renew, stored } = setUp()
  await renew('q', 'a', on('old'))
  await renew('q', 'b', on('new'))
  await loseAll()
  await renew('q', 'b', on('new'), 10_000)
  expect(await all()).toHaveLength(2)
  expect(stored.get('q')).toBe(on('new', 'old'))
})

it('renews each lease by itself after an extension has failed', async () => {
  const { renew, state } = setUp()
  await renew('q', 'a', on('e'))
  Object.assign(state, { reads: 0, isDown: true })
  await expect(renew('q', 'a', on('e'), 10_000)).rejects.toThrow('down')
  await renew('q', 'a', on('e'), 50)
  expect(state.reads).toBe(1)
})

it('stores a lost lease again at once, although its workflow has kept its triggers', async () => {
  const { all, loseAll, renew } = setUp()
  await renew('q', 'a', on('e'))
  await loseAll()
  await renew('q', 'a', on('e'), 10_000)
  expect(await all()).toHaveLength(1)
})

it("does not let the noted renewal of a crashed worker end its successor's triggers", async () => {
  const { node, renew, stored } = setUp()
  await renew('other', 'c', on('e'))
  await renew('q', 'a', on('old'))
  await renew('other', 'c', on('e'), 10_000)
  await renew('q', 'a', on('old'), 1)
  await renew('q', 'b', on('new'))
  await node.end('q', { worker: 'b', triggers: on('new'), isOwn: false })
  await renew('other', 'c', on('e'), 10_000)
  expect(stored.get('q')).toBe(on('new', 'old'))
})

it('keeps every lease through a freeze of 49 seconds', async () => {
  const { all, env, renew } = setUp()
  for (let round = 0; round < 5; round++) {
    for (const queue of ['first', 'second']) await renew(queue, 'a', on('e'), 1)
    await env.advance(10_000)
  }
  await env.advance(49_000)
  expect(await all()).toHaveLength(2)
})
