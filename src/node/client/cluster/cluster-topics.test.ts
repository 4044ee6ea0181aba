import { describe, expect, it, vi } from 'vitest'
import { loggingEnv } from '../../../../test/support/scripted-client.ts'
import { ClientClosedError, RequestTimeoutError } from '../../../core/client/errors.ts'
import type { NodeClient } from '../client.ts'
import { ClusterTopics } from './cluster-topics.ts'

const CLOSED = new ClientClosedError('closed')

async function setUp(onLost: () => void = () => {}) {
  const { env, logged, steadyEnv } = loggingEnv()
  /** The ids of the subscriptions that nodes have now. */
  const active = new Set<string>()
  let lastId = 0
  const addSubscription = vi.fn(async () => {
    const id = `s${++lastId}`
    active.add(id)
    return { id, unsubscribe: async () => void active.delete(id) }
  })
  const home = (state: string) => ({
    url: state,
    client: { state, addSubscription } as unknown as NodeClient,
  })
  const connect = vi.fn(async () => home('connected'))
  const topics = new ClusterTopics(steadyEnv, connect)
  const subscription = await topics.subscribe('t', () => {}, { onLost })
  async function move() {
    topics.leave()
    await env.advance(0)
  }
  return { active, addSubscription, connect, env, home, logged, move, subscription, topics }
}

describe('a subscription that moves to another node', () => {
  it('stays at the old node for five more seconds', async () => {
    const { active, env, move, subscription, topics } = await setUp()
    await move()
    await env.advance(4_999)
    expect([...active]).toEqual(['s1', 's2'])
    await env.advance(1)
    expect([[...active], subscription.id, topics.moves]).toEqual([['s2'], 's2', 1])
  })

  it('ends at both nodes when it is unsubscribed', async () => {
    const { active, env, move, subscription, topics } = await setUp()
    await move()
    await subscription.unsubscribe()
    expect([active.size, topics.size, env.pendingTimers]).toEqual([0, 0, 0])
  })

  it('ends at the old node when the client closes, and logs an onLost that rejects', async () => {
    const { active, env, logged, move, topics } = await setUp(() =>
      Promise.reject(new Error('own')),
    )
    await move()
    topics.close(CLOSED)
    await env.advance(0)
    expect([active.has('s1'), topics.size, topics.homeUrl, env.pendingTimers]).toEqual([
      false,
      0,
      undefined,
      0,
    ])
    expect(logged).toEqual(['error: onLost failed'])
    await expect(topics.home()).rejects.toBe(CLOSED)
  })

  it('skips a connection that has just closed, and asks again after a timeout', async () => {
    const { addSubscription, connect, home, move, subscription, topics } = await setUp()
    connect.mockResolvedValueOnce(home('closed'))
    addSubscription.mockRejectedValueOnce(new RequestTimeoutError('late'))
    await move()
    expect([topics.homeUrl, subscription.id]).toEqual(['connected', 's2'])
  })

  it('looks for a node with doubling pauses up to a limit, until it is unsubscribed', async () => {
    const { connect, env, move, subscription } = await setUp()
    connect.mockRejectedValue(new Error('down'))
    await move()
    for (const ms of [500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000]) {
      connect.mockClear()
      await env.advance(ms - 1)
      expect(connect).not.toHaveBeenCalled()
      await env.advance(1)
      expect(connect).toHaveBeenCalledOnce()
    }
    await subscription.unsubscribe()
    await env.advance(15_000)
    expect(env.pendingTimers).toBe(0)
  })

  it('cancels its next attempt when a node is found for another purpose', async () => {
    const { connect, env, move, topics } = await setUp()
    connect.mockRejectedValueOnce(new Error('down'))
    await move()
    await topics.home()
    await env.advance(0)
    // The remaining timer ends the subscription at the old node.
    expect(env.pendingTimers).toBe(1)
  })
})

describe('a subscription that the node refuses', () => {
  it('is forgotten', async () => {
    const { addSubscription, topics } = await setUp()
    addSubscription.mockRejectedValueOnce(new Error('forbidden'))
    await expect(topics.subscribe('u', () => {}, {})).rejects.toThrow('forbidden')
    expect(topics.size).toBe(1)
  })
})
