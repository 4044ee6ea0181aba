/**
 * Tests signed client tokens. Each node verifies them on its own, and a revoked token is rejected
 * everywhere in the fabric.
 */
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { WebSocket } from 'ws'
import type { NodeTokens } from '../../../src/cluster/tokens/node-tokens.ts'
import { tokensSystem } from '../../../src/cluster/tokens/system.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'

let directory: string
const running: Node[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-signed-tokens-'))
  writeFileSync(join(directory, 'token.key'), 'the key with which these nodes sign tokens')
})
afterEach(async () => {
  for (const node of running.splice(0).reverse()) await node.stop()
  rmSync(directory, { recursive: true })
})

async function start(settings: SettingsInput = {}): Promise<Node> {
  const node = await createNode({
    port: 0,
    peerAuthTokens: { nodes: 'secret-of-nodes' },
    peerAuthToken: 'secret-of-nodes',
    tokenKeyFiles: join(directory, 'token.key'),
    tokenRights: { shop: { call: '*' } },
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
    ...settings,
  })
  running.push(node)
  await node.start()
  return node
}

async function stop(node: Node): Promise<void> {
  running.splice(running.indexOf(node), 1)
  await node.stop()
}

const tokensOf = (node: Node) => node.system(tokensSystem) as NodeTokens
const create = (node: Node, name: string, role: 'reader' | 'admin' = 'reader') =>
  tokensOf(node).create({ name, role, days: 1, by: 'eve' })

/** Returns an open connection, or the reason why it was refused. */
async function dial({ url }: Node, token: string): Promise<WebSocket | string> {
  const socket = new WebSocket(url, { headers: { Authorization: `Bearer ${token}` } })
  const refused = new Promise<string>((resolve) => {
    socket.on('unexpected-response', (_request, response: IncomingMessage) => {
      response.setEncoding('utf8').once('data', (text: string) => resolve(text.trim()))
    })
  })
  return Promise.race([once(socket, 'open').then(() => socket), refused])
}

async function isLinked(node: Node): Promise<void> {
  await expect.poll(() => node.listPeers().length, { timeout: 60_000 }).toBeGreaterThan(0)
}

describe('a signed token', () => {
  it('admits a client with its own rights, and admins', async () => {
    const node = await start()
    expect(await dial(node, (await create(node, 'shop')).text)).toBeInstanceOf(WebSocket)
    expect(await dial(node, (await create(node, 'anna', 'admin')).text)).toBeInstanceOf(WebSocket)
    expect(await dial(node, (await create(node, 'anna')).text)).toBe(
      'anna may use only the dashboard and its API: list further rights in token_rights.anna',
    )
    expect(await dial(node, 'guessed')).toBe('Credential required')
  })

  it('is rejected by every linked node once it is revoked, and its connections are closed', async () => {
    const first = await start()
    // Nodes without keys still forward the revocation.
    const second = await start({ peers: first.url, tokenKeyFiles: [] })
    const third = await start({ peers: second.url })
    await isLinked(third)
    const { text, token } = await create(first, 'shop')
    const client = await dial(third, text)
    expect(client).toBeInstanceOf(WebSocket)
    const closed = once(client as WebSocket, 'close')
    await tokensOf(first).revoke(token.id, 'eve')
    const [code, reason] = await closed
    expect([code, String(reason)]).toEqual([
      1008,
      'the token of shop was revoked by eve: ask for another one',
    ])
    expect(await dial(third, text)).toContain('was revoked by eve')
  })

  it('that was revoked while a node was down is rejected by that node from its first client on', async () => {
    const first = await start()
    const { text, token } = await create(first, 'shop')
    await tokensOf(first).revoke(token.id, 'eve')
    const late = await start({ peers: first.url })
    expect(await dial(late, text)).toContain('was revoked by eve')
  })

  it('stays revoked across a restart if the node has storage', async () => {
    const persistenceConfig = { mode: 'sqlite', dataDir: directory } as const
    const before = await start({ persistenceConfig })
    const { text, token } = await create(before, 'shop')
    const kept = await create(before, 'shop')
    await tokensOf(before).revoke(token.id, 'eve')
    await stop(before)
    const after = await start({ persistenceConfig })
    expect(await dial(after, text)).toContain('was revoked by eve')
    expect(tokensOf(after).known).toContainEqual({ ...kept.token, createdBy: 'eve', usedAt: null })
  })
})
