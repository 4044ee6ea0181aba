import { describe } from 'vitest'
import { inMemory, inSqlite } from '../model/local-subjects.ts'
import { keepsTheLifeCycle } from './pairs.ts'

describe('a queue in memory', () => keepsTheLifeCycle(inMemory))
describe('a queue in SQLite', () => keepsTheLifeCycle(inSqlite))
