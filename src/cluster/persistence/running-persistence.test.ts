import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { createMemoryData, openMemoryStorage } from '../../jobs/storage/index.ts'
import type { FabricHost, SystemHost } from '../contract/index.ts'
import { CATALOG_KINDS } from '../fabric/index.ts'
import { createPersistence } from './running-persistence.ts'

it('the stored catalog of a node stays fresh, even after idle hours and at shutdown', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const storage = openMemoryStorage(createMemoryData())
  const persistence = createPersistence({
    ...{ env, storage: () => storage, exchange: { backlog: {} } },
    settings: { persistenceConfig: { mode: 'memory' }, fabricCatalogTtlSeconds: 120 },
  } as unknown as SystemHost)
  const empty = Object.fromEntries(CATALOG_KINDS.map((kind) => [kind, []]))
  // Renewing the TTL of entries does not count as a change.
  const snapshotDocument = (now: number) => ({ generated_at: now, ...empty })
  persistence.join?.({
    ...{ nodeId: 'ws://a', catalog: { generation: 1, snapshotDocument } },
  } as unknown as FabricHost)
  await persistence.start?.()
  const ageSeconds = async () => {
    const text = await storage.keys.get('mpreg:fabric', 'fabric.catalog.snapshot', 0)
    return env.clock.wall() - JSON.parse(text ?? '{}').generated_at
  }
  await env.advance(4 * 3_600_000 + 59_000)
  expect(await ageSeconds()).toBeLessThan(120)
  persistence.drain?.()
  await env.advance(0)
  expect(await ageSeconds()).toBe(0)
  expect(env.pendingTimers).toBe(0)
})
