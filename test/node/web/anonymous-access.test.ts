/** Tests who gets in without a credential, at each port of a node and from each kind of place. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { type ClientOptions, WebSocket } from 'ws'
import type { Call } from '../../../src/core/rpc/index.ts'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'
import { connected, listen, pagesServer, QUIET, startNode } from './web-world.ts'

const PLACES: Readonly<Record<string, ClientOptions>> = {
  local: {},
  forwarded: { headers: { 'X-Forwarded-For': '203.0.113.7' } },
  'forwarded as in RFC 7239': { headers: { Forwarded: 'for=203.0.113.7' } },
  'forwarded under the name of a site': { headers: { Host: 'shop.example' } },
  // Only Linux has this address without being configured for it.
  ...(process.platform === 'linux' && { remote: { localAddress: '127.0.0.6' } }),
}
const PRESENTED = { nothing: undefined, right: 'Bearer right', wrong: 'Bearer wrong' } as const
const GRANTS = [[], ['clients'], ['nodes'], ['web']] as const
const SETUPS = GRANTS.flatMap((grants) =>
  [false, true].flatMap((hasTokens) =>
    [false, true].map((development) => ({ grants, hasTokens, development })),
  ),
)

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-anonymous-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

async function site(settings: SettingsInput) {
  const node = await startNode({ anonymousAccess: [], ...settings })
  node.register('who', ({ caller }: Call) => caller.identity, { withCall: true })
  const server = pagesServer()
  node.attach(server, { gateway: { functions: ['who'], outputs: ['chat'] } })
  return { node, at: await listen(server) }
}

function handshake(url: string, options: ClientOptions): Promise<number | undefined> {
  const socket = new WebSocket(url, options)
  return new Promise<number | undefined>((resolve) => {
    socket.on('open', () => resolve(101)).on('error', () => {})
    socket.on('unexpected-response', (_request, { statusCode }) => resolve(statusCode))
  }).finally(() => socket.terminate())
}

function gatewayStatus(at: string, { headers, localAddress }: ClientOptions) {
  const json = { ...headers, 'Content-Type': 'application/json' }
  const options = { method: 'POST', headers: json, localAddress, agent: false }
  return new Promise((resolve) =>
    request(`http://${at}/api/who`, options, (answer) => resolve(answer.resume().statusCode)).end(
      '[]',
    ),
  )
}

it.each(SETUPS)('a node with %j admits exactly those whom the rule names', async (setup) => {
  const { development, grants, hasTokens } = setup
  // A node in development writes a note into the working directory.
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(temporaryFolder())
  onTestFinished(() => cwd.mockRestore())
  const { at, node } = await site({
    development,
    anonymousAccess: grants,
    persistenceConfig: { mode: 'memory' },
    ...(hasTokens && { authTokens: { app: 'right' } }),
  })
  function isAdmitted(isWeb: boolean, place: string, presented: string): boolean {
    if (hasTokens && presented !== 'nothing') return presented === 'right'
    if (grants.some((grant) => (isWeb ? grant === 'web' : grant !== 'web'))) return true
    return !hasTokens && place === 'local' && (development || !isWeb)
  }

  for (const [place, from] of Object.entries(PLACES))
    for (const [presented, authorization] of Object.entries(PRESENTED)) {
      const headers = { ...from.headers, ...(authorization && { authorization }) }
      const options = { ...from, headers }
      const isOnWeb = isAdmitted(true, place, presented)
      expect(
        [
          await handshake(node.url, options),
          await handshake(`ws://${at}/mpreg`, options),
          await gatewayStatus(at, options),
        ],
        `${place}, with ${presented}`,
      ).toEqual([
        isAdmitted(false, place, presented) ? 101 : 401,
        isOnWeb ? 101 : 401,
        isOnWeb ? 200 : 401,
      ])
    }
})

describe('a caller without a credential', () => {
  it('learns what the node needs, and so does the operator', async () => {
    const { at, node } = await site({})
    const advice = /auth_tokens.*authenticate.*"web" to its anonymous_access/

    await expect(connected(`ws://${at}/mpreg`)).rejects.toThrow(advice)
    expect(node.diagnosis().refusals).toMatchObject([
      { reason: 'credential_missing', detail: expect.stringMatching(advice) },
    ])
  })

  it('has the name and the rights of anonymous, also on another node', async () => {
    const settings = {
      peerAuthToken: 'of-nodes',
      peerAuthTokens: { nodes: 'of-nodes' },
      anonymousAccess: ['web', 'clients'],
      tokenRights: { anonymous: { call: ['who'] } },
    } as const
    const worker = await site(settings)
    worker.node.register('refund', () => 'refunded')
    const entry = await startNode({ ...settings, peers: [worker.node.url] })

    for (const url of [`ws://${worker.at}/mpreg`, entry.url]) {
      const client = await connected(url)
      await expect.poll(() => client.call('who').catch(String)).toBe('anonymous')
      await expect(client.call('refund')).rejects.toMatchObject({ code: 'forbidden' })
    }
  })

  it('joins as a node only with the grant for nodes', async () => {
    const authTokens = { app: 'right' }
    const forClients = await site({ authTokens, anonymousAccess: 'clients' })
    const forNodes = await site({ authTokens, anonymousAccess: 'nodes' })
    const [refused, admitted] = [
      await startNode({ peers: [forClients.node.url] }),
      await startNode({ peers: [forNodes.node.url] }),
    ]

    await expect.poll(() => forNodes.node.listPeers().map(({ url }) => url)).toEqual([admitted.url])
    await expect
      .poll(() => JSON.stringify(refused.explainPeer(forClients.node.url)))
      .toContain('peer_auth_tokens')
    expect(forClients.node.listPeers()).toEqual([])
  })
})

it('a signed token of an unknown key does not fall back to local access', async () => {
  const key = join(temporaryFolder(), 'key')
  writeFileSync(key, 'k'.repeat(40), { mode: 0o600 })
  const { node } = await site({ tokenKeyFiles: key })
  const headers = { authorization: 'Bearer eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhZGEifQ.c2ln' }

  expect([await handshake(node.url, {}), await handshake(node.url, { headers })]).toEqual([
    101, 401,
  ])
})

describe.each<SettingsInput>([
  {
    discoveryTenantMode: true,
    discoveryTenantCredentials: [{ tenantId: 'acme', token: 'right' }],
  },
  { discoveryAdminToken: 'right' },
])('a node whose only secret is in %j', (settings) => {
  it.for(GRANTS)('admits its holder and refuses a wrong one, with the grant %s', async (grants) => {
    const { at, node } = await site({ ...settings, anonymousAccess: grants })
    const statuses = async (options: ClientOptions, query = '') => [
      await handshake(`${node.url}/${query}`, options),
      await handshake(`ws://${at}/mpreg${query}`, options),
    ]

    for (const from of Object.values(PLACES)) {
      const showing = (more: object) => ({ ...from, headers: { ...from.headers, ...more } })
      const right = showing({ authorization: 'Bearer right' })
      expect([...(await statuses(right)), await gatewayStatus(at, right)]).toEqual([101, 101, 200])
      expect(await statuses(from, '?access_token=right')).toEqual([101, 101])
      expect(await statuses(from, '?access_token=wrong')).toEqual([401, 401])
      for (const wrong of [
        showing({ authorization: 'Bearer wrong' }),
        showing({ authorization: 'wrong' }),
        showing({ 'x-api-key': 'wrong' }),
      ])
        expect([...(await statuses(wrong)), await gatewayStatus(at, wrong)]).toEqual([
          401, 401, 401,
        ])
    }
    expect(await handshake(node.url, {})).toBe(101)
  })
})

it('a misspelt name that is added to the token file is left out, and the rest applies', async () => {
  const authTokenFile = join(temporaryFolder(), 'tokens')
  writeFileSync(authTokenFile, 'ada:of-ada\n')
  const { node } = await site({ authTokenFile, tokenRights: { pages: {} } })
  const status = (token: string) =>
    handshake(node.url, { headers: { authorization: `Bearer ${token}` } })

  writeFileSync(authTokenFile, 'page:first\nPages:second\nbob:of-bob\n')

  await expect.poll(() => status('of-bob'), { timeout: 30_000 }).toBe(101)
  expect(await Promise.all(['first', 'second', 'of-ada'].map(status))).toEqual([401, 401, 401])
})

it('a misspelt name of a token in the token file stops the start', async () => {
  const authTokenFile = join(temporaryFolder(), 'tokens')
  writeFileSync(authTokenFile, 'pages:public\n')
  const node = await createNode({ ...QUIET, authTokenFile, tokenRights: { page: {} } })
  onTestFinished(() => node.stop())

  await expect(node.start()).rejects.toThrow(/token_rights.page names no token.*'pages'/)
})

it('a token that leaves the token file loses its open connections and streams', async () => {
  const authTokenFile = join(temporaryFolder(), 'tokens')
  writeFileSync(authTokenFile, 'ada:of-ada\nbob:of-bob\n')
  const { at, node } = await site({ authTokenFile })
  const mayWrite = Promise.withResolvers<void>()
  onTestFinished(() => mayWrite.resolve())
  await node.declareQueue('chat')
  node.consume('chat', ({ output }) => mayWrite.promise.then(() => output.write('secret')))
  const { id } = await node.submit('chat', null)
  const follow = (token: string) =>
    fetch(`http://${at}/api/output/chat/${encodeURIComponent(id)}`, {
      headers: { Authorization: `Bearer ${token}` },
    })
  const streams = [await follow('of-ada'), await follow('of-bob')]
  const logIn = (authToken: string) => connected({ url: node.url, authToken, reconnect: false })
  const [ada, bob] = [await logIn('of-ada'), await logIn('of-bob')]

  writeFileSync(authTokenFile, 'bob:of-bob\n')

  await expect.poll(() => ada.state, { timeout: 30_000 }).not.toBe('connected')
  expect(await bob.call('who')).toBe('bob')
  mayWrite.resolve()
  const texts = await Promise.all(streams.map((stream) => stream.text()))
  expect(streams.map(({ status }) => status)).toEqual([200, 200])
  expect(texts.map((text) => text.includes('secret'))).toEqual([false, true])
})

it('a grant for the own port is refused if that port demands a login', async () => {
  const users = { authenticate: () => undefined }

  await expect(createNode({ ...QUIET, anonymousAccess: 'nodes' }, { users })).rejects.toThrow(
    'anonymousAccess',
  )
})
