/** The dotted names of the Python client 0.3, as a client's connection brings them. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { resolveAliases } from '../../../src/core/rpc/index.ts'
import type { RpcRequest } from '../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { createSocketFabric, waitUntil } from '../../../src/tools/testing/index.ts'

async function twoNodes(settings: SettingsInput = {}, authToken?: string) {
  const fabric = await createSocketFabric({
    nodes: 2,
    settings,
    prepare(node, index) {
      if (index === 0) {
        node.register('add', (a: number, b: number) => a + b)
        node.register('shop.price', () => 3)
        node.register('who', () => 'bare')
      } else {
        node.register('far', () => 'far')
        node.register('app.who', () => 'dotted')
      }
    },
  })
  onTestFinished(() => fabric.close())
  await fabric.agreement()
  const client = await connect({ url: fabric.url(0), authToken })
  onTestFinished(() => client.close())
  return { client, fabric }
}

describe('a dotted name of the Python client', () => {
  it('reaches the function of the bare name, here and on another node', async () => {
    const { client } = await twoNodes()
    expect(await client.call('app.add', 1, 2)).toBe(3)
    expect(await client.call('app.far')).toBe('far')
    expect(await client.call('mpreg.system.echo', 'hello')).toBe('hello')
    expect(await client.call('mpreg.system.list_peers')).toHaveLength(1)
    expect(await client.call('mpreg.rpc.list')).toHaveProperty('items')
    expect(await client.call('mpreg.dns.list')).toHaveProperty('items')
    for (const name of ['app.nothing', 'app.shop.price', 'mpreg.queue.send'])
      await expect(client.call(name)).rejects.toThrow(`no node registers '${name}'`)
  })

  it('is explained as the function that it reaches', async () => {
    const { explain } = (await twoNodes()).fabric.node(0)
    expect(explain.function('app.far')).toMatchObject({
      name: 'far',
      verdict: 'runs_there',
      reason: expect.stringContaining("'app.far' is an alias of 'far'"),
    })
    expect(explain.function('app.who')).toMatchObject({ name: 'app.who', verdict: 'runs_there' })
  })

  it('is no alias if another node registers it, even after that node has left', async () => {
    const { client, fabric } = await twoNodes()
    expect(await client.call('app.who')).toBe('dotted')
    await fabric.stop(1)
    await waitUntil('the node has left', () => fabric.node(0).listPeers().length === 0)
    await expect(client.call('app.who')).rejects.toMatchObject({ rpcCode: 1001 })
  })

  it('needs the right to the function that it stands for, and no other', async () => {
    const { client } = await twoNodes(
      {
        authTokens: { pages: 'token-of-pages' },
        peerAuthTokens: { nodes: 'token-of-nodes' },
        peerAuthToken: 'token-of-nodes',
        tokenRights: { pages: { call: ['add', 'app.far', 'mpreg.*'] } },
      },
      'token-of-pages',
    )
    expect(await client.call('app.add', 1, 2)).toBe(3)
    await expect(client.call('app.far')).rejects.toMatchObject({ rpcCode: 403 })
    await expect(client.call('mpreg.rpc.list')).rejects.toMatchObject({ rpcCode: 403 })
  })

  it('is left alone where hubs may know a function of that name', () => {
    const request = {
      cmds: [{ fun: 'app.add' }, { fun: 'mpreg.system.echo' }],
    } as unknown as RpcRequest
    const names = { has: (name: string) => name === 'add', isComplete: () => false }
    expect(resolveAliases(request, names).cmds).toEqual([{ fun: 'app.add' }, { fun: 'echo' }])
  })
})
