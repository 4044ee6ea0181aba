/** Tests that locks and shared settings in PostgreSQL keep the promises of a Raft group. */

import { Pool } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type Coordination, connect, createNode, type Node } from '../../../src/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { sampled } from '../../support/sampled.ts'
import { compareWithRaft, openRequests, PATIENT_MS } from './compare-with-raft.ts'

describe.runIf(isPostgresNeeded)('coordination in PostgreSQL', { timeout: 120_000 }, () => {
  let server: PostgresServer
  let admin: Pool
  let nodes: Node[]
  let ada: Coordination
  let bob: Coordination

  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    admin = new Pool({ connectionString: server.url })
    admin.on('error', () => {})
    await admin.query("ALTER ROLE mpreg SET default_transaction_isolation = 'serializable'")
    await admin.query('ALTER ROLE mpreg SET synchronous_commit = off')
    const input = { host: '127.0.0.1', logLevel: 'CRITICAL', monitoringEnabled: false } as const
    nodes = await Promise.all([1, 2].map(() => createNode({ ...input, databaseUrl: server.url })))
    await Promise.all(nodes.map((node) => node.start()))
    ;[ada, bob] = nodes.map((node) => node.coordination) as [Coordination, Coordination]
  })
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()))
    await admin.end()
    await server.dispose()
  })

  function openCluster() {
    const cluster = openRequests(server.url)
    onTestFinished(() => cluster[Symbol.asyncDispose]())
    return cluster
  }

  it('gives the same locks and values as the state machine of Raft', () =>
    compareWithRaft(server.url, { numRuns: sampled(15), seed: 1 }))

  it('lets one holder work at a time, with rising tokens', async () => {
    const tokens: number[] = []
    let working = 0
    const work = async (coordination: Coordination) => {
      const lease = await coordination.lock('one', { leaseSeconds: 600 })
      expect(++working).toBe(1)
      tokens.push(lease.token)
      await coordination.get('anything')
      working--
      await lease.release()
    }
    await Promise.all(Array.from({ length: 30 }, (_, i) => work(i % 2 === 0 ? ada : bob)))
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
  })

  it('gives the lock of a silent holder to the next, and refuses its renewal', async () => {
    const { ask } = openCluster()
    const wish = { ask: 'acquire', name: 'x', holders: 1, info: '', waitMs: 50_000 } as const
    const first = await ask({ ...wish, holder: 'p', leaseMs: 1_000 }, PATIENT_MS)
    const startMs = performance.now()
    const second = await ask({ ...wish, holder: 'q', leaseMs: 600_000 }, PATIENT_MS)
    expect(second.token).toBeGreaterThan(first.token)
    expect(performance.now() - startMs).toBeLessThan(50_000)
    expect(await ask({ ask: 'renew', name: 'x', holder: 'p' }, PATIENT_MS)).toBe(false)
    expect(await ask({ ask: 'renew', name: 'x', holder: 'q' }, PATIENT_MS)).toBe(true)
  })

  it('loses no conditional write, and shows each to a watcher on another node', async () => {
    const after = await ada.set('count', 0)
    const client = await connect(nodes[1]?.url as string)
    onTestFinished(() => client.close())
    const increment = async (coordination: Coordination): Promise<void> => {
      const { revision, value = 0 } = (await coordination.get<number>('count')) ?? {}
      if ((await coordination.set('count', value + 1, revision)) === undefined)
        await increment(coordination)
    }
    const all = Promise.all(Array.from({ length: 12 }, (_, i) => increment(i % 2 ? ada : bob)))
    const seen: unknown[] = []
    for await (const { value } of client.coordination.watch('count', { after }))
      if (seen.push(value) === 12) break
    await all
    expect(seen).toEqual(Array.from({ length: 12 }, (_, i) => i + 1))
  })

  it('lists in pages, limits its size, and says when changes are no longer kept', async () => {
    const { ask } = openCluster()
    const value = JSON.stringify('x'.repeat(1024 * 1024 - 2))
    let ids = 0
    const set = (key: string) =>
      ask({ ask: 'write', id: `${ids++}`, expected: [], writes: [{ key, value }] }, PATIENT_MS)
    for (let i = 10; i < 73; i++) await set(`k${i}`)
    await expect(set('more')).rejects.toThrow(/reached their size limit/)
    const page = await ask({ ask: 'list', prefix: 'k', after: 'k10' }, PATIENT_MS)
    expect([page.values.length, page.next]).toEqual([1, 'k11'])
    const watch = { ask: 'watch', prefix: '', after: 0, waitMs: 0 } as const
    expect(await ask(watch, PATIENT_MS)).toMatchObject({ changes: [{ key: 'k10' }], revision: 1 })
    await set('k10')
    await expect(ask(watch, PATIENT_MS)).rejects.toMatchObject({ code: 'history_gone' })
  })

  it('refuses a key that PostgreSQL cannot store', async () => {
    await expect(ada.set('a\0', 1)).rejects.toMatchObject({ code: 'invalid_coordination_input' })
  })

  it('restores a backup above the tokens of the group that it came from', async () => {
    await nodes[0]?.call('raft_restore', 1e6, [['restored', '7']])
    expect(await bob.get('restored')).toMatchObject({ value: 7 })
    const lease = await bob.lock('after-restore')
    expect(lease.token).toBeGreaterThan(1e6)
    await lease.release()
  })

  it('issues no token twice across a crash, and warns a holder during the outage', async () => {
    const { ask } = openCluster()
    await ask({ ask: 'get', key: 'k' }, PATIENT_MS)
    const lease = await ada.lock('crash', { leaseSeconds: 2 })
    await server.stop()
    await expect(ask({ ask: 'get', key: 'k' }, 300)).rejects.toMatchObject({ code: 'no_majority' })
    const write = { ask: 'write', id: 'w', expected: [], writes: [] } as const
    await expect(ask(write, 300)).rejects.toMatchObject({ code: 'outcome_unknown' })
    const waiting = bob.lock('crash')
    await expect.poll(() => lease.signal.aborted).toBe(true)
    await server.start()
    expect((await waiting).token).toBeGreaterThan(lease.token)
    await (await waiting).release()
  })
})
