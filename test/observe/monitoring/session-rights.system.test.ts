/** A session reads other nodes with the rights that its token has there, and with no more. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import type { NodeTokens } from '../../../src/cluster/tokens/index.ts'
import { tokensSystem } from '../../../src/cluster/tokens/system.ts'
import type { FabricLog } from '../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../src/index.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { OPERATOR, READER, WAIT } from './failing-shop.ts'

const folder = mkdtempSync(join(tmpdir(), 'mpreg-sessions-'))
const nodes: MonitoredNode[] = []
let relay: MonitoredNode
let sibling: MonitoredNode

type Headers = Record<string, string>

async function start(name: string, key: string, settings: SettingsInput): Promise<MonitoredNode> {
  writeFileSync(join(folder, key), key.repeat(20))
  const one = await startMonitored({
    ...{ name, peers: nodes.slice(0, 1).map(({ node }) => node.url) },
    ...{ monitoringRequireToken: true, monitoringLocalAccess: false },
    tokenKeyFiles: join(folder, key),
    ...settings,
  })
  nodes.push(one)
  return one
}

beforeAll(async () => {
  const tokens = { monitoringToken: OPERATOR, monitoringReadToken: READER }
  relay = await start('oak', 'same', tokens)
  sibling = await start('elm', 'same', tokens)
  await start('ash', 'other', { monitoringToken: 'another'.repeat(5) })
  await start('fir', 'other', { monitoringReadToken: OPERATOR })
}, 120_000)

afterAll(async () => {
  await Promise.all(nodes.map((one) => one.stop()))
  rmSync(folder, { recursive: true })
})

async function sessionOf(response: Response): Promise<Headers> {
  const cookie = response.headers.get('set-cookie')?.split(';')[0] ?? ''
  const { body } = await relay.json('/mgmt/v1/whoami', { headers: { cookie } })
  expect(Object.keys(body)).not.toContain('proof')
  return { cookie, 'x-csrf-token': body.csrf_token }
}

async function signIn(token: string): Promise<Headers> {
  const body = JSON.stringify({ token })
  return sessionOf(await relay.get('/mgmt/v1/session', { method: 'POST', body }))
}

async function enterWithCode(token: string): Promise<Headers> {
  const headers = { authorization: `Bearer ${token}` }
  const { body } = await relay.json('/mgmt/v1/session/code', { method: 'POST', headers })
  return sessionOf(await relay.get(`/mgmt/v1/session/enter?code=${body.code}`))
}

function follow(headers: Headers) {
  return relay.json('/mgmt/v1/logs?scope=tasks&follower=a', { method: 'POST', headers, body: '{}' })
}

function expectRights(headers: Headers, expected: object): Promise<void> {
  return vi.waitFor(async () => {
    const log = (await follow(headers)).body as FabricLog
    const found = [
      ...log.nodes.map(({ lease, name }) => [name, lease === 'forbidden' ? 'reads' : 'switches']),
      ...log.missing.map(({ name, reason }) => [name, reason]),
    ]
    expect(Object.fromEntries(found)).toEqual(expected)
  }, WAIT)
}

it.for([signIn, enterWithCode])('has the rights of its token on each node: %o', async (open) => {
  const ash = 'forbidden'
  await expectRights(await open(OPERATOR), { oak: 'switches', elm: 'switches', ash, fir: 'reads' })
  await expectRights(await open(READER), { oak: 'reads', elm: 'reads', ash, fir: 'forbidden' })
})

it('reads the nodes that have the key of its signed token, until that is revoked', async () => {
  const tokens = relay.node.system(tokensSystem) as NodeTokens
  const { text, token } = await tokens.create({ name: 'ada', role: 'operator', days: 1, by: 'eve' })
  const session = await signIn(text)
  const others = { ash: 'forbidden', fir: 'forbidden' }
  await expectRights(session, { oak: 'switches', elm: 'switches', ...others })
  await (sibling.node.system(tokensSystem) as NodeTokens).revoke(token.id, 'eve')
  await vi.waitFor(async () => expect((await follow(session)).status).toBe(401), WAIT)
})
