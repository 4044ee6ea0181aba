import { expect, it, vi } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { Erasures, type ErasuresDeps } from '../../../src/jobs/server/erasure/erasures.ts'

it('continues an erasure that a replica could not finish at its start as soon as it may', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const order = {
    request: { target: { tags: { customer: 'c' } } },
    savedMs: 1000 * env.clock.wall(),
    stage: { is: 'erased', recordId: 'r' },
  }
  const keys = {
    page: async (_: string, after: string) =>
      after ? [] : [{ key: 'a', value: JSON.stringify(order) }],
    remove: vi.fn(),
  }
  const host = { isShared: true, keys: () => keys, isAudited: async () => true }
  const erasures = new Erasures({ env, host, jobs: {} } as unknown as ErasuresDeps)
  erasures.start()
  await env.advance(14_000)
  expect(keys.remove).not.toHaveBeenCalled()
  await env.advance(3_000)
  expect(keys.remove).toHaveBeenCalledOnce()
  erasures.close()
})
