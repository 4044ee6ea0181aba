/** Tests three real nodes that agree on locks, leaders and settings. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type Client, connect } from '../../src/client-node.ts'
import { memberAt } from '../../src/core/base/index.ts'
import type { Coordination } from '../../src/index.ts'
import { createNode, type Node } from '../../src/node/app/index.ts'
import { readBackup } from '../../src/tools/cli/coordination-backup.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'

let directory: string
let urls: string[]
const nodes: Node[] = []

async function start(index: number): Promise<Node> {
  const url = urls[index] as string
  const node = await createNode({
    port: Number(new URL(url).port),
    name: `m${index}`,
    logLevel: 'CRITICAL',
    peers: urls.filter((other) => other !== url),
    coordinationMembers: urls,
    persistenceConfig: { mode: 'sqlite', dataDir: join(directory, `${index}`) },
  })
  nodes[index] = node
  await node.start()
  return node
}

const at = (index: number) => nodes[index]?.coordination as Coordination
/**
 * Returns the index of the leader. It polls because a member knows no leader during an election.
 */
const leader = async (client: Client) => {
  let index = -1
  const look = async () => {
    const { leader } = (await client.call('raft_status')) as { leader: string }
    index = urls.indexOf(leader)
    return index
  }
  await expect.poll(look).not.toBe(-1)
  return index
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-coordination-'))
  urls = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
  await Promise.all([0, 1, 2].map(start))
})
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()))
  rmSync(directory, { recursive: true })
})

describe('three nodes', () => {
  it('serve the application on a non-member node, without a separate connection', async () => {
    const settings = { port: 0, logLevel: 'CRITICAL', monitoringEnabled: false } as const
    const guest = await createNode({ ...settings, peers: urls })
    onTestFinished(() => guest.stop())
    await guest.start()
    const { coordination } = guest.anywhere
    await expect.poll(() => coordination.list('guest/').catch(() => 'not yet')).toEqual([])
    await coordination.lead('guest', async () => {
      await coordination.set('guest/led', true)
    }).ended
    expect((await at(0).get('guest/led'))?.value).toBe(true)
    await coordination.delete('guest/led')
  })

  it('share the same settings, and change one only if no other caller has changed it', async () => {
    const first = await at(0).set('shop/limit', 100)
    expect(first).toBeGreaterThan(0)
    expect(await at(1).get('shop/limit')).toEqual({
      key: 'shop/limit',
      value: 100,
      revision: first,
    })
    expect(await at(2).set('shop/limit', 5, 0)).toBeUndefined()
    const second = await at(2).set('shop/limit', { eu: 200 }, first)
    expect(await at(0).list('shop/')).toEqual([
      { key: 'shop/limit', value: { eu: 200 }, revision: second },
    ])
    expect(await at(1).delete('shop/limit', second)).toBeGreaterThan(second as number)
    expect(await at(0).get('shop/limit')).toBeUndefined()
  })

  it('change several settings atomically', async () => {
    const first = (await at(0).write({ set: { 'pair/a': 1, 'pair/b': null } })) as number
    const client = await connect(urls[1] as string)
    const { coordination } = client
    expect(
      await coordination.write({ set: { 'pair/a': 2 }, expected: { 'pair/b': first + 1 } }),
    ).toBeUndefined()
    const second = await coordination.write({
      set: { 'pair/c': 3 },
      delete: ['pair/a'],
      expected: { 'pair/a': first, 'pair/d': 0 },
    })
    expect(await at(2).list('pair/')).toEqual([
      { key: 'pair/b', value: null, revision: first },
      { key: 'pair/c', value: 3, revision: second },
    ])
    await expect(coordination.write({ set: { 'pair/a': 1 }, delete: ['pair/a'] })).rejects.toThrow(
      'pair/a is changed twice in one write',
    )
    await client.close()
  })

  it('list settings that do not fit into one answer, even for clients without pagination', async () => {
    const keys = ['large/a', 'large/b', 'large/c']
    for (const key of keys) await at(0).set(key, key.repeat(40_000))
    const client = await connect(urls[1] as string)
    const first = (await client.call('kv_list', 'large/', '')) as {
      readonly values: readonly unknown[]
      readonly next: string
    }
    expect(first).toMatchObject({ values: [{ key: 'large/a' }], next: 'large/a' })
    const all = (await client.call('kv_list', 'large/')) as { readonly values: readonly object[] }
    expect(all.values.map((value) => memberAt(value, 'key'))).toEqual(keys)
    for (const { list } of [client.coordination, at(2)])
      expect((await list('large/')).map(({ key, value }) => value === key.repeat(40_000))).toEqual([
        true,
        true,
        true,
      ])
    const seen: string[] = []
    for await (const { key } of client.coordination.watch('large/', { current: true }))
      if (seen.push(key) === keys.length) break
    expect(seen).toEqual(keys)

    let pages = 0
    const { values } = await readBackup({
      async call(...request: Parameters<Client['call']>) {
        const page = await client.call(...request)
        // Changes a key that was already read, and deletes the key that comes next.
        if (++pages === 1) await at(0).write({ set: { 'large/a': 1 }, delete: ['large/c'] })
        return page
      },
    } as Client)
    expect(pages).toBeGreaterThan(1)
    const large = values.filter(([key]) => key.startsWith('large/'))
    expect(large).toEqual([
      ['large/a', '1'],
      ['large/b', JSON.stringify('large/b'.repeat(40_000))],
    ])
    await at(0).write({ delete: keys })
    await client.close()
  })

  it('show all changes to watchers, in order', async () => {
    const seen: unknown[] = []
    const from = (await at(0).set('watched/a', 1)) as number
    for (const value of [2, 3]) await at(1).set('watched/a', value)
    await at(2).delete('watched/a')
    for await (const { value } of at(1).watch('watched/', { after: from - 1 }))
      if (seen.push(value) === 4) break
    expect(seen).toEqual([1, 2, 3, null])
  })

  it('grant a lock to one application at a time, each with a greater token', async () => {
    const first = await at(0).lock('nightly')
    const second = at(1).lock('nightly')
    await expect(at(2).lock('nightly', { timeoutMs: 100, leaseSeconds: 1 })).rejects.toThrow(
      'lock nightly was not free within 100 ms',
    )
    await first.release()
    expect(first.signal.aborted).toBe(true)
    const { release, token } = await second
    expect(token).toBeGreaterThan(first.token)
    await release()
  })

  it('let one application lead, and another one when the first stops', async () => {
    const events: string[] = []
    let began = () => {}
    const second = new Promise<void>((resolve) => {
      began = resolve
    })
    const lead = (index: number, begins: () => void) =>
      at(index).lead('reports', async ({ signal }) => {
        events.push(`${index} begins`)
        begins()
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
        events.push(`${index} ends`)
      })
    const one = await new Promise<ReturnType<typeof lead>>((resolve) => {
      const leading = lead(0, () => queueMicrotask(() => resolve(leading)))
    })
    const two = lead(1, () => began())
    await one.stop()
    await second
    await two.stop()
    expect(events).toEqual(['0 begins', '0 ends', '1 begins', '1 ends'])
  })

  it('show the leader and the number of settings in their metrics', async () => {
    await at(0).set('counted', 1)
    const { values } = await at(0)
      .list()
      .then((all) => ({ values: all.length }))
    async function sum(name: string) {
      const pattern = new RegExp(`^${name}(?:{[^}]*})? (\\d+)`, 'm')
      let total = 0
      for (const { monitoringUrl } of nodes) {
        const answer = await fetch(`${monitoringUrl}/metrics/prometheus`)
        total += Number(pattern.exec(await answer.text())?.[1])
      }
      return total
    }
    // A stall of this process starts an election, and a follower applies a write a moment later.
    await expect.poll(() => sum('mpreg_raft_is_leader')).toBe(1)
    await expect.poll(() => sum('mpreg_coordination_keys')).toBe(3 * values)
    expect(await sum('mpreg_raft_leader_changes_total')).toBeGreaterThanOrEqual(3)
  })

  it('keep the settings when the leader stops, and when it returns', async () => {
    const client = await connect(urls[0] as string)
    const leading = await leader(client)
    await client.close()
    const other = (leading + 1) % 3
    await at(other).set('kept', 'before')
    await nodes[leading]?.stop()
    expect(await at(other).set('kept', 'without')).toBeGreaterThan(0)
    await start(leading)
    expect((await at(leading).get('kept'))?.value).toBe('without')
  })
})

describe('a node whose fellow members are unreachable', () => {
  it('fails a lock request with a short timeout promptly, however long the timeout of the client is', async () => {
    const members = (await freePorts(3)).map((port) => `ws://127.0.0.1:${port}`)
    const [url = ''] = members
    const node = await createNode({
      port: Number(new URL(url).port),
      logLevel: 'CRITICAL',
      coordinationMembers: members,
      persistenceConfig: { mode: 'sqlite', dataDir: join(directory, 'alone') },
      rpcRequestTimeoutSeconds: 3_600,
    })
    await node.start()
    const client = await connect({ url, timeoutMs: 3_600_000 })
    await expect(client.coordination.lock('nightly', { timeoutMs: 100 })).rejects.toThrow(
      'the request for lock nightly',
    )
    await client.close()
    await node.stop()
  })
})
