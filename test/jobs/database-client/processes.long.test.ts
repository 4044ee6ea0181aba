/** The slow cases of `processes.system.test.ts`. */
import { spawn } from 'node:child_process'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, it, onTestFinished } from 'vitest'
import { isPgBouncerNeeded } from '../../node/storage/pgbouncer.ts'
import { checkColdHandlers } from './cold-handlers.ts'
import { useDatabase } from './database.ts'

describe.runIf(isPgBouncerNeeded)('the database client', () => {
  const database = useDatabase()

  it('starts 200 runs from cold handlers in 20 processes, with one connection each', () =>
    checkColdHandlers(database, 20))

  it('lets the server close the connection of a frozen process, and works afterwards', async () => {
    await database.node.workflow('import', (_, input) => input).ready
    const args = [
      path.join(import.meta.dirname, 'handler.ts'),
      `${database.url}?application_name=frozen`,
    ]
    const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    onTestFinished(() => void child.kill('SIGKILL'))
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    const sessions = () =>
      database.sql("SELECT FROM pg_stat_activity WHERE application_name = 'frozen'")
    child.stdin.write('before\n')
    expect((await lines.next()).value).toContain('before')
    child.kill('SIGSTOP')
    expect(await sessions()).toHaveLength(1)
    await expect.poll(sessions, { interval: 1_000, timeout: 120_000 }).toEqual([])
    child.stdin.write('after\n')
    child.kill('SIGCONT')
    expect((await lines.next()).value).toContain('after')
  })
})
