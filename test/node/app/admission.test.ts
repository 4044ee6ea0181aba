import { once } from 'node:events'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { afterEach, describe, expect, it } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../../src/client-node.ts'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { type CloseInfo, createSocketNetwork } from '../../../src/core/transport/index.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { openSession } from '../../core/interop/wire-session.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'

const ends: (() => unknown)[] = []

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
})

async function start(settings: SettingsInput, lines: string[] = []): Promise<Node> {
  const node = await createNode(
    { monitoringEnabled: false, gossipInterval: 0.2, ...settings },
    { logSink: (line) => void lines.push(line) },
  )
  ends.push(() => node.stop())
  node.register('size', (text: string) => text.length)
  node.register('repeated', (text: string, times: number) => text.repeat(times))
  node.register('acme.pay', () => 'paid')
  await node.start()
  return node
}

/**
 * Returns an address that this test owns, in case a node dials the address that the fake peer
 * claims.
 */
async function ownAddress(): Promise<string> {
  const server: Server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  ends.push(() => server.close())
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function statusFrame(cluster = 'default-cluster'): Promise<string> {
  const server = {
    what: 'STATUS',
    server_url: await ownAddress(),
    cluster_id: cluster,
    instance_id: 'i1',
    timestamp: Date.now() / 1000,
  }
  return JSON.stringify({ role: 'server', server, u: 's' })
}

/** Returns the first answer to a STATUS, which is either the node's own status or a refusal. */
async function joining(node: Node, token: string): Promise<string> {
  const session = await openSession(node.url, { authorization: `Bearer ${token}` })
  ends.push(() => session.close())
  session.send(await statusFrame())
  const answer = JSON.parse(await session.next()) as { error?: { message: string } | null }
  return answer.error?.message ?? 'joined'
}

const call = (fun: string, ...args: unknown[]) =>
  JSON.stringify({ role: 'rpc', u: 'r', cmds: [{ name: 'x', fun, args }] })

describe('a credential', () => {
  it('of a client or a tenant never admits a node, also where nodes have none', async () => {
    const tenants = [{ tenantId: 'bolt', token: 'TB' }]
    const node = await start({
      authTokens: { shared: 'TS', bolt: 'TB' },
      discoveryTenantMode: true,
      discoveryTenantCredentials: tenants,
    })
    expect(await joining(node, 'TB')).toContain("the token 'bolt' admits clients, not nodes")
    expect(await joining(node, 'TS')).toContain("the token 'shared' admits clients, not nodes")
  })

  it('of a client admits no node once nodes have their own credentials, two of which may be valid at a time', async () => {
    const node = await start({
      authTokens: { app: 'TA' },
      peerAuthTokens: { old: 'N1', new: 'N2' },
      peerAuthToken: 'N2',
    })
    expect(await joining(node, 'TA')).toBe(
      "Connection rejected: the token 'app' admits clients, not nodes. Set peer_auth_tokens and peer_auth_token on both nodes.",
    )
    expect([await joining(node, 'N1'), await joining(node, 'N2')]).toEqual(['joined', 'joined'])
  })

  it('that a node refuses is reported in the logs of both nodes, which link once it is corrected', async () => {
    const asked: string[] = []
    const asking: string[] = []
    const node = await start({ peerAuthTokens: { fabric: 'N1' }, peerAuthToken: 'N1' }, asked)
    const wrong = await start({ peers: [node.url], peerAuthToken: 'N0' }, asking)
    await expect
      .poll(() => wrong.diagnosis().refusals.map(({ kind, reason }) => `${kind} ${reason}`))
      .toContain('dial credential_refused')
    expect(node.diagnosis().refusals.map(({ kind, reason }) => `${kind} ${reason}`)).toContain(
      'connection credential_refused',
    )
    const said = node.diagnosis().refusals.find(({ kind }) => kind === 'connection')?.detail
    expect(said).toMatch(`node ${wrong.url}, by its own word: the credential that it sent`)
    expect(asked.filter((line) => line.includes('reason=credential_refused'))).toHaveLength(1)
    expect(asking.filter((line) => line.includes('refuses the credential'))).toHaveLength(1)
    const right = await start({ peers: [node.url], peerAuthToken: 'N1' })
    await expect.poll(() => right.listPeers().map(({ url }) => url)).toContain(node.url)
  })
})

describe('the message size limit for clients', () => {
  const limit = { clientMessageBytesMax: 50_000 }
  const large = call('size', 'x'.repeat(60_000))

  it('applies over WebSocket, including to the sum of fragments', async () => {
    const node = await start({ ...limit, peerMessageBytesMax: 60_000 })
    const session = await openSession(node.url)
    session.send(large)
    expect(await session.closed).toBe(1009)
    const ws = new WebSocket(node.url)
    await once(ws, 'open')
    ws.send(large.slice(0, 40_000), { fin: false })
    ws.send(large.slice(40_000), { fin: true })
    const [code, reason] = await once(ws, 'close')
    expect([code, `${reason}`]).toEqual([1009, 'Message too large: over 50000 bytes'])
    const client = await connect(node.url)
    const small = client.call('size', 'x')
    await expect(client.call('size', 'x'.repeat(60_000))).rejects.toMatchObject({
      code: 'MESSAGE_TOO_LARGE',
      message: expect.stringMatching(/> 50000: .* \(client_message_bytes_max\)$/),
    })
    // Replies have a size limit too.
    await expect(client.call('repeated', 'x', 60_000)).rejects.toThrow('ask for less')
    // The small call may have run, so it must not be reported as too large.
    expect(await small.catch(({ code }) => code)).not.toBe('MESSAGE_TOO_LARGE')
    await client.close()
  })

  it('applies over TCP, including to a stream of chunks', async () => {
    const node = await start({ ...limit, listen: ['tcp://127.0.0.1:0'] })
    const network = createSocketNetwork({ env: createRealEnv({ log: silentLog }) })
    for (const way of ['send', 'sendStream'] as const) {
      const connection = await network.dial(node.endpoints[1] as string)
      const closed = new Promise<CloseInfo>((resolve) =>
        connection.attach({ message() {}, malformed() {}, close: resolve }),
      )
      const sent = connection[way](large)
      await Promise.all([closed, Promise.resolve(sent).catch(() => {})])
    }
    expect(node.snapshot().frames.rpc).toBe(0)
  })

  it('no longer applies once the connection belongs to a node', async () => {
    const node = await start(limit)
    const session = await openSession(node.url)
    ends.push(() => session.close())
    session.send(await statusFrame())
    session.send(large)
    let answer = ''
    while (!answer.includes('"u":"r"')) answer = await session.next()
    expect(answer).toContain('"x":60000')
  })
})

describe('the security policy of a federation', () => {
  it.each<[string, object, string | undefined]>([
    ['blocked functions', { blockedFunctionsCrossFederation: ['acme.*'] }, 'function_blocked'],
    ['allowed functions', { allowedFunctionsCrossFederation: ['shop.*'] }, 'function_not_allowed'],
    ['a rate of none', { maxCrossFederationRequestsPerMinute: 0 }, 'rate_limited'],
    ['nothing', {}, undefined],
  ])('applies to requests on the link of a foreign node: %s', async (_, securityPolicy, reason) => {
    const federationConfig = {
      federationMode: 'explicit_bridging' as const,
      explicitBridges: [{ remoteClusterId: 'elm' }],
      securityPolicy,
    }
    const node = await start({ clusterId: 'oak', federationConfig })
    const session = await openSession(node.url)
    ends.push(() => session.close())
    session.send(await statusFrame('elm'))
    session.send(call('acme.pay'))
    let answer = ''
    while (!answer.includes('"u":"r"')) answer = await session.next()
    expect(JSON.parse(answer)).toMatchObject(
      reason === undefined ? { r: { x: 'paid' } } : { r: null, error: { details: { reason } } },
    )
  })

  it('also applies on the plaintext port, so a node without a certificate gets no link', async () => {
    const files = new CertificateDirectory()
    ends.push(() => files[Symbol.dispose]())
    const ca = mintCertificate({ name: 'CA', isCa: true })
    const own = files.add('oak', mintCertificate({ name: 'oak', issuer: ca }))
    const tls = {
      tlsCertFile: own.certFile as string,
      tlsKeyFile: own.keyFile as string,
      tlsCaFile: files.write('ca.crt', ca.certPem),
    }
    const node = await start({
      ...tls,
      clusterId: 'oak',
      listen: ['wss://127.0.0.1:0'],
      tlsRequireClientCert: true,
      authTokens: { clients: 'TC' },
      federationConfig: {
        federationMode: 'explicit_bridging',
        explicitBridges: [{ remoteClusterId: 'elm' }],
        securityPolicy: { requireMutualAuthentication: true },
      },
    })
    const session = await openSession(node.url, { authorization: 'Bearer TC' })
    session.send(await statusFrame('elm'))
    expect(await session.next()).toContain(
      'cluster elm requires certificates, and this connection showed none',
    )
    await session.closed
    expect(node.listPeers()).toEqual([])
  })
})
