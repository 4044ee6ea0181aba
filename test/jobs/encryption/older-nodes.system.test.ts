/** Release 0.6.0 would take a ciphertext for a value, so it must get none. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import type { Node } from '../../../src/index.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { withKeys } from './keys.ts'
import { eventually, inSqlite, nodesOn, serve, startWaiting } from './nodes.ts'
import { loadOlderRelease } from './upgrading-world.ts'

describe.runIf(isPostgresNeeded)('a replica of release 0.6.0', () => {
  const database = useDatabase()

  async function setUp() {
    const { start } = nodesOn({ databaseUrl: database.url, clusterId: newName() })
    const node = await start(withKeys('k1'))
    await serve(node).ready
    await startWaiting(node, 'secret')
    return { node, older: await start(undefined, await loadOlderRelease()) }
  }

  it('gives no ciphertext for a result, and still gives plain results', async () => {
    const { node, older } = await setUp()
    const client = await connect({ url: older.url })
    onTestFinished(() => client.close())
    const runs = [older, client].map(({ workflows }) => workflows.get('ask', 'secret'))
    const stop = new AbortController()
    const early = Promise.allSettled(runs.map((run) => run.result({ signal: stop.signal })))
    await older.workflows.start('ask', 'in', { id: 'plain' })
    for (const id of ['secret', 'plain']) {
      await node.workflows.get('ask', id).signal('go', 1)
      await node.workflows.get('ask', id).result()
    }
    for (const run of runs) await expect(run.status()).rejects.toThrow('encrypted result')
    stop.abort()
    expect(await early).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])
    expect(await client.workflows.get('ask', 'plain').result()).toEqual(['in', 1])
    expect(await node.workflows.get('ask', 'secret').result()).toEqual(['input secret', 1])
  })

  it('cannot fork an encrypted run', async () => {
    const { node, older } = await setUp()
    await expect(older.workflows.fork('ask', 'secret', { from: 'go' })).rejects.toThrow(
      'this work is encrypted',
    )
    await startWaiting(older, 'plain')
    const fork = await older.workflows.fork('ask', 'plain', { from: 'go' })
    await node.workflows.get('ask', fork.id).signal('go', 1)
    expect(await fork.result()).toEqual(['input plain', 1])
  })
})

describe('an encrypted queue', () => {
  /** Of two queues, the one that was declared first stays. */
  async function withQueue(starting: Promise<Node>): Promise<Node> {
    const node = await starting
    await node.declareQueue('mails')
    return node
  }

  async function storedQueue() {
    const storage = { ...inSqlite(), name: 'source' }
    const node = await withQueue(nodesOn(storage).start(withKeys('k1')))
    await node.send('mails', 'Ada')
    await node.stop()
    return storage
  }

  const waiting = async (node: Node) =>
    (await node.anywhere.queues.peek('mails')).map(({ payload }) => payload)

  it.each([
    ['with', withKeys('k1')],
    ['without', undefined],
  ])('is not merged into release 0.6.0 by a node %s keys', async (_, keys) => {
    const older = await withQueue(nodesOn(inSqlite()).start(undefined, await loadOlderRelease()))
    const { logs, start } = nodesOn({ ...(await storedQueue()), peers: [older.url] })
    const source = await start(keys)
    await logs('runs a release without encryption')
    await source.stop()
    expect(await waiting(older)).toEqual([])
  })

  it('makes release 0.6.0 refuse the file of a node without keys that it was merged into', async () => {
    const { start } = nodesOn(inSqlite())
    const target = await withQueue(start())
    const source = await nodesOn({ ...(await storedQueue()), peers: [target.url] }).start(
      withKeys('k1'),
    )
    await eventually(async () => expect(await waiting(target)).toHaveLength(1))
    await source.stop()
    await target.stop()
    await expect(start(undefined, await loadOlderRelease())).rejects.toThrow(
      'run the newer release',
    )
    expect(await waiting(await start(withKeys('k1')))).toEqual(['Ada'])
  })
})
