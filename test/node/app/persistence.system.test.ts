/** Tests a node that keeps its state across restarts. */
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { functionSample } from '../../support/catalog-entries.ts'
import { openInThread } from '../storage/in-thread.ts'

let directory: string
const running: Node[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-persistence-'))
})
afterEach(async () => {
  for (const node of running.splice(0)) await node.stop()
  rmSync(directory, { recursive: true })
})

async function start(more: SettingsInput = {}): Promise<Node> {
  const persistenceConfig = { mode: 'sqlite', dataDir: directory } as const
  const node = await createNode({
    port: 0,
    name: 'keeper',
    clusterId: 'alpha',
    enableDefaultQueue: true,
    logLevel: 'CRITICAL',
    persistenceConfig,
    ...more,
  })
  running.push(node)
  await node.start()
  return node
}

async function stop(node: Node): Promise<void> {
  running.splice(running.indexOf(node), 1)
  await node.stop()
}

async function persistence({ monitoringUrl }: Node): Promise<Record<string, unknown>> {
  const { persistence_snapshots } = (await (
    await fetch(`${monitoringUrl}/metrics/persistence`)
  ).json()) as Record<string, Record<string, unknown>>
  return persistence_snapshots ?? {}
}

describe('a node with a storage', () => {
  it('starts even if some stored entries are damaged, and delivers every intact message', async () => {
    const before = await start()
    await before.call('queue_create', 'jobs')
    for (let n = 0; n < 6; n++) await before.call('queue_send', 'jobs', { n })
    await before.call('queue_schedule', 'jobs', 'daily', '0 0 * * *', {})
    await stop(before)
    const db = new DatabaseSync(join(directory, 'mpreg.sqlite'))
    db.exec(`UPDATE message SET body = replace(body, '["', '[""') WHERE body LIKE '%{"n":1}'`)
    db.exec(`UPDATE message SET body = replace(body, '{"n":', '{"n"') WHERE body LIKE '%{"n":3}'`)
    db.exec(`UPDATE queue SET config = '{"max_size" 1}'`)
    db.exec(`UPDATE pair SET value = '[' || value WHERE namespace = 'queue.schedules'`)
    db.exec(
      `INSERT INTO pair (namespace, key, value) VALUES ('problems', 'a', '{"id" 1}'), ('changes', 'b', '{')`,
    )
    db.close()
    const after = await start()
    const messages = (await after.call('queue_receive', 'jobs', 10)) as readonly {
      readonly payload: unknown
    }[]
    expect(messages.map(({ payload }) => payload)).toEqual([0, 2, 4, 5].map((n) => ({ n })))
  })

  it('restores its queues, messages and dead letters after a restart', async () => {
    const before = await start()
    const sender = await connect(before.url)
    await sender.call('queue_create', 'jobs', { max_retries: 0 })
    await sender.call('queue_send', 'jobs', { n: 1 })
    await sender.call('queue_send', 'jobs', 'bad')
    await sender.call('queue_send', 'jobs', { n: 2 })
    type Received = { message_id: string; payload: unknown }
    const [first, bad] = (await sender.call('queue_receive', 'jobs', 2)) as Received[]
    await sender.call('queue_ack', 'jobs', first?.message_id)
    await sender.call('queue_nack', 'jobs', bad?.message_id)
    await sender.close()
    await stop(before)

    const after = await start()
    const receiver = await connect(after.url)
    expect(await receiver.call('queue_info', 'jobs')).toMatchObject({
      config: { max_retries: 0 },
      statistics: { current_queue_size: 1, dead_letters: 1 },
    })
    expect(await receiver.call('queue_receive', 'jobs', 9)).toMatchObject([{ payload: { n: 2 } }])
    expect(await receiver.call('queue_dead_letters', 'jobs')).toMatchObject([
      { message: { payload: 'bad' }, reason: 'Max retries exceeded' },
    ])
    await receiver.close()
  })

  it('knows the nodes of the fabric and their route keys immediately after a restart', async () => {
    const now = Date.now() / 1000
    const owner = { cluster_id: 'beta', node_id: 'ws://127.0.0.1:9' }
    const catalog = {
      generated_at: now,
      queues: [
        { ...owner, queue_name: 'theirs', advertised_at: now, ttl_seconds: 300 },
        { ...owner, queue_name: 'expired', advertised_at: now - 400, ttl_seconds: 300 },
        'no entry',
      ],
    }
    const key = { key_id: 'k1', public_key: 'ab'.repeat(32), added_at: now, expires_at: null }
    const keys = { generated_at: now, clusters: { beta: { primary_key_id: 'k1', keys: [key] } } }
    const earlier = openInThread({
      directory,
      filename: 'mpreg.sqlite',
      node: 'keeper',
      synchronous: 'FULL',
      writeAheadLog: true,
    })
    earlier.now.keys.put('mpreg:fabric', 'fabric.catalog.snapshot', JSON.stringify(catalog), null)
    earlier.now.keys.put('mpreg:fabric', 'fabric.route_keys.snapshot', JSON.stringify(keys), null)
    await earlier.close()

    const federationConfig = { federationMode: 'permissive_bridging' } as const
    let restored = await start({ federationConfig, fabricRouteKeyRegistry: { clusters: {} } })
    for (const round of ['first', 'second']) {
      expect(
        restored.queues?.discover().map(({ queue_name }) => queue_name),
        round,
      ).toEqual(['theirs'])
      expect(await persistence(restored)).toMatchObject({
        enabled: true,
        mode: 'sqlite',
        data_dir: directory,
        sqlite_path: join(directory, 'mpreg.sqlite'),
        registry_open: true,
        fabric: {
          catalog_entries: { queues: 1 },
          route_keys: { clusters: 1, active_keys: 1 },
          snapshot_last_restored_at: expect.any(Number),
          snapshot_restored_counts: { queues: 1 },
          snapshot_restored_route_keys: 1,
        },
      })
      await stop(restored)
      restored = await start({ federationConfig, fabricRouteKeyRegistry: { clusters: {} } })
    }
  })

  it('restores the last applied namespace rules and who applied them, until its settings specify different rules', async () => {
    const rule = { namespace: 'shop', visibility: ['alpha'] }
    type Policy = { rules: { namespace: string }[]; entries: { event: string; actor: string }[] }
    const ask = async (node: Node, fun: string, request: object = {}): Promise<Policy> =>
      (await node.call(fun, request)) as Policy
    const before = await start()
    await ask(before, 'namespace_policy_apply', { enabled: true, rules: [rule], actor: 'ada' })
    await ask(before, 'namespace_policy_validate', { rules: [{ namespace: '' }], actor: 'bob' })
    await stop(before)
    const after = await start()
    expect((await ask(after, 'namespace_policy_export')).rules).toMatchObject([
      { namespace: 'shop' },
    ])
    expect((await ask(after, 'namespace_policy_audit')).entries).toMatchObject([
      { event: 'apply', actor: 'admin (ada)' },
      { event: 'validate' },
    ])
    await stop(after)
    const changed = await start({
      discoveryPolicyEnabled: false,
      discoveryPolicyRules: [{ namespace: 'bank' }],
    })
    expect((await ask(changed, 'namespace_policy_export')).rules).toMatchObject([
      { namespace: 'bank' },
    ])
  })

  it('sends subscribers what was published before the restart, in order', async () => {
    const before = await start()
    for (const n of [1, 2, 3]) before.publish('orders.eu', n)
    await stop(before)
    const after = await start()
    after.publish('orders.us', 4)
    const subscriber = await connect(after.url)
    const seen: unknown[] = []
    const all = Promise.withResolvers<void>()
    await subscriber.subscribe(
      'orders.*',
      ({ payload }) => void (seen.push(payload) === 4 && all.resolve()),
      { backlogSeconds: 60 },
    )
    await all.promise
    expect(seen).toEqual([1, 2, 3, 4])
    await subscriber.close()
  })

  it('knows the functions of other nodes after a restart, unless they have expired', async () => {
    const earlier = openInThread({
      directory,
      filename: 'mpreg.sqlite',
      node: 'keeper',
      synchronous: 'FULL',
      writeAheadLog: true,
    })
    const advertised_at = Date.now() / 1000
    const theirs = { node_id: 'ws://127.0.0.1:9', cluster_id: 'alpha', advertised_at }
    const functions = [
      functionSample('alive', { ...theirs, ttl_seconds: 300 }),
      functionSample('expired', { ...theirs, ttl_seconds: 0.001 }),
    ]
    earlier.now.keys.put(
      'mpreg:fabric',
      'fabric.catalog.snapshot',
      JSON.stringify({ generated_at: advertised_at, functions }),
      null,
    )
    await earlier.close()
    await stop(await start())
    const saved = openInThread({
      directory,
      filename: 'mpreg.sqlite',
      node: 'keeper',
      synchronous: 'FULL',
      writeAheadLog: true,
    })
    const document = JSON.parse(
      saved.now.keys.get('mpreg:fabric', 'fabric.catalog.snapshot', 0) ?? '',
    )
    expect(document.functions).toMatchObject([
      { identity: { name: 'alive' }, advertised_at, ttl_seconds: 300 },
    ])
    await saved.close()

    const node = await start()
    const { items } = (await node.call('catalog_query', { entry_type: 'functions' })) as {
      items: { identity: { name: string } }[]
    }
    expect(
      items.map(({ identity }) => identity.name).filter((name) => /alive|expired/.test(name)),
    ).toEqual(['alive'])
    const { fabric, sqlite_path } = (await persistence(node)) as {
      fabric: { catalog_entries: object }
      sqlite_path: string
    }
    expect(sqlite_path).toBe(join(directory, 'mpreg.sqlite'))
    expect(Object.keys(fabric.catalog_entries)).toHaveLength(7)
  })

  it.each(['killed', 'stopped'])(
    'takes over the queues of a Python node that was %s, with every payload byte for byte',
    async (how) => {
      const path = join(directory, 'mpreg.sqlite')
      copyFileSync(join(import.meta.dirname, '../../vectors/persistence', `${how}.sqlite`), path)
      const { queues } = await start()
      expect(queues?.get('jobs')?.config).toMatchObject({
        queue_type: 'fifo',
        max_size: 500,
        max_retries: 1,
        enable_dead_letter_queue: true,
      })
      expect(queues?.get('urgent')?.config).toMatchObject({
        queue_type: 'priority',
        max_size: 10_000,
        max_retries: 3,
      })
      const found: string[] = []
      for (const queue of queues?.list() ?? []) {
        const received = await queue.receive({ subscriberId: 'w', max: 100 })
        const messages = [
          ...received,
          ...(await queue.durably.deadLetters()).map(({ message }) => message),
        ]
        for (const { message_id, payload, topic } of messages)
          found.push(`${message_id} ${topic} "payload":${payload.text},"delivery_guarantee"`)
      }
      const source = new DatabaseSync(path, { readOnly: true })
      const rows = source
        .prepare('SELECT message_id AS id, CAST(message AS TEXT) AS body FROM queue_messages')
        .all() as Record<string, string>[]
      source.close()
      const expected = rows.map(
        ({ body = '', id }) =>
          `${id} ${JSON.parse(body).topic} ${/"payload":.*"delivery_guarantee"/.exec(body)?.[0]}`,
      )
      expect(found.sort()).toEqual(expected.sort())
      expect(found).toHaveLength(9)
    },
  )

  it('reports its free disk space to the doctor', async () => {
    const node = await start()
    const room = {
      bytes: expect.any(Number),
      free_bytes: expect.any(Number),
      kept_free_bytes: expect.any(Number),
    }
    await expect
      .poll(() => node.diagnosis(), { timeout: 30_000 })
      .toMatchObject({ storage: { disk: room } })
  })

  it('does not start in the directory of another node, and says what to do', async () => {
    await start()
    await expect(start({ name: 'other' })).rejects.toThrow(
      `${directory} belongs to node keeper (process ${process.pid}), which is running: give this node a directory of its own with --persistence-dir`,
    )
  })
})
