/** A node behind a reverse proxy on its own machine. The requests carry what such a proxy sends. */
import { once } from 'node:events'
import { type OutgoingHttpHeaders, request } from 'node:http'
import { connect } from 'node:net'
import { describe, expect, it } from 'vitest'
import { WebSocket } from 'ws'
import type { Call } from '../../../src/core/rpc/index.ts'
import type { Node, SettingsInput } from '../../../src/node/app/index.ts'
import { listen, pagesServer, post, startNode } from './web-world.ts'

const TOKEN = '0123456789abcdef0123456789abcdef'
const ADMIN = { authorization: `Bearer ${TOKEN}` }
const VISITOR = { 'x-forwarded-for': '127.0.0.1, 192.0.2.7' }

const startMonitored = (settings: SettingsInput = {}) =>
  startNode({ monitoringEnabled: true, monitoringToken: TOKEN, mgmtEnabled: true, ...settings })

async function ask(node: Node, path: string, headers: OutgoingHttpHeaders, method = 'GET') {
  const sent = request(`${node.monitoringUrl}${path}`, { headers, method }).end()
  const [answer] = await once(sent, 'response')
  return { status: answer.statusCode, text: Buffer.concat(await answer.toArray()).toString() }
}

describe.each(['/mgmt/v1/audit', '/config'])('%s behind a proxy', (path) => {
  it('needs the token, which a program of the machine does not', async () => {
    const node = await startMonitored()
    expect((await ask(node, path, {})).status).toBe(200)
    for (const headers of [{ host: '192.0.2.7' }, VISITOR, { forwarded: 'for=192.0.2.7' }]) {
      expect((await ask(node, path, headers)).status).toBe(401)
      expect((await ask(node, path, { ...headers, ...ADMIN })).status).toBe(200)
    }
  })

  it('needs the token without a Host header', async () => {
    const { monitoringUrl } = await startMonitored()
    const socket = connect(Number(new URL(`${monitoringUrl}`).port), '127.0.0.1')
    socket.write(`GET ${path} HTTP/1.0\r\n\r\n`)
    expect(Buffer.concat(await socket.toArray()).toString()).toMatch(/^HTTP\/1.1 401/)
  })

  it('needs the token from the address of a trusted proxy, whatever the headers say', async () => {
    const node = await startMonitored({ trustedProxies: ['127.0.0.1'] })
    expect((await ask(node, path, { host: 'localhost' })).status).toBe(401)
  })

  it('stays open where the proxy asks for credentials itself', async () => {
    const node = await startMonitored({ monitoringRequireToken: false })
    expect((await ask(node, path, VISITOR)).status).toBe(200)
  })
})

describe('a trusted proxy', () => {
  it('passes changes only over TLS, and the audit log names its visitor', async () => {
    const node = await startMonitored({ trustedProxies: ['127.0.0.0/8'] })
    const revoke = (protocol: string) =>
      ask(
        node,
        '/mgmt/v1/token/01K5ZP2M8D3V6T0Q4YB7C9XENA/revoke',
        { ...ADMIN, ...VISITOR, 'x-forwarded-proto': protocol },
        'POST',
      )
    expect(await revoke('http')).toMatchObject({
      status: 403,
      text: expect.stringContaining('need TLS'),
    })
    expect((await revoke('https')).status).toBe(200)
    expect((await ask(node, '/mgmt/v1/audit', ADMIN)).text).toContain('"192.0.2.7"')
  })

  it.each([
    [['127.0.0.1'], '192.0.2.7'],
    [[], '127.0.0.1'],
  ])('%j makes functions see the caller at %s', async (trustedProxies, address) => {
    const node = await startNode({ trustedProxies, anonymousAccess: ['clients', 'web'] })
    node.register('from', ({ caller }: Call) => caller.remote, { withCall: true })
    const server = pagesServer()
    node.attach(server, { gateway: { functions: ['from'] } })
    const host = await listen(server)
    expect(await (await post(`http://${host}/api/from`, [], VISITOR)).text()).toContain(address)
    for (const url of [node.url, `ws://${host}/mpreg`]) {
      const socket = new WebSocket(url, { headers: VISITOR })
      await once(socket, 'open')
      socket.send(JSON.stringify({ role: 'rpc', u: '1', cmds: [{ name: 'a', fun: 'from' }] }))
      expect(String(await once(socket, 'message'))).toContain(address)
      socket.terminate()
    }
  })
})
