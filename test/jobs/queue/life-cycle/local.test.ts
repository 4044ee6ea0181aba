import { describe } from 'vitest'
import { sampleTests } from '../../../support/sampled.ts'
import { inMemory, inSqlite } from '../model/local-subjects.ts'
import { keepsTheLifeCycle } from './pairs.ts'

describe('a queue in memory', () => keepsTheLifeCycle(inMemory))
describe('a queue in SQLite', () => {
  sampleTests()
  keepsTheLifeCycle(inSqlite)
})
