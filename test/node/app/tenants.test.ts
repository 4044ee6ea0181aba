/** Tests tenants that present their credential to one node and ask about functions on another. */
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { openSession } from '../../core/interop/wire-session.ts'

interface Described {
  readonly items: readonly {
    readonly identity: { readonly name: string }
    readonly spec?: object
  }[]
}

async function start(
  name: string,
  peers: readonly string[],
  settings: SettingsInput = {},
): Promise<Node> {
  const node = await createNode({
    name,
    port: 0,
    peers: [...peers],
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
    gossipInterval: 0.2,
    discoveryPolicyEnabled: true,
    discoveryPolicyRules: [{ namespace: 'svc.private', visibility_tenants: ['t1'] }],
    discoveryTenantMode: true,
    discoveryTenantAllowRequestOverride: false,
    discoveryTenantCredentials: [{ tenantId: 't1', token: 'token-of-t1' }],
    ...settings,
  })
  node.register(`svc.private.${name}`, (x: number) => x)
  await node.start()
  onTestFinished(() => node.stop())
  return node
}

it('tenants see on other nodes what they may see on this one, if those nodes know their credential too', async () => {
  const near = await start('near', [])
  await start('far', [near.url])
  await start('stranger', [near.url], {
    discoveryTenantCredentials: [{ tenantId: 't1', token: 'another-token' }],
  })
  const client = await connect({ url: near.url, authToken: 'token-of-t1' })
  onTestFinished(() => client.close())
  let items: Described['items'] = []
  while (items.length < 3)
    items = ((await client.call('rpc_describe', { namespace: 'svc.private' })) as Described).items
  expect(items.map(({ identity, spec }) => [identity.name, spec !== undefined])).toEqual([
    ['svc.private.far', true],
    ['svc.private.near', true],
    ['svc.private.stranger', false],
  ])
})

it.for([{}, { authTokens: { t1: 'token-of-t1' } }])(
  'a token in the URL or in a subprotocol selects its tenant on a node with %j',
  async (settings) => {
    const node = await start('near', [], settings)
    const cmds = [{ name: 'x', fun: 'rpc_describe', args: [{ namespace: 'svc.private' }] }]
    for (const session of [
      await openSession(`${node.url}/?access_token=token-of-t1`),
      await openSession(node.url, { 'Sec-WebSocket-Protocol': 'mpreg.token.token-of-t1' }),
    ]) {
      session.send(JSON.stringify({ role: 'rpc', u: 'u', cmds }))
      expect(await session.next()).toContain('svc.private.near')
      await session.close()
    }
  },
)
