import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../node/storage/postgres-server.ts'
import { CountingProxy, LOGIN } from './counting-proxy.ts'

async function connectTo({ url }: { readonly url: string }): Promise<Client> {
  const client = new Client({ connectionString: url }).on('error', () => {})
  onTestFinished(() => client.end())
  await client.connect()
  return client
}

describe.runIf(isPostgresNeeded)('a counting proxy', () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server.dispose())

  it.each([0, 1])('lists each round trip once, %d ms away', async (roundTripMs) => {
    await using proxy = await CountingProxy.start(server.url, { roundTripMs })
    const client = await connectTo(proxy)
    await client.query('SELECT 1; SELECT 2')
    const prepared = { name: 'echo', text: 'SELECT $1::int', values: [1] }
    await client.query(prepared)
    await expect(client.query('SELECT 1 / $1', [0])).rejects.toMatchObject({ code: '22012' })
    await client.query(prepared)
    const texts = [LOGIN, 'SELECT 1; SELECT 2', prepared.text, 'SELECT 1 / $1', prepared.text]
    expect(proxy.texts).toEqual(texts)
  })

  it('does not count a long value that looks like ReadyForQuery messages', async () => {
    await using proxy = await CountingProxy.start(server.url)
    const client = await connectTo(proxy)
    proxy.reset()
    const value = Buffer.from('Z\0\0\0\x05I'.repeat(50_000))
    const query = { text: 'SELECT $1::bytea', values: [value], binary: true }
    expect((await client.query(query)).rows).toHaveLength(1)
    expect(proxy.statements).toBe(1)
  })

  it('counts accepted and open connections, and declines TLS', async () => {
    await using proxy = await CountingProxy.start(server.url)
    await connectTo(proxy)
    await (await connectTo(proxy)).end()
    await expect.poll(() => proxy.openConnections).toBe(1)
    expect(proxy).toMatchObject({ connections: 2, peakConnections: 2 })
    proxy.reset()
    expect(proxy).toMatchObject({ connections: 0, peakConnections: 1, statements: 0 })
    await expect(connectTo({ url: `${proxy.url}?sslmode=no-verify` })).rejects.toThrow(
      'does not support SSL',
    )
  })
})
