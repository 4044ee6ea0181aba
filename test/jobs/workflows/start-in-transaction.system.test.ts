/** `startOrSignal` in a transaction of the application. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type * as present from '../../../src/index.ts'
import {
  connect,
  createNode,
  type RunContext,
  type StartOrSignalOptions,
  type WorkflowClient,
} from '../../../src/index.ts'
import { connect as connectToDatabase } from '../../../src/postgres.ts'
import { freePorts } from '../../../src/tools/testing/index.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { startNode } from '../../support/nodes.ts'
import { collectRows } from '../../support/observed-table.ts'
import {
  clientOf,
  inTransaction,
  newName,
  poolOf,
  useDatabase,
} from '../database-client/database.ts'
import { connectionTo, ENTRY, MEMBER } from '../events/worlds.ts'

const QUIET = { onError() {} }
const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 30_000 })
const takeOne = (run: RunContext) => run.waitFor('message')

/** Returns a function that sends a value to the run `a`, and one that also commits. */
function senderOf(
  { workflows }: { readonly workflows: WorkflowClient },
  name: string,
  url: string,
) {
  const pool = poolOf(url)
  const send = (value: unknown, more: Partial<StartOrSignalOptions> = {}) =>
    workflows.startOrSignal(name, value, { id: 'a', signal: 'message', value, ...more })
  const commit: typeof send = (value, more) =>
    inTransaction(pool, (transaction) => send(value, { ...more, transaction }))
  return { commit, pool, send }
}

describe.runIf(isPostgresNeeded)('startOrSignal in a transaction', () => {
  const database = useDatabase()

  async function define(definition: (run: RunContext) => unknown, options = {}) {
    const name = newName()
    const worker = database.node.workflow(name, definition, { ...QUIET, ...options })
    onTestFinished(() => worker.stop())
    await worker.ready
    return { name, ...senderOf(database.node, name, database.url) }
  }

  /** Makes a workflow in a database of its own, which no process then polls. */
  async function withoutNodes() {
    const databaseUrl = await database.another()
    const node = await startNode({ databaseUrl })
    await node.workflow('idle', takeOne).ready
    await node.stop()
    return databaseUrl
  }

  it('counts each run that it begins once', async () => {
    const [name, databaseUrl] = [newName(), await database.another()]
    const { node } = await startMonitored({ databaseUrl })
    onTestFinished(() => node.stop())
    const rows = collectRows(node, ['operation'])
    await node.workflow(name, takeOne).ready
    const { commit, send } = senderOf(node, name, databaseUrl)
    for (const [earlier, start] of [commit, send, commit].entries()) {
      await (await start('hello')).result()
      const starts = rows('run').filter(({ operation }) => operation === 'start')
      expect(starts).toMatchObject([{ name, count: earlier + 1 }])
    }
  })

  it('follows the commit and the rollback, on a node, a client and only the database', async () => {
    await using client = await connect(database.node.url)
    for (const from of [database.node, client, await clientOf(database.url)]) {
      const { name } = await define(takeOne)
      const { commit, pool, send } = senderOf(from, name, database.url)
      const undone = inTransaction(pool, async (transaction) => {
        await send('lost', { transaction })
        throw new Error('undo')
      })
      await expect(undone).rejects.toThrow('undo')
      expect((await from.workflows.get(name, 'a').status()).state).toBe('unknown')
      for (const value of ['first', '\0', 2n ** 60n])
        expect(await (await commit(value)).result()).toBe(value)
      for (const value of ['once', 'twice'])
        expect(await (await commit(value, { signalId: 'same' })).result()).toBe('once')
      await expect(senderOf(from, 'missing', database.url).commit(1)).rejects.toMatchObject({
        name: 'WorkflowNotFoundError',
      })
    }
  })

  it('needs only the right to call signal_prepared', async () => {
    await database.sql(`CREATE ROLE webhook; GRANT USAGE ON SCHEMA mpreg TO webhook;
      GRANT EXECUTE ON FUNCTION mpreg.signal_prepared TO webhook`)
    const { commit, pool } = await define(takeOne)
    await pool.query('SET ROLE webhook')
    expect(await (await commit('hello')).result()).toBe('hello')
  })

  it.each(['completed', 'failed', 'cancelled', 'removed'])(
    'lets the run end as %s meanwhile, and starts the next',
    async (state) => {
      const { name, pool, send } = await define(
        async (run) => {
          const value = await takeOne(run)
          if (value === 'first' && (await run.waitFor('end')) === 'failed')
            throw new Error('broken')
          return value
        },
        { onFailed() {} },
      )
      const first = await send('first')
      await eventually(async () => expect((await first.status()).state).toBe('suspended'))
      const second = await inTransaction(pool, async (transaction) => {
        const run = await send('second', { transaction })
        if (state === 'cancelled') await first.cancel()
        else if (state === 'removed') await database.node.anywhere.queues.purge(`workflow.${name}`)
        else await first.signal('end', state)
        await eventually(async () => expect((await first.status()).state).toBe(state))
        return run
      })
      expect(await second.result()).toBe('second')
    },
  )

  it('comes before the calls that follow it', async () => {
    const { commit, pool, send } = await define(async (run) => {
      const values: unknown[] = []
      for (const step of 'abcd') values.push(await run.waitFor('message', { step }))
      return values
    })
    const run = await inTransaction(pool, async (transaction) => {
      const started = await send(1, { transaction })
      await started.signal('message', 2, { transaction })
      return started
    })
    await send(3)
    await commit(4)
    expect(await run.result()).toEqual([1, 2, 3, 4])
    expect(await (await commit(1, { id: 'b' })).signal('message', 2)).toBe(true)
    expect(await (await commit(1, { id: 'c' })).cancel()).toBe(true)
  })

  it('lets twenty transactions address the same ids in any order', async () => {
    const databaseUrl = await database.another()
    const node = await startNode({ databaseUrl })
    const seen: unknown[] = []
    for (const one of [node, await startNode({ databaseUrl })])
      await one.workflow('each', async (run) => {
        const value = await takeOne(run)
        await run.step('note', () => seen.push(value))
      }).ready
    const sent: string[] = []
    const transactions = Array.from({ length: 20 }, (_, n) => {
      const { pool, send } = senderOf(node, 'each', databaseUrl)
      return inTransaction(pool, async (transaction) => {
        for (const id of ['abc', 'cba', 'bca', 'acb'][n % 4] as string) {
          sent.push(id + n)
          await send(id + n, { id, transaction })
        }
      })
    })
    await Promise.all(transactions)
    await eventually(() => expect(seen.toSorted()).toEqual(sent.toSorted()))
  })

  it.each(['INSERT ON mpreg.job', 'DELETE ON mpreg.pending_signal'])(
    'delivers each committed signal once if its node is killed at %s',
    async (write) => {
      const databaseUrl = await withoutNodes()
      const [port] = await freePorts(1)
      const settings = {
        host: '127.0.0.1',
        port,
        monitoringEnabled: false,
        enableDefaultQueue: true,
        logLevel: 'CRITICAL',
        databaseUrl,
      }
      const child = fork(MEMBER, [ENTRY, JSON.stringify(settings), '0'], { execArgv: [] })
      onTestFinished(() => void child.kill('SIGKILL'))
      await once(child, 'message')
      await using client = await connect(`ws://127.0.0.1:${port}`)
      const { commit, pool, send } = senderOf(client, 'idle', databaseUrl)
      await pool.query(`
      CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(600); END';
      CREATE TRIGGER stall AFTER ${write} FOR EACH ROW EXECUTE FUNCTION stall()`)
      const stalled =
        "FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"
      // The application dies before this transaction commits.
      const dying = await connectionTo(databaseUrl)
      await dying.query('BEGIN')
      await send('lost', { transaction: dying })
      await inTransaction(poolOf(databaseUrl), async (transaction) => {
        await send('committed after the kill', { transaction })
        await commit('committed before the kill')
        await eventually(async () =>
          expect((await pool.query(`SELECT ${stalled}`)).rows.length).toBeGreaterThan(0),
        )
        child.kill('SIGKILL')
        await Promise.all([once(child, 'exit'), dying.end()])
      })
      await eventually(async () => {
        await pool.query(`SELECT pg_terminate_backend(pid) ${stalled}`)
        await pool.query('SET LOCAL lock_timeout = 500; DROP FUNCTION stall CASCADE')
      })

      const seen: unknown[] = []
      const node = await startNode({ databaseUrl })
      node.workflow('idle', async (run) => {
        const value = await takeOne(run)
        await run.step('note', () => seen.push(value))
      })
      await eventually(async () =>
        expect((await pool.query('SELECT FROM mpreg.pending_signal')).rows).toEqual([]),
      )
      await node.workflows.get('idle', 'a').result()
      expect(seen.sort()).toEqual(['committed after the kill', 'committed before the kill'])
    },
  )

  it('is encrypted in the outbox, and can be erased from there', async () => {
    const databaseUrl = await withoutNodes()
    const encryption: present.EncryptionOptions = {
      current: 'k',
      keyFor: ({ tags }) => tags.tenant,
      keys: async (id) => Buffer.alloc(32, id).toString('base64'),
    }
    await using client = await connectToDatabase({ databaseUrl, encryption })
    const { commit, pool } = senderOf(client, 'idle', databaseUrl)
    for (const id of 'abc')
      await commit('secret', { id, tags: { tenant: id }, headers: { note: 'secret' } })
    await commit('second secret')
    await client.erase({ tags: { tenant: 'b' } })
    await client.erase({ workflow: 'idle', id: 'c' })
    await expect(commit('late', { id: 'c' })).rejects.toMatchObject({ errorCode: 'id_taken' })
    const { rows } = await pool.query('SELECT * FROM mpreg.pending_signal')
    expect(rows).toMatchObject([{ job: 'a' }, { job: 'a' }])
    expect(JSON.stringify(rows)).not.toContain('secret')

    const settings = { host: '127.0.0.1', port: 0, monitoringEnabled: false, databaseUrl }
    const node = await createNode(settings, { encryption, logSink() {} })
    onTestFinished(() => node.stop())
    node.workflow('idle', async (run, input) => {
      const values = [input]
      for (const step of 'abc') values.push(await run.waitFor('message', { step }))
      return values
    })
    await node.start()
    const run = await commit('third secret', { tags: { tenant: 'a' } })
    const all = ['secret', 'secret', 'second secret', 'third secret']
    expect(await run.result()).toEqual(all)
    const fork = await client.workflows.fork('idle', 'a', {
      from: 'b',
      replace: true,
      copySignals: true,
    })
    expect(await fork.result()).toEqual(all)
    expect((await client.jobs.list(run.queue, { tags: { tenant: 'a' } })).jobs).toHaveLength(1)
    expect((await client.jobs.list(run.queue)).jobs).toHaveLength(1)
    const parts = JSON.stringify((await pool.query('SELECT value FROM mpreg.job_part')).rows)
    expect(parts).not.toMatch(/secret|mpreg-encrypted:1:k:/)
  })

  it('says to repeat a transaction whose plain starts have met in a deadlock', async () => {
    const { name } = await define(() => 1)
    let begun = 0
    const both = ['ab', 'ba'].map((ids) =>
      inTransaction(poolOf(database.url), async (transaction) => {
        for (const id of ids) {
          await database.node.workflows.start(name, null, { id, transaction })
          begun++
          await eventually(() => expect(begun).toBeGreaterThan(1))
        }
      }).catch((error: unknown) => error),
    )
    expect((await Promise.all(both)).filter(Boolean)).toMatchObject([
      { code: '40P01', message: expect.stringContaining('repeat the transaction') },
    ])
  })
})
