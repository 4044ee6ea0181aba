/** PostgreSQL stores the results of a worker together, although their keys may differ. */
import { expect, it } from 'vitest'
import { encryptedJobs } from '../../../src/jobs/server/front/encryption/encrypted-jobs.ts'
import type { JobCompletion } from '../../../src/jobs/server/front/jobs/job-store.ts'

it("stores the other results of a batch while one tenant's key is late", async () => {
  const lookup = Promise.withResolvers<void>()
  const stored: string[] = []
  const engine = {
    steps: {},
    signals: {},
    completeAll: async (all: JobCompletion[]) => all.map(({ result }) => stored.push(result) > 0),
  }
  const keys = {
    async encryptOrGiveBack(given: JobCompletion) {
      if (given.id === 'slow') await lookup.promise
      return given.id === 'missing' ? undefined : { ...given, result: `encrypted ${given.id}` }
    },
  }
  const state = { cipher: { readsPastLateKeys: true } }
  const parts = [engine, state, keys] as unknown as Parameters<typeof encryptedJobs>
  const outcomes = encryptedJobs(...parts).completeAll?.(
    ['slow', 'missing', 'quick'].map((id) => ({
      id,
      consumer: 'c',
      attempt: 1,
      result: '1',
      token: undefined,
    })),
  )
  await new Promise((resolve) => setImmediate(resolve))
  expect(stored).toEqual(['encrypted quick'])
  lookup.resolve()
  expect(await outcomes).toEqual([true, false, true])
  expect(stored).toEqual(['encrypted quick', 'encrypted slow'])
})
