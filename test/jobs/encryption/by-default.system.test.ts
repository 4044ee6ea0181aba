/** A process with a current key requires encryption, without any option. */
import { describe, expect, it } from 'vitest'
import { isEncryptionError } from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { filesIn } from '../erasure/stored.ts'
import { withKeys } from './keys.ts'
import { eventually, inSqlite, nodesOn, serve, startWaiting } from './nodes.ts'

const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'accepted',
    (error) => (isEncryptionError(error) ? 'refused' : String(error)),
  )

it('stores no publication in plain text', async () => {
  const settings = inSqlite()
  const node = await nodesOn(settings).start(withKeys('k1'))
  node.publish('orders.paid', 'private marker')
  await node.stop()
  expect(
    (await filesIn(String(settings.persistenceConfig?.dataDir))).includes('private marker'),
  ).toBe(false)
})

describe.runIf(isPostgresNeeded)('a process with a current key', () => {
  const database = useDatabase()
  const inPostgres = () => ({ databaseUrl: database.url, clusterId: newName() })

  it.each(Object.entries({ inPostgres, inSqlite }))(
    'closes old and new queues to plain work, and finishes their older work %s',
    async (_, storage) => {
      const { start } = nodesOn(storage())
      const before = await start()
      await serve(before).ready
      await startWaiting(before, 'plain')
      for (const name of ['old', 'chosen']) await before.declareQueue(name, { maxRetries: 0 })
      await before.send('old', 'older')
      const failing = before.consume('old', () => Promise.reject(new Error('not yet')))
      await eventually(() =>
        expect(before.queues?.get('old')?.statistics().messages_failed).toBe(1),
      )
      await failing.stop()
      await before.declareQueue('chosen', { requireEncryption: false })
      await before.stop()

      const node = await start(withKeys('k1'))
      await serve(node).ready
      await node.declareQueue('new')
      await node.declareQueue('open', { requireEncryption: false })
      await node.declareQueue('open')
      await node.workflow('mail', () => null, { on: 'asked' }).ready
      await node.workflows.get('ask', 'plain').signal('go', 1)
      expect(await node.workflows.get('ask', 'plain').result()).toEqual(['input plain', 1])
      expect(await node.queues?.get('old')?.durably.redrive()).toBe(1)
      const redriven = Promise.withResolvers<unknown>()
      node.consume('old', (payload) => redriven.resolve(payload))
      expect(await redriven.promise).toBeDefined()
      await node.stop()

      const keyless = await start()
      const calls = {
        old: keyless.send('old', 1),
        new: keyless.send('new', 1),
        run: keyless.workflows.start('ask', 1),
        event: keyless.events.send('asked', 1),
        idleEvent: keyless.events.send('unheard', 1),
        chosen: keyless.send('chosen', 1),
        open: keyless.send('open', 1),
      }
      expect(await Promise.all(Object.values(calls).map(outcomeOf))).toEqual([
        ...Array(5).fill('refused'),
        ...Array(2).fill('accepted'),
      ])
    },
  )

  it('closes a queue that a replica without keys creates later', async () => {
    const { start } = nodesOn(inPostgres())
    await start(withKeys('k1'))
    const keyless = await start()
    await keyless.declareQueue('later')
    await eventually(async () => expect(await outcomeOf(keyless.send('later', 1))).toBe('refused'))
  })

  it('closes only its own queues if it is a worker without a node', async () => {
    const place = inPostgres()
    const before = await nodesOn(place).start()
    for (const name of ['own', 'foreign']) await before.declareQueue(name)
    await before.workflow('mail', () => null, { on: 'asked' }).ready
    await before.stop()
    await using worker = await connect({ ...place, encryption: withKeys('k1') })
    worker.consume('own', () => {})
    worker.workflow('mail', () => null, { on: 'asked' })
    await worker.work({ forMs: 5_000 })
    await using keyless = await connect(place)
    const calls = [
      keyless.send('own', 1),
      keyless.workflows.start('mail', 1),
      keyless.events.send('unheard', 1),
      keyless.send('foreign', 1),
    ]
    expect(await Promise.all(calls.map(outcomeOf))).toEqual([
      ...Array(3).fill('refused'),
      'accepted',
    ])
  })
})
