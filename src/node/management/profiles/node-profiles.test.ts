import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { NodeProfiles } from './node-profiles.ts'

it.each(['cpu', 'heap'] as const)('begins no automatic %s profile while starved', async (kind) => {
  const env = createVirtualEnv({ seed: 1, startWall: 1_000 })
  const running = {
    ...{ fabric: {}, remote: {} },
    host: { env, settings: { clusterId: 'shop', profiling: true } },
    stalls: { stalls: () => [{ at: 990, ms: 3_000, cpu_wait_ms: 2_800 }] },
  }
  const profiles = new NodeProfiles(running as never, { details: { name: 'a' } } as never)
  expect(await profiles.answers.takeProfile({ kind }, 'shop')).toEqual({
    refusal: 'the node is starved of CPU time',
  })
})
