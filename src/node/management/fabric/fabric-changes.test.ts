import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { ClusterEdge, NodeRow } from '../../../core/wire/index.ts'
import { createMemoryData, openMemoryStorage } from '../../../jobs/storage/index.ts'
import { createEventRing } from '../common/event-ring.ts'
import { FabricChanges } from './fabric-changes.ts'

describe('the changes that a node notes', () => {
  it('are nodes that start, restart, vanish, return, leave and change their version, and links between clusters', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const data = createMemoryData()
    const old = env.random.ulid()
    await env.advance(60_000)
    const rows = new Map<string, NodeRow>()
    const instances = new Map<string, string>()
    const edge = {
      source_cluster: 'elm',
      target_cluster: 'oak',
      latency_ms: null,
      since: null,
      known_by: 'link',
    } as const
    let status: ClusterEdge['status'] = 'up'
    const node = (id: string, more: Partial<NodeRow> = {}) =>
      rows.set(id, {
        node_id: id,
        name: id,
        cluster_id: 'oak',
        status: 'healthy',
        version: '1',
        ...more,
      } as NodeRow)
    const create = () =>
      new FabricChanges({
        env,
        table: { rows: () => [...rows.values()], row: (id) => rows.get(id) },
        catalog: { instanceOf: (id) => instances.get(id) },
        problems: { observe: () => () => {}, present: () => [], past: () => [] },
        events: createEventRing(env),
        edges: () => [{ ...edge, status }],
      })
    const changes = create()
    await changes.start(openMemoryStorage(data))
    /** What it notes of a change, a while after the one before. */
    async function noted(change: () => void): Promise<string[]> {
      await env.advance(70_000)
      const since = env.clock.wall()
      change()
      await env.advance(10_000)
      return changes.between(since - 1, since + 10).map(({ text }) => text)
    }
    const start = (id: string) => instances.set(id, env.random.ulid())

    node('a')
    instances.set('a', old)
    await env.advance(10_000)
    expect(changes.between(0, env.clock.wall())).toEqual([])
    expect(await noted(() => void [node('b'), start('b')])).toEqual(['b started.'])
    expect(await noted(() => void [start('a'), start('b')])).toEqual(['2 nodes were restarted.'])
    expect(await noted(() => node('a', { version: '2' }))).toEqual(['a runs version 2 now.'])
    expect(await noted(() => node('b', { status: 'unavailable' }))).toEqual(['b vanished.'])
    expect(await noted(() => node('b'))).toEqual(['b is back.'])
    expect(await noted(() => rows.delete('b'))).toEqual(['b left.'])
    expect(await noted(() => (status = 'down'))).toEqual(['Clusters elm and oak lost their link.'])
    const all = changes.between(0, env.clock.wall())
    changes.stop()

    const next = create()
    await next.start(openMemoryStorage(data))
    expect(next.between(0, env.clock.wall())).toEqual(all)
    next.stop()
    expect(env.pendingTimers).toBe(0)
  })
})
