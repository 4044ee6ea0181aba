import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import {
  CLUSTER,
  describeSyncAmong,
  eventually,
  fabric,
  functionEntry,
  knows,
  LEASE_SECONDS,
  type Member,
  mesh,
  offer,
  seeded,
  stampCount,
} from '../../../../test/support/synced-catalogs.ts'
import {
  encodeSync,
  type FunctionEntry,
  OutboundFrame,
  type SyncFrame,
  type SyncMessage,
} from '../../../core/wire/index.ts'

// The long test covers 100 and 300 nodes.
describeSyncAmong(30)

describe('a record', () => {
  it('disappears everywhere when its owner dies, and does not return', async () => {
    const net = fabric()
    for (let i = 0; i < 12; i++) net.add(`n${i}`)
    mesh(net)
    const dead = net.members[3] as Member
    offer(dead, 'press.start')
    expect(
      await eventually(
        net,
        () => net.members.every((member) => knows(member, 'press.start')),
        5_000,
      ),
    ).toBe(true)
    net.kill(dead)
    await net.time.advance((LEASE_SECONDS - 40) * 1000)
    expect(net.members.every((member) => knows(member, 'press.start'))).toBe(true)
    await net.time.advance(60_000)
    for (let second = 0; second < 2 * LEASE_SECONDS; second += 5) {
      expect(net.members.some(({ catalog }) => catalog.ownerStamp(dead.id) !== undefined)).toBe(
        false,
      )
      await net.time.advance(5_000)
    }
    // A node that has just joined does not bring it back either.
    const late = net.add('late')
    for (const { id } of net.members) net.bus.link(late.id, id)
    await net.time.advance(10_000)
    expect(knows(late, 'press.start')).toBe(false)
    expect(stampCount(late.catalog)).toBe(12)
  })

  it('stays alive as long as its owner does, regardless of clock skew', async () => {
    const net = fabric()
    for (let i = 0; i < 6; i++)
      net.add(`n${i}`, { clockOffset: [0, 600, -600, 86_400, -86_400, 0][i] as number })
    mesh(net)
    for (const member of net.members) offer(member, `f.${member.id}`)
    await net.time.advance(3 * LEASE_SECONDS * 1000)
    for (const member of net.members)
      for (const { id } of net.members)
        expect([member.id, id, knows(member, `f.${id}`)]).toEqual([member.id, id, true])
  })

  it('crosses a single link between two groups, and so do its heartbeats', async () => {
    const net = fabric()
    for (let i = 0; i < 40; i++) net.add(`n${String(i).padStart(2, '0')}`)
    for (const group of [net.members.slice(0, 20), net.members.slice(20)]) {
      for (const a of group) for (const b of group) net.bus.link(a.id, b.id)
    }
    net.bus.link('n00', 'n20')
    await net.time.advance(20_000)
    offer(net.members[39] as Member, 'press.start')
    expect(
      await eventually(
        net,
        () => net.members.every((member) => knows(member, 'press.start')),
        60_000,
      ),
    ).toBe(true)
    for (let second = 0; second < 4 * LEASE_SECONDS; second += 5) {
      await net.time.advance(5_000)
      expect(net.members.map(({ catalog }) => stampCount(catalog))).toEqual(new Array(40).fill(40))
    }
  })

  it('with removed entries reaches nodes that were partitioned in the meantime', async () => {
    const net = fabric()
    const [a, b] = [net.add('a'), net.add('b')]
    net.bus.link('a', 'b')
    offer(a, 'one', 'two')
    await net.time.advance(1_000)
    net.bus.unlink('a', 'b')
    a.catalog.local.remove('functions', {
      cluster_id: CLUSTER,
      node_id: 'a',
      identity: functionEntry(a, 'one').identity,
      resources: [],
    })
    a.catalog.local.commit()
    offer(a, 'three')
    await net.time.advance(1_000)
    net.bus.link('a', 'b')
    await net.time.advance(1_000)
    expect(['one', 'two', 'three'].map((name) => knows(b, name))).toEqual([false, true, true])
  })

  it('forged by another node is refuted by its owner', async () => {
    const net = fabric()
    for (let i = 0; i < 10; i++) net.add(`n${i}`)
    mesh(net)
    const victim = net.members[0] as Member
    offer(victim, 'press.start')
    await net.time.advance(5_000)
    const epoch = victim.catalog.local.epoch
    const liar = net.bus.join('liar', {
      extensions: ['sync/1'],
      connected: () => {},
      lost: () => {},
      frame: () => {},
    })
    for (const { id } of net.members.slice(5)) net.bus.link('liar', id)
    const forged = {
      node_id: victim.id,
      cluster_id: CLUSTER,
      instance_id: 'x',
      epoch: epoch + 7,
      version: 99,
      beat: 3,
      age_ms: 0,
      since: 0,
    }
    const message: SyncMessage = {
      kind: 'state',
      owners: [
        {
          ...forged,
          entries: [{ kind: 'functions', version: 99, entry: functionEntry(victim, 'evil') }],
          removals: [],
        },
      ],
    }
    for (const { id } of net.members.slice(5))
      liar.send(
        id,
        new OutboundFrame<SyncFrame>({ role: 'fabric-sync', payload: message }, encodeFrame),
      )
    await net.time.advance(100)
    expect(net.members.some((member) => knows(member, 'evil'))).toBe(true)
    expect(
      await eventually(
        net,
        () => net.members.every((member) => !knows(member, 'evil') && knows(member, 'press.start')),
        5_000,
      ),
    ).toBe(true)
    expect(victim.sync.snapshot().refutations).toBe(1)
    expect(victim.catalog.local.epoch).toBeGreaterThan(epoch + 7)
  })

  it('of 10000 functions fits through frames of 1 MiB', async () => {
    const net = fabric()
    const frameBytesMax = 1024 * 1024
    const [a, b, c] = ['a', 'b', 'c'].map((id) =>
      net.add(id, { frameBytesMax, printed: true }),
    ) as [Member, Member, Member]
    offer(
      a,
      ...Array.from(
        { length: 10_000 },
        (_, i) => `press.number_${i}.with_a_name_of_ordinary_length`,
      ),
    )
    net.bus.link('a', 'b')
    net.bus.link('b', 'c')
    expect(await eventually(net, () => c.catalog.list('functions').length === 10_000, 20_000)).toBe(
      true,
    )
    expect(b.sync.snapshot()).toMatchObject({
      entries_received: 10_001 + 1,
      entries_duplicate: 0,
      gaps: 0,
      not_delivered: 0,
    })
  })

  /**
   * Announces to `a` a record that only `other` can supply, and returns which peers were asked for
   * it and when.
   */
  async function askedAfter(first: 'does not answer' | 'is gone already') {
    const net = fabric()
    const a = net.add('a')
    const asked: string[] = []
    for (const peer of ['first', 'other']) {
      net.bus.join(peer, {
        extensions: ['sync/1'],
        connected: () => {},
        lost: () => {},
        frame(_, { value }) {
          if ((value as SyncFrame).payload.kind === 'want')
            asked.push(`${peer} ${net.time.clock.monotonic()}`)
        },
      })
      if (peer === 'other' || first === 'does not answer') net.bus.link('a', peer)
      a.sync.receive(peer, {
        kind: 'have',
        items: [{ node_id: 'owner', epoch: 5, version: 2, beat: 1, age_ms: 0 }],
      })
    }
    await net.time.advance(5_000)
    return { asked, snapshot: a.sync.snapshot() }
  }

  it('is requested from the next peer if the first does not answer', async () => {
    const { asked, snapshot } = await askedAfter('does not answer')
    expect(asked).toEqual(['first 5', 'other 2005'])
    expect(snapshot).toMatchObject({ in_flight: 0, request_timeouts: 2 })
  })

  it('is requested from the next peer immediately if the first request could not be sent', async () => {
    expect((await askedAfter('is gone already')).asked).toEqual(['other 5'])
  })
})

describe('rumors', () => {
  it('are not sent back to their sender', async () => {
    const net = fabric()
    const [a, b, c] = ['a', 'b', 'c'].map((id) => net.add(id)) as [Member, Member, Member]
    net.bus.link('a', 'b')
    net.bus.link('b', 'c')
    await net.time.advance(5_000)
    const before = [a, b, c].map(({ sync }) => sync.snapshot().messages_received)
    offer(a, 'press.start')
    await net.time.advance(900)
    const after = [a, b, c].map(({ sync }) => sync.snapshot().messages_received)
    // The owner's neighbour gets the record. The next node gets its stamp, fetches the record, and
    // does not forward it.
    expect(
      after.map((kinds, i) => [
        kinds.state - (before[i]?.state ?? 0),
        kinds.have - (before[i]?.have ?? 0),
      ]),
    ).toEqual([
      [0, 0],
      [1, 0],
      [1, 1],
    ])
  })
})

describe('sync', () => {
  it("drops messages beyond a peer's rate limit, and skips unreadable ones", () => {
    const net = fabric()
    const a = net.add('a')
    a.sync.receiveFrame('b', { payload: { kind: 'gift' } }, '{"payload":{"kind":"gift"}}')
    for (let i = 0; i < 3_000; i++) a.sync.receive('b', { kind: 'have', items: [] })
    expect(a.sync.snapshot()).toMatchObject({ unreadable_messages: 1, rate_limited: 1_001 })
    expect(a.sync.snapshot().messages_received.have).toBe(1_999)
  })

  it('sends nothing once it is stopped', async () => {
    const net = fabric()
    const [a] = [net.add('a'), net.add('b')]
    net.bus.link('a', 'b')
    await net.time.advance(2_000)
    a.sync.stop()
    const sent = a.sync.snapshot().messages_sent
    offer(a, 'press.start')
    await net.time.advance(10_000)
    expect(a.sync.snapshot().messages_sent).toEqual(sent)
  })

  it('makes all catalogs converge after any mix of offers, withdrawals, message loss and partitions', async () => {
    const step = fc.oneof(
      fc.record({ kind: fc.constant('offer' as const), node: fc.nat(5), name: fc.nat(3) }),
      fc.record({ kind: fc.constant('withdraw' as const), node: fc.nat(5), name: fc.nat(3) }),
      fc.record({ kind: fc.constant('link' as const), node: fc.nat(5), other: fc.nat(5) }),
      fc.record({ kind: fc.constant('unlink' as const), node: fc.nat(5), other: fc.nat(5) }),
      fc.record({ kind: fc.constant('wait' as const), ms: fc.integer({ min: 1, max: 400 }) }),
      fc.record({ kind: fc.constant('lose' as const), share: fc.constantFrom(0, 0.3, 0.7) }),
    )
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), fc.nat(), async (steps, seed) => {
        const random = seeded(String(seed), () => 0)
        let lostShare = 0
        const net = fabric(
          () => 5 + random.int(30),
          () => random.next() < lostShare,
        )
        for (let i = 0; i < 6; i++) net.add(`n${i}`)
        mesh(net)
        for (const step of steps) {
          const member = 'node' in step ? (net.members[step.node] as Member) : undefined
          const other = 'other' in step ? `n${step.other}` : ''
          if (step.kind === 'offer') offer(member as Member, `f${step.node}.${step.name}`)
          if (step.kind === 'withdraw') withdraw(member as Member, `f${step.node}.${step.name}`)
          if (step.kind === 'link') net.bus.link((member as Member).id, other)
          if (step.kind === 'unlink') net.bus.unlink((member as Member).id, other)
          if (step.kind === 'wait') await net.time.advance(step.ms)
          if (step.kind === 'lose') lostShare = step.share
        }
        lostShare = 0
        mesh(net)
        await net.time.advance(15_000)
        const truth = net.members.map(({ id, catalog }) => [
          id,
          catalog.local.version,
          catalog.local.entries('functions').map(nameOf).sort(),
        ])
        for (const { catalog } of net.members) {
          const view = net.members.map(({ id }) => [
            id,
            catalog.ownerStamp(id)?.version,
            catalog
              .list('functions')
              .filter(({ node_id }) => node_id === id)
              .map(nameOf)
              .sort(),
          ])
          expect(view).toEqual(truth)
        }
      }),
      { numRuns: sampled(25) },
    )
  })
})

function withdraw(member: Member, name: string): void {
  const { identity } = functionEntry(member, name)
  member.catalog.local.remove('functions', {
    cluster_id: CLUSTER,
    node_id: member.id,
    identity,
    resources: [],
  })
  member.catalog.local.commit()
}

function nameOf({ identity }: FunctionEntry): string {
  return identity.name
}

function encodeFrame({ payload }: SyncFrame): string {
  return encodeSync(payload)
}
