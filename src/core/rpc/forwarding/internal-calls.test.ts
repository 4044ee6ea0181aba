import { expect, it } from 'vitest'
import { functionSample } from '../../../../test/support/catalog-entries.ts'
import { loneForwarder } from '../../../../test/support/lone-forwarder.ts'
import { createVirtualEnv } from '../../base/index.ts'
import type { Caller } from '../call.ts'
import { forNodes, isForNodes, ownCall, ownCaller } from './internal-calls.ts'
import { createNodeCalls } from './node-call.ts'

it("a node's own call counts its time down to zero", async () => {
  const env = createVirtualEnv({ seed: 1 })
  await env.advance(100)
  const call = ownCall(env, ownCaller('moss'), 'f', 500)
  await env.advance(200)
  expect([call.deadlineMs, call.remainingMs()]).toEqual([600, 300])
  await env.advance(400)
  expect(call.remainingMs()).toBe(0)
})

it('a function for nodes admits nodes and admins, but no client, even of another node', () => {
  const authorize = forNodes((connectionId) => connectionId === 'node')
  const admits = (more: Partial<Caller>) =>
    (authorize as (call: object) => unknown)({ caller: { ...ownCaller('moss'), ...more } })
  expect([
    admits({}),
    admits({ isAdmin: false, connectionId: 'node' }),
    admits({ isAdmin: false, connectionId: 'node', identity: 'pages' }),
    admits({ isAdmin: false, connectionId: 'client' }),
  ]).toEqual([true, true, false, false])
  const hooks = [authorize, () => true, undefined]
  expect(hooks.map((hook) => isForNodes({ authorize: hook }))).toEqual([true, false, false])
})

it.each([
  ['id', 'id'],
  ['', null],
])('a call to one node with the function id %j asks for %j, and never moves', async (id, asked) => {
  const node = loneForwarder()
  node.world.others = [functionSample('f', { node_id: 'a' })]
  await node.env.advance(100)
  const parent = ownCall(node.env, ownCaller('moss'), 'f', 500)
  const target = functionSample('f', { id, node_id: 'b' })
  const result = createNodeCalls(node.env, node.forwarder)(target, { args: [1] }, parent)
  await node.env.advance(499)
  node.answer({ success: false, error: { error: 'fabric_route_not_found' } })
  expect(node.sent).toMatchObject([{ to: 'b', body: { function_id: asked, args: [1] } }])
  expect(await result).toMatchObject({ text: '{"error":"fabric_route_not_found"}' })
})
