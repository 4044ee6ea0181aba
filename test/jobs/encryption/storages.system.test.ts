/** Encryption on real storages, through restarts with other keys. */
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import type { EncryptionOptions, Node, SettingsInput } from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { sampleTests } from '../../support/sampled.ts'
import { inTransaction, newName, poolOf, useDatabase } from '../database-client/database.ts'
import { dumpOf, filesIn } from '../erasure/stored.ts'
import { suspended } from '../workflows/flows.ts'
import { secretOf, withKeys } from './keys.ts'
import { eventually, inSqlite, nodesOn, serve, startWaiting } from './nodes.ts'

const LOOKALIKE = 'mpreg-encrypted:1:k1:AAAA:AAAA'

describe.runIf(isPostgresNeeded)('encryption', () => {
  const database = useDatabase()
  const inPostgres = (): SettingsInput => ({ databaseUrl: database.url, clusterId: newName() })

  describe.each(Object.entries({ inPostgres, inSqlite }))('%s', (_, storage) => {
    if (storage === inSqlite) sampleTests()

    it('finishes and forks runs from before encryption, and from before a rotation', async () => {
      const { start } = nodesOn(storage())
      for (const [at, keys] of [undefined, withKeys('k1'), withKeys('k2', 'k1')].entries()) {
        const node = await start(keys)
        await serve(node).ready
        await startWaiting(node, `run${at}`)
        await node.stop()
      }
      const node = await start(withKeys('k3', 'k2', 'k1'))
      await serve(node).ready
      for (const id of ['run0', 'run1', 'run2']) {
        const run = node.workflows.get('ask', id)
        await run.signal('go', LOOKALIKE)
        expect(await run.result()).toEqual([`input ${id}`, LOOKALIKE])
        const fork = await node.workflows.fork('ask', id, { from: 'go' })
        await fork.signal('go', 2n ** 60n)
        expect(await fork.result()).toEqual([`input ${id}`, 2n ** 60n])
      }
    })

    it('lets an event cancel the run of its key, with a readable reason', async () => {
      const settings = storage()
      const node = await nodesOn(settings).start(withKeys('k1'))
      const options = {
        on: { event: 'said', key: 'key' },
        receives: 'said',
        cancelOn: 'left',
      }
      const cleaned: unknown[] = []
      await node.workflow(
        'chat',
        (run, input) =>
          run
            .waitFor('never')
            .finally(() => run.step('clean up', () => cleaned.push(input) && input)),
        options,
      ).ready
      const data = { key: 'visible-key', text: 'private-marker' }
      await (await node.events.send('said', data)).effects()
      const run = node.workflows.get('chat', data.key)
      await suspended(run)
      expect(await (await node.events.send('left', data)).effects()).toMatchObject([
        { effect: 'cancelled', runId: data.key },
      ])
      const error = "event 'left' has arrived"
      await expect(run.result()).rejects.toThrow(error)
      expect(await run.status()).toMatchObject({ state: 'cancelled', error })
      expect(cleaned).toEqual([data])
      await node.stop()
      const folder = settings.persistenceConfig?.dataDir
      const stored = await (folder ? filesIn(folder) : dumpOf(database.server))
      expect([data.key, data.text].filter((text) => stored.includes(text))).toEqual([data.key])
    })

    it('keeps messages in order and with their attempts while a node has no keys', async () => {
      const { logs, start } = nodesOn(storage())
      const first = await start(withKeys('k1'))
      await first.declareQueue('mails', { maxRetries: 0, requireEncryption: false })
      for (const at of [1, 2]) await first.send('mails', at, { orderKey: 'a' })
      await first.stop()
      const seen: unknown[] = []
      const keyless = await start()
      await keyless.send('mails', 3, { orderKey: 'a' })
      await keyless.send('mails', LOOKALIKE)
      keyless.consume('mails', ({ payload }) => seen.push(payload))
      await logs("lacks the encryption key 'k1'")
      await eventually(() => expect(seen).toEqual([LOOKALIKE]))
      await keyless.stop()
      const last = await start(withKeys('k1'))
      last.consume('mails', ({ payload }) => seen.push(payload))
      await eventually(() => expect(seen).toEqual([LOOKALIKE, 1, 2, 3]))
    })

    it('gives errors, progress, headers and results to hooks, dependents and retries', async () => {
      const node = await nodesOn(storage()).start(withKeys('k1'))
      const text = '€'.repeat(900)
      const failed = Promise.withResolvers<unknown>()
      let fails = true
      await node.declareQueue('work', { maxRetries: 0, enableDeduplication: true })
      node.consume(
        'work',
        async (job) => {
          await job.reportProgress('half')
          if (fails) throw new Error(text, { cause: new Error('why') })
          return [job.payload, job.headers.who, ...(job.results ?? [])]
        },
        { onError() {}, onFailed: failed.resolve },
      )
      const job = await node.submit('work', 'in', { headers: { who: 'Ada' } })
      await expect(node.submit('work', 'in', { headers: { who: 'Ada' } })).rejects.toMatchObject({
        errorCode: 'duplicate_message',
      })
      const next = await node.submit('work', 'next', { after: [job], headers: { who: 'Bob' } })
      for (const one of [job, next])
        await expect(one.result()).rejects.toMatchObject({
          cause: { message: text, cause: { message: 'why' } },
        })
      expect(await job.status()).toMatchObject({ error: text, progress: 'half' })
      expect(await failed.promise).toMatchObject({ payload: 'in' })
      expect(await node.anywhere.queues.deadLetters('work')).toMatchObject([{ payload: 'in' }])
      fails = false
      await job.retry()
      expect(await next.result()).toEqual(['next', 'Bob', ['in', 'Ada']])
    })

    it('pushes values to a subscriber in order, and keeps them while its node has no keys', async () => {
      const { logs, start } = nodesOn(storage())
      const keyFor = ({ tags }: { tags: Record<string, string> }) => tags.tenant
      const first = await start({ ...withKeys('k', 'slow'), keyFor })
      await first.declareQueue('mails', { maxRetries: 0 })
      await first.send('mails', 'Ada')
      await first.stop()
      const seen: unknown[] = []
      const subscribe = (node: Node) =>
        node.queues?.get('mails')?.subscribe({
          subscriberId: 'mailer',
          topicPattern: '#',
          deliver({ payload }) {
            seen.push(payload.parse())
            if (seen.length === 1) throw new TypeError('Ada has no address')
          },
        })
      const keyless = await start()
      subscribe(keyless)
      await logs("lacks the encryption key 'k'")
      await keyless.stop()
      const letters = (node: Node) => node.anywhere.queues.deadLetters('mails')
      const keyed = await start({ ...withKeys('k', 'slow'), keyFor })
      subscribe(keyed)
      await eventually(async () =>
        expect(JSON.stringify(await letters(keyed))).toContain('TypeError: Ada has no address'),
      )
      await keyed.queues?.get('mails')?.pause()
      await keyed.send('mails', 1, { tags: { tenant: 'slow' } })
      await keyed.send('mails', 2)
      await keyed.stop()
      const reader = await start()
      expect(await letters(reader)).toHaveLength(1)
      expect(JSON.stringify(await letters(reader))).not.toMatch(/Ada[ "]/)
      await reader.stop()
      const last = await start({
        current: 'k',
        keys: (id) => (id === 'slow' ? setImmediate(secretOf(id)) : secretOf(id)),
      })
      subscribe(last)
      await last.queues?.get('mails')?.resume()
      await eventually(() => expect(seen).toHaveLength(3))
      expect(seen).toEqual(['Ada', 1, 2])
    })

    it('sends the payload of a schedule', async () => {
      const node = await nodesOn(storage()).start({
        current: 'k',
        keys: async (id) => secretOf(id),
      })
      await node.declareQueue('ticks')
      await node.anywhere.queues.schedule('ticks', 'often', {
        cron: '* * * * * *',
        payload: 'tick',
      })
      expect(await new Promise((end) => node.consume('ticks', ({ payload }) => end(payload)))).toBe(
        'tick',
      )
    })
  })

  it.each([
    ['job_part', 'value', 'job', "AND a.name = 'step/00000000' AND b.name = a.name"],
    ['job_part', 'value', 'job', "AND a.name = 'signal/00000000' AND b.name = a.name"],
    ['message', 'body', 'name', ''],
  ])(
    'refuses ciphertexts that were swapped between runs in %s (%#)',
    async (table, column, id, more) => {
      const { logs, start } = nodesOn(inPostgres())
      const node = await start(withKeys('k1'))
      const ids = [newName(), newName()]
      const worker = serve(node)
      await worker.ready
      for (const one of ids) await startWaiting(node, one)
      await worker.stop()
      for (const one of ids) await node.workflows.get('ask', one).signal('go', one)
      const pattern = `'mpreg-encrypted:1:[^"]+'`
      const swap = `UPDATE mpreg.${table} a
      SET ${column} = regexp_replace(a.${column}, ${pattern}, substring(b.${column} FROM ${pattern}))
      FROM mpreg.${table} b WHERE ARRAY[a.${id}, b.${id}] @> $1 ${more} RETURNING 1`
      expect(await database.sql(swap, [ids])).toHaveLength(2)
      const seen: unknown[] = []
      serve(node, seen)
      await logs('refuses a value that was changed or moved')
      expect(seen).toEqual([])
      await database.sql(swap, [ids])
      for (const one of ids)
        expect(await node.workflows.get('ask', one).result()).toEqual([`input ${one}`, one])
    },
  )

  it("works with only the database, and uses the tenant's key within a transaction", async () => {
    const encryption: EncryptionOptions = {
      current: 'k',
      keyFor: ({ tags }) => tags.tenant,
      keys: async (id) => secretOf(id),
    }
    const place = { databaseUrl: database.url, clusterId: newName() }
    await using client = await connect({ ...place, encryption })
    serve(client)
    await client.work({ forMs: 20_000 })
    const run = await inTransaction(poolOf(database.url), async (transaction) => {
      const started = await client.workflows.start('ask', 'in', {
        tags: { tenant: 'acme' },
        transaction,
      })
      await started.signal('go', 'now', { transaction })
      return started
    })
    await client.work({ forMs: 20_000 })
    expect(await run.result()).toEqual(['in', 'now'])
    const keysUsed = `SELECT DISTINCT substring(value FROM 'mpreg-encrypted:1:(\\w+)') AS key
      FROM mpreg.job_part WHERE job = $1 AND name ~ '^(step|signal)/'`
    expect(await database.sql(keysUsed, [run.id])).toEqual([{ key: 'acme' }])
    await using keyless = await connect(place)
    await expect(keyless.workflows.get('ask', run.id).result()).rejects.toThrow(
      "lacks the encryption key 'acme'",
    )
  })
})
