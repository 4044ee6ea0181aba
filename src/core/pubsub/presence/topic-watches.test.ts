import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { createVirtualEnv } from '../../base/index.ts'
import { type PresencePayload, presencePayloads, type Subscription } from '../../wire/index.ts'
import { OwnMembers } from './own-members.ts'
import { ASK_INTERVAL_MS, LOST_ASKS_MAX } from './presence-links.ts'
import { TopicWatches } from './topic-watches.ts'

const TOPIC = 'room.7'

/** Sets up a node with members, a node with a watcher, and the messages in flight between them. */
function twoNodes() {
  const env = createVirtualEnv({ seed: 1 })
  const underWay: PresencePayload[] = []
  function send(_node: string, payload: PresencePayload): void {
    const read = presencePayloads.decode(presencePayloads.encode(payload), 0)
    expect(read).toEqual({ payload })
    underWay.push(payload)
  }
  const members = new OwnMembers(env, 'run', { send }, () => {})
  const links = {
    send,
    nodesWith: () => new Set(['a']),
    isGone: () => false,
    synced: () => undefined,
  }
  const watches = new TopicWatches(env.timers, links, () => [])
  const seen = new Set<string>()
  watches.watch(TOPIC, (report) => {
    for (const id of 'left' in report ? report.left : []) expect(seen.delete(id)).toBe(true)
    for (const { id } of 'members' in report ? report.members : report.joined) {
      expect(seen.has(id)).toBe(false)
      seen.add(id)
    }
  })
  function deliver(payload: PresencePayload | undefined): void {
    if (payload?.kind === 'ask') members.answer('b', payload)
    else if (payload !== undefined) watches.receive('a', payload)
  }
  function deliverAll(): void {
    while (underWay.length > 0) deliver(underWay.shift())
  }
  return { env, underWay, members, watches, seen, deliver, deliverAll }
}

/** Subscriptions with the same key count as one member. */
function subscription(id: number, key = id): Subscription {
  return {
    subscriptionId: `s${id}`,
    patterns: [{ pattern: TOPIC, exact: true }],
    subscriber: 'test',
    createdAt: 0,
    getBacklog: false,
    backlogSeconds: 0,
    member: { key: `k${key}`, identity: null, data: `{"n":${key}}` },
  }
}

describe('a node that watches the members of another', () => {
  it('reports no member twice and converges on the true list, even if messages are lost, repeated or reordered', async () => {
    const step = fc.tuple(
      fc.constantFrom('join', 'leave', 'deliver', 'repeat', 'lose', 'wait'),
      fc.nat(5),
    )
    const property = fc.property(fc.array(step, { maxLength: 60, size: 'max' }), async (steps) => {
      const { deliver, deliverAll, env, members, seen, underWay } = twoNodes()
      for (const [what, n] of steps) {
        const at = n % Math.max(1, underWay.length)
        if (what === 'join') members.added(subscription(n, n % 4))
        else if (what === 'leave') members.removed(subscription(n, n % 4))
        else if (what === 'deliver') deliver(underWay.splice(at, 1)[0])
        else if (what === 'repeat') deliver(underWay[at])
        else if (what === 'lose') underWay.splice(at, 1)
        else await env.advance(n * 2_000)
      }
      deliverAll()
      await env.advance(ASK_INTERVAL_MS)
      deliverAll()
      expect(seen).toEqual(new Set(members.membersOf(TOPIC).map(({ id }) => id)))
    })
    await fc.assert(property, { numRuns: sampled(50) })
  })

  it('repairs a gap immediately, with one request', async () => {
    const { deliverAll, env, members, seen, underWay, watches } = twoNodes()
    deliverAll()
    await env.advance(1)

    for (const id of [1, 2, 3]) members.added(subscription(id))
    underWay.shift()
    deliverAll()

    expect(seen.size).toBe(3)
    expect(watches.snapshot().gaps).toBe(1)
  })

  it('drops the members of a node that stops answering, and that node sends no more changes', async () => {
    const { deliverAll, env, members, seen, underWay } = twoNodes()
    members.added(subscription(1))
    deliverAll()

    await env.advance(LOST_ASKS_MAX * ASK_INTERVAL_MS)
    expect(seen.size).toBe(1)
    await env.advance(ASK_INTERVAL_MS)
    expect(seen.size).toBe(0)
    members.added(subscription(2))
    expect(underWay.filter(({ kind }) => kind !== 'ask')).toEqual([])
  })

  it('keeps a member until its last subscription has ended', async () => {
    const { deliverAll, env, members, seen } = twoNodes()
    members.added(subscription(1, 1))
    members.added(subscription(2, 1))
    deliverAll()
    await env.advance(1)

    members.removed(subscription(1, 1))
    deliverAll()
    expect(seen.size).toBe(1)
    members.removed(subscription(2, 1))
    deliverAll()
    expect(seen.size).toBe(0)
  })
})
