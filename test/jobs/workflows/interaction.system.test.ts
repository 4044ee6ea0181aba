/** Requests, timeouts and checkpoints with other processes and clients. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { RunRequestError } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import {
  clientOf,
  inTransaction,
  newName,
  poolOf,
  useDatabase,
} from '../database-client/database.ts'

const TIMED_OUT = { details: { timedOut: true } }

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()

  it('the database client sends requests, and sets timeouts also in a transaction', async () => {
    const [{ workflows }, name] = [await clientOf(database.url), newName()]
    await using worker = database.node.workflow(name, async (run) => {
      await run.answer('ask', (n) => 2 * Number(n), { refuse: (n) => n === 0 && 'zero' })
    })
    await worker.ready
    const run = await workflows.start(name, null)
    await expect(run.request('ask', 0)).rejects.toBeInstanceOf(RunRequestError)
    expect(await run.request('ask', 21)).toBe(42)
    const timed = [
      await workflows.start(name, null, { timeoutMs: 100 }),
      await workflows.startOrSignal(name, null, { timeoutMs: 100, id: 'a', signal: 'x', value: 1 }),
      await inTransaction(poolOf(database.url), (transaction) =>
        workflows.start(name, null, { timeoutMs: 100, transaction }),
      ),
    ]
    for (const one of timed) await expect(one.result()).rejects.toMatchObject(TIMED_OUT)
  })

  it('a redriven run has its timeout, even if its job has been pruned', async () => {
    const [{ node }, name] = [database, newName()]
    let tries = 0
    await using _ = node.workflow(
      name,
      (run) => (++tries === 1 ? Promise.reject(new Error('broken')) : run.waitFor('never')),
      { onError() {} },
    )
    const run = await node.workflows.start(name, null, { timeoutMs: 2_000 })
    await expect(run.result()).rejects.toThrow('broken')
    await poolOf(database.url).query('DELETE FROM mpreg.job WHERE name = $1', [run.id])
    expect(await node.anywhere.queues.redrive(run.queue)).toBe(1)
    const again = node.workflows.get(name, run.id)
    await expect(again.result({ timeoutMs: 10_000 })).rejects.toMatchObject(TIMED_OUT)
  })

  it('a step goes on from its checkpoint after a kill -9', async () => {
    const { node } = database
    await node.declareQueue('workflow.count', { defaultVisibilityTimeoutSeconds: 2 })
    const run = await node.workflows.start('count', null)
    const start = (mode: string) => {
      const program = new URL('./checkpoint-process.ts', import.meta.url)
      const child = fork(program, [node.url, mode], { execArgv: [] })
      onTestFinished(() => void child.kill('SIGKILL'))
      return child
    }
    expect(await once(start('die'), 'exit')).toEqual([null, 'SIGKILL'])
    start('live')
    expect(await run.result()).toBe(6)
  })
})
