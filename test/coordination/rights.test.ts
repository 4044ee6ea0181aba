/** Tests what client tokens may do with shared settings and locks. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Client, CoordinationDeniedError, connect } from '../../src/client-node.ts'
import { createNode, type Node } from '../../src/node/app/index.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'

let directory: string
let node: Node
let ops: Client
let web: Client

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-rights-'))
  const [port] = (await freePorts(1)) as [number]
  const url = `ws://127.0.0.1:${port}`
  node = await createNode({
    port,
    logLevel: 'CRITICAL',
    authTokens: { ops: 'secret-of-ops', web: 'secret-of-web' },
    coordinationMembers: [url],
    coordinationRights: [
      { prefix: 'shop/', writers: ['ops'] },
      { prefix: 'shop/keys/', writers: ['ops'], readers: ['ops'] },
    ],
    persistenceConfig: { mode: 'sqlite', dataDir: directory },
  })
  await node.start()
  ops = await connect({ url, authToken: 'secret-of-ops' })
  web = await connect({ url, authToken: 'secret-of-web' })
})
afterAll(async () => {
  await Promise.all([ops.close(), web.close()])
  await node.stop()
  rmSync(directory, { recursive: true })
})

it('a client changes only what its token allows', async () => {
  await ops.coordination.write({ set: { 'shop/limit': 1, 'shop/keys/a': 'x' } })
  await web.coordination.set('web/colour', 'red')
  await expect(web.coordination.set('shop/limit', 2)).rejects.toThrow(CoordinationDeniedError)
  await expect(
    web.coordination.write({ set: { 'web/colour': 'blue' }, delete: ['shop/limit'] }),
  ).rejects.toThrow('web may not write shop/limit')
  await expect(web.coordination.lock('shop/nightly')).rejects.toThrow(
    'web may not write shop/nightly',
  )
  expect((await web.coordination.list()).map(({ key, value }) => [key, value])).toEqual([
    ['shop/limit', 1],
    ['web/colour', 'red'],
  ])
  await expect(web.coordination.get('shop/keys/a')).rejects.toThrow('web may not read shop/keys/a')
})

it('a client that may read a prefix does not see what a longer prefix hides, not even in changes or pages', async () => {
  const large = 'x'.repeat(300_000)
  const { revision: before } = (await web.call('kv_list', 'shop/')) as { readonly revision: number }
  for (const key of ['a', 'keys/b', 'keys/c', 'keys/d', 'z'])
    await ops.coordination.set(`shop/${key}`, large)
  const { changes } = (await web.call('kv_watch', 'shop/', before, 0)) as {
    readonly changes: readonly { readonly key: string }[]
  }
  expect(changes.map(({ key }) => key)).toEqual(['shop/a'])
  const pages: unknown[] = []
  for (let next: string | null = ''; next !== null;) {
    const page: ListPage = (await web.call('kv_list', 'shop/', next)) as ListPage
    next = page.next
    pages.push([page.values.map(({ key }) => key), next])
  }
  expect(pages).toEqual([
    [['shop/a'], 'shop/a'],
    [['shop/limit'], 'shop/limit'],
    [['shop/z'], null],
  ])
})

interface ListPage {
  readonly values: readonly { readonly key: string }[]
  readonly next: string | null
}
