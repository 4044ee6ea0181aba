import { describe, expect, it } from 'vitest'
import { loggingEnv, scriptedNode, watch } from '../../../../test/support/scripted-client.ts'
import { openNodeClient } from '../../../node/client/client.ts'

/** Connects, and publishes three messages, from whose answers the client learns about batches. */
async function setUp({ batches = true, pendingMax = 1_000 } = {}) {
  const { env } = loggingEnv()
  const node = scriptedNode()
  const client = await openNodeClient(node.dial, { url: 'ws://script', env, pendingMax })
  const publish = (count: number, payload: unknown = 1) =>
    Array.from({ length: count }, () => watch(client.publish('t', payload)))
  publish(3)
  await env.advance(0)
  const first = node.link.frames.splice(0)
  for (const { u } of first) node.link.acknowledge({ operation_id: u, batches })
  await env.advance(0)
  const sizes = () => node.link.frames.map(({ rows }) => (Array.isArray(rows) ? rows.length : 1))
  return { client, env, first, node, publish, sizes }
}

describe('publications of one turn', () => {
  it('offer batches, and travel alone unless the node takes them', async () => {
    const { env, first, publish, sizes } = await setUp({ batches: false })
    expect(first.map(({ batches }) => batches)).toEqual([undefined, true, true])
    publish(2)
    await env.advance(0)
    expect(sizes()).toEqual([1, 1])
  })

  it('count as pending one by one, and are accepted or refused one by one', async () => {
    const { client, env, node, publish, sizes } = await setUp({ pendingMax: 4 })
    const outcomes = publish(3)
    expect(client.stats().pending).toBe(3)
    await env.advance(0)
    expect(sizes()).toEqual([3])
    expect(client.stats()).toMatchObject({ pending: 3, requestsSent: 6 })
    node.link.acknowledge({ refused: [[1, 'forbidden']] })
    await env.advance(0)
    expect(outcomes).toMatchObject([
      { value: undefined },
      { error: { message: 'forbidden' } },
      { value: undefined },
    ])
    expect(client.stats().pending).toBe(0)
  })

  it.each([1, 2])('fail if the node does not accept their frame of %i', async (count) => {
    const { env, node, publish } = await setUp()
    const outcomes = publish(count)
    await env.advance(0)
    node.link.acknowledge({ success: false })
    await env.advance(0)
    expect(outcomes).toMatchObject(Array(count).fill({ error: { code: 'operation_refused' } }))
  })

  it('leave at once when there are 32, and the rest before any other request', async () => {
    const { client, publish, sizes } = await setUp()
    publish(34)
    expect(sizes()).toEqual([32])
    watch(client.call('f'))
    expect(sizes()).toEqual([32, 2, 1])
  })

  it('are split when they are large', async () => {
    const { env, publish, sizes } = await setUp()
    publish(8, 'x'.repeat(10_000))
    await env.advance(0)
    expect(sizes()).toEqual([3, 3, 2])
  })

  it('do not exceed the limit of pending requests', async () => {
    const { env, publish } = await setUp({ pendingMax: 3 })
    const outcomes = publish(4)
    await env.advance(0)
    expect(outcomes).toEqual([
      {},
      {},
      {},
      { error: expect.objectContaining({ code: 'too_many_pending' }) },
    ])
  })

  it('travel alone again on a new connection, without their empty headers', async () => {
    const { client, env, node, publish, sizes } = await setUp()
    node.link.close(1006)
    await env.advance(5_000)
    publish(1)
    watch(client.publish('t', 1, { a: 1, b: null, c: undefined }))
    await env.advance(0)
    expect(sizes()).toEqual([1, 1])
    expect((node.link.last.message as { headers: object }).headers).toEqual({ a: 1 })
  })
})
