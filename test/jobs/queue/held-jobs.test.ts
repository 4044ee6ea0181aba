import { describe } from 'vitest'
import { sampleTests } from '../../support/sampled.ts'
import { heldJobPromises } from './held-jobs.ts'

describe('a queue in memory', { timeout: 300_000 }, () => heldJobPromises(() => ({})))

describe('a queue in SQLite', { timeout: 300_000 }, () => {
  sampleTests()
  heldJobPromises((dataDir) => ({
    persistenceConfig: { mode: 'sqlite', dataDir, sqliteSynchronous: 'OFF' },
  }))
})
