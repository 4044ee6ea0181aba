import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { FunctionEntry } from '../../../core/wire/index.ts'
import { createAsking } from './node-queries.ts'

function questions(onAsked?: () => void) {
  const { clock, random } = createVirtualEnv({ seed: 1 })
  let count = 0
  const asking = createAsking<{ readonly count: () => number }>({
    ...{ clock, random, clusterId: 'oak' },
    catalog: { functionsNamed: () => [{ node_id: 'elm' } as FunctionEntry] },
    callNode: async () => String(++count),
    ...(onAsked && { onAsked }),
  })
  return asking
}

it('asks a node once for all who look, and anew after somebody has changed something', async () => {
  const looking = questions()
  expect(await looking.ask('elm', 'count')).toBe(1)
  expect(await looking.ask('elm', 'count')).toBe(1)
  await questions(looking.forget).ask('elm', 'count')
  expect(await looking.ask('elm', 'count')).toBe(2)
})
