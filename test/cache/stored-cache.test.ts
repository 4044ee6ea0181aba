/** Tests the cache of a node with persistent storage. */
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { createNode, type Node } from '../../src/index.ts'

let directory: string
let node: Node | undefined

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-cache-'))
})
afterEach(async () => {
  await node?.stop()
  rmSync(directory, { recursive: true })
})

async function restart(): Promise<NonNullable<Node['cache']>> {
  await node?.stop()
  const persistenceConfig = { mode: 'sqlite', dataDir: directory } as const
  node = await createNode({
    port: 0,
    monitoringEnabled: false,
    enableDefaultCache: true,
    cacheCapacityMb: 8,
    logLevel: 'CRITICAL',
    persistenceConfig,
  })
  await node.start()
  if (node.cache === undefined) throw new Error('the node has no cache')
  return node.cache
}

it('keeps its entries across a restart, and deleted entries stay deleted', async () => {
  const key = (identifier: string) => ({ namespace: 'n', identifier })
  const before = await restart()
  for (const identifier of ['a', 'b', 'c'])
    await before.put(key(identifier), { of: identifier, text: 'x'.repeat(3_000) })
  await before.delete(key('b'))
  await before.invalidate('n:c:*')
  const after = await restart()
  expect(await after.entry(key('a'))).toMatchObject({ value: { of: 'a' }, level: 'L2' })
  expect(await after.entry(key('a'))).toMatchObject({ value: { of: 'a' }, level: 'L1' })
  expect([await after.get(key('b')), await after.get(key('c'))]).toEqual([undefined, undefined])
})

/** Adds an entry to the database of a Python node, in the format that a Python node writes. */
function putAsPython(
  database: string,
  identifier: string,
  createdAt: number,
  ttlSeconds: number,
): void {
  const db = new DatabaseSync(database)
  const template = db
    .prepare("SELECT value FROM kv_store WHERE namespace = 'mpreg:cache.l2'")
    .get() as { value: Uint8Array }
  const entry = JSON.parse(Buffer.from(template.value).toString())
  Object.assign(entry, {
    creation_time: createdAt,
    key: { ...entry.key, identifier },
    metadata: { ...entry.metadata, ttl_seconds: ttlSeconds },
  })
  db.prepare("INSERT INTO kv_store VALUES ('mpreg:cache.l2', ?, ?, ?)").run(
    `demo.ns:${identifier}:v1.0.0`,
    Buffer.from(JSON.stringify(entry)),
    createdAt + ttlSeconds,
  )
  db.close()
}

it.each(['stopped', 'killed'])(
  'takes over the entries of a Python node that was %s, and keeps them',
  async (end) => {
    const database = join(directory, 'mpreg.sqlite')
    copyFileSync(join(import.meta.dirname, `../vectors/persistence/${end}.sqlite`), database)
    const now = Date.now() / 1000
    putAsPython(database, 'lives on', now - 60, 3_600)
    putAsPython(database, 'is over', now - 60, 30)
    const value = { v: 1, list: [1, 2] }
    for (const run of ['first', 'second']) {
      const cache = await restart()
      const entry = (identifier: string) => cache.entry({ namespace: 'demo.ns', identifier })
      const writtenAt = expect.closeTo(1_797_612_265, -2)
      expect(await entry('332dcdf9d94885d7de660de55e5f039e'), run).toMatchObject({
        value,
        level: 'L2',
        ttlSeconds: null,
        writtenAt,
      })
      expect(await entry('lives on'), run).toMatchObject({
        value,
        level: 'L2',
        ttlSeconds: 3_600,
        writtenAt: now - 60,
      })
      expect(await entry('is over'), run).toBeUndefined()
    }
  },
)
