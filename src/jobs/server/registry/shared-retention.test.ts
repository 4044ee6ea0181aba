import { expect, it, vi } from 'vitest'
import type { PostgresQueueStore } from '../../storage/index.ts'
import { SharedRetention } from './shared-retention.ts'

it.each([
  ['nodes', {}, []],
  ['workers', {}, []],
  ['nodes', { countMax: 5 }, [['nodes', '{"seconds":2592000,"countMax":5}']]],
  ['workers', { countMax: 5 }, [['workers', '{"seconds":2592000,"countMax":5}']]],
] as const)('keeps the stored time of the %s for one with %j', async (kind, own, writes) => {
  const storeRetention = vi.fn()
  const retention = new SharedRetention(kind, own)
  const stored = JSON.stringify({ [kind]: { seconds: 2_592_000 } })
  await retention.update(stored, { storeRetention } as unknown as PostgresQueueStore['jobs'])
  expect(retention.settings.seconds).toBe(2_592_000)
  expect(storeRetention.mock.calls).toEqual(writes)
})
