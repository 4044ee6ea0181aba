import { describe, expect, it } from 'vitest'
import { createVirtualEnv, type VirtualEnv } from '../../../core/base/index.ts'
import { createLedgerQueue, type LedgerQueue } from './ledger-queue.ts'
import { type QueueGuarantee, type QueuePriority, queueMessage } from './message.ts'
import { createPolicies, feeOf, POLICY_DEFAULTS, type QueuePolicy } from './policy.ts'
import type { PolicySpec } from './queue-governance.ts'
import { routeScore } from './route-choice.ts'

const WEEK_MS = 7 * 86_400_000

/** Makes the members approve a policy. */
async function agree(
  env: VirtualEnv,
  { governance }: LedgerQueue,
  propose: (spec: PolicySpec) => Promise<string>,
  rules: object,
): Promise<void> {
  const id = await propose({ name: 'Rules', description: 'as agreed', ...rules })
  await governance.vote('anna', id, 'for')
  await env.advance(WEEK_MS + 1000)
  await governance.finalize(id)
  await governance.decide(id)
}

async function queueWith(
  kind: 'proposeFees' | 'proposePriorities' | 'proposeRouting' | 'proposeCapacity' | undefined,
  rules: object = {},
) {
  const env = createVirtualEnv({ seed: 1 })
  const queue = createLedgerQueue(env)
  await queue.governance.addMember('anna', 100, 1000)
  if (kind !== undefined)
    await agree(env, queue, (spec) => queue.governance[kind]('anna', spec), rules)
  return { env, queue }
}

const message = (sender_id: string, more: object = {}) => ({
  sender_id,
  recipient_id: 'kasse',
  processing_fee: 1000,
  ...more,
})

describe('a ledger-backed queue', () => {
  it.each<[number, QueuePriority, QueueGuarantee, number]>([
    [10, 'normal', 'at_least_once', 5],
    [4096, 'normal', 'at_least_once', 8],
    [102_400, 'normal', 'at_least_once', 200],
    [204_800, 'normal', 'at_least_once', 200],
    [10, 'emergency', 'exactly_once', 5],
    [4096, 'emergency', 'exactly_once', 80],
    [102_400, 'emergency', 'exactly_once', 2000],
    [4096, 'bulk', 'at_most_once', 5],
    [102_400, 'bulk', 'at_most_once', 10],
  ])(
    'charges a message of %d bytes with priority %s and guarantee %s a fee of %d',
    (bytes, priority, delivery_guarantee, fee) => {
      const env = createVirtualEnv({ seed: 1 })
      const one = queueMessage(env, {
        sender_id: 'a',
        recipient_id: 'b',
        priority,
        delivery_guarantee,
        payload: new Uint8Array(bytes),
      })
      expect(feeOf(one, [{ parameters: POLICY_DEFAULTS } as QueuePolicy])).toBe(fee)
      expect(feeOf(one, [])).toBe(1)
    },
  )

  it('refuses an offer below the fee, and records the refusal', async () => {
    const { queue } = await queueWith('proposeFees', { base_fee_per_mb: 7 })
    await expect(queue.submit(message('bo', { processing_fee: 6 }))).rejects.toThrow(
      'Insufficient fee: 6 < 7',
    )
    const payload = Buffer.from(
      queue.ledger.chain.latest.transactions[0]?.payload ?? '',
      'hex',
    ).toString()
    expect(payload).toContain('"action": "submit_failed"')
    expect(payload).toContain('"error": "Insufficient fee: 6 < 7"')
  })

  it("limits each sender's consecutive deliveries and enforces its quota", async () => {
    const { queue } = await queueWith('proposePriorities', {
      max_consecutive_same_sender: 2,
      max_messages_per_sender: 10,
    })
    await queue.registerRoute({ source_hub: 'x', destination_hub: 'y', reliability_score: 1 }, 'x')
    for (const id of ['1', '2', '3']) await queue.submit(message('first', { message_id: id }))
    await queue.submit(message('other', { priority: 'low' }))
    const senders = [await queue.next(), await queue.next(), await queue.next()].map(
      (one) => one?.sender_id,
    )
    expect(senders).toEqual(['first', 'first', 'other'])
    for (let count = 3; count < 10; count++) await queue.submit(message('first'))
    await expect(queue.submit(message('first'))).rejects.toThrow('Sender first exceeded quota')
  })

  it.each([
    ['two hours ahead', 7_200],
    ['two hours back', -7_200],
    ['a year ahead', 31_536_000],
    ['a year back', -31_536_000],
  ])('preserves quotas, TTLs and order if the clock is set %s', async (_how, seconds) => {
    const { env, queue } = await queueWith('proposePriorities', { max_messages_per_sender: 2 })
    await queue.registerRoute({ source_hub: 'x', destination_hub: 'y', reliability_score: 1 }, 'x')
    await env.advance(3_700_000)
    const expiring = { message_id: 'expires', expires_at: env.clock.wall() + 3_000 }
    await queue.submit(message('first', { message_id: 'old' }))
    await queue.submit(message('first', expiring))
    env.shiftWall(seconds)
    await env.advance(1_800_000)
    await expect(queue.submit(message('first'))).rejects.toThrow('exceeded quota')
    await queue.submit(message('second', { message_id: 'new' }))
    expect(queue.messages.map((one) => one.message_id)).toEqual(['old', 'expires', 'new'])
    await env.advance(1_801_000)
    await queue.submit(message('first', { message_id: 'next hour' }))
    const delivered = [await queue.next(), await queue.next(), await queue.next()]
    expect(delivered.map((one) => one?.message_id)).toEqual(['old', 'new', 'next hour'])
  })

  it('adds one block for a route or a sent message, and two for a delivered message', async () => {
    const { queue } = await queueWith(undefined)
    const grown = async (step: () => Promise<unknown>) => {
      const before = queue.ledger.chain.height
      await step()
      return queue.ledger.chain.height - before
    }
    const route = { source_hub: 'x', destination_hub: 'y', latency_ms: 5000, reliability_score: 1 }
    expect(await grown(() => queue.registerRoute(route, 'x'))).toBe(1)
    expect(await grown(() => queue.submit(message('a', { priority: 'low' })))).toBe(1)
    expect(await grown(() => queue.next())).toBe(2)
    await queue.submit(message('a', { priority: 'emergency' }))
    await expect(queue.next()).rejects.toThrow('No suitable route found')
    expect([queue.messages.length, queue.numbers()]).toEqual([
      1,
      expect.objectContaining({ messages_processed: 1, messages_failed: 1 }),
    ])
  })

  it('neither loses nor duplicates a message while its ledger cannot be written', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { ledger } = createLedgerQueue(env)
    let isFull = false
    const append: typeof ledger.append = (...given) =>
      isFull ? Promise.reject(new Error('the disk is full')) : ledger.append(...given)
    const queue = createLedgerQueue(env, {
      ledger: Object.create(ledger, { append: { value: append } }),
    })
    await queue.registerRoute({ source_hub: 'x', destination_hub: 'y', reliability_score: 1 }, 'x')
    await queue.submit(message('a', { message_id: '1' }))
    isFull = true
    await expect(queue.submit(message('a', { message_id: '2' }))).rejects.toThrow(
      'the disk is full',
    )
    await expect(queue.next()).rejects.toThrow('the disk is full')
    expect(queue.messages.map(({ message_id: id }) => id)).toEqual(['1'])
    isFull = false
    expect(await queue.next()).toMatchObject({ message_id: '1', retry_count: 0 })
  })

  it('scores routes by speed, price and reliability', () => {
    const route = {
      route_id: 'r',
      source_hub: 'x',
      destination_hub: 'y',
      path_hops: [],
      bandwidth_mbps: 0,
      status: 'active',
    } as const
    expect(
      routeScore({ ...route, latency_ms: 50, cost_per_mb: 10, reliability_score: 0.99 }, 'normal'),
    ).toBeCloseTo(0.957, 3)
    expect(
      routeScore({ ...route, latency_ms: 200, cost_per_mb: 2, reliability_score: 0.95 }, 'normal'),
    ).toBeCloseTo(0.939, 3)
  })

  it('applies approved policies on routes and queue depth', async () => {
    const { queue } = await queueWith('proposeCapacity', { max_queue_depth: 1 })
    await queue.submit(message('a'))
    await expect(queue.submit(message('a'))).rejects.toThrow('the queue is full with 1 messages')
    const routed = (await queueWith('proposeRouting', { preferred_routes: ['slow'] })).queue
    for (const [route_id, latency_ms] of [
      ['fast', 1],
      ['slow', 300],
    ] as const)
      await routed.registerRoute(
        { route_id, source_hub: 'x', destination_hub: 'y', latency_ms, reliability_score: 1 },
        'x',
      )
    await routed.submit(message('a'))
    expect((await routed.next())?.route_id).toBe('slow')
  })

  it('keeps ordered messages in order, whatever their priority', async () => {
    const { queue } = await queueWith(undefined)
    const ordered = { delivery_guarantee: 'ordered' }
    await queue.submit(message('a', { message_id: '1', priority: 'low', ...ordered }))
    await queue.submit(message('a', { message_id: '2', priority: 'high', ...ordered }))
    await queue.submit(message('b', { message_id: '3', priority: 'high', ...ordered }))
    expect(queue.messages.map(({ message_id: id }) => id)).toEqual(['3', '1', '2'])
  })

  it('drops expired policies', () => {
    const env = createVirtualEnv({ seed: 1 })
    const policies = createPolicies(env)
    const rule = {
      policy_type: 'fees',
      approved_by_dao: true,
      effective_from: 0,
      effective_until: null,
    } as QueuePolicy
    for (const change of [
      {},
      { approved_by_dao: false },
      { effective_until: 1 },
      { policy_type: 'routing' as const },
    ])
      policies.add({ ...rule, ...change })
    expect([policies.active('fees').length, policies.active().length]).toEqual([1, 2])
  })
})
