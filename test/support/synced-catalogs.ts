/**
 * Simulates nodes that synchronize their catalogs in virtual time, using the real catalog and sync
 * code over simulated links.
 */
import { describe, expect, it } from 'vitest'
import { createCatalog } from '../../src/cluster/fabric/catalog/catalog.ts'
import type { Catalog } from '../../src/cluster/fabric/catalog/catalog-api.ts'
import { Sync } from '../../src/cluster/fabric/sync/sync.ts'
import {
  createSeededRandom,
  type Env,
  type Random,
  silentLog,
  type VirtualTime,
} from '../../src/core/base/index.ts'
import type { FunctionEntry, NodeEntry, SelfReport, SyncFrame } from '../../src/core/wire/index.ts'
import { type BusLinks, type BusOptions, createMessageBus, type MessageBus } from './message-bus.ts'
import { createSynchronousTime } from './synchronous-time.ts'

export const CLUSTER = 'c'
export const LEASE_SECONDS = 120
const INTERVAL_SECONDS = 1

export interface Member {
  readonly id: string
  readonly env: Env
  readonly catalog: Catalog
  readonly sync: Sync
  readonly links: BusLinks
}

interface MemberOptions {
  readonly clockOffset?: number
  readonly frameBytesMax?: number
  readonly printed?: boolean
  /** The heartbeat interval. By default, it is a quarter of the lease. */
  readonly beatSeconds?: number
  /** Returns the status report that the node sends with each heartbeat. */
  report?(): SelfReport
}

interface Fabric {
  readonly time: VirtualTime
  readonly bus: MessageBus
  readonly members: Member[]
  add(id: string, options?: MemberOptions): Member
  kill(member: Member): void
}

export function fabric(
  latencyMs: () => number = () => 5,
  isLost: NonNullable<BusOptions['isLost']> = () => false,
): Fabric {
  const time = createSynchronousTime()
  const bus = createMessageBus({ timers: time.timers, latencyMs, isLost })
  const members: Member[] = []
  return {
    time,
    bus,
    members,
    add(
      id,
      {
        beatSeconds = LEASE_SECONDS / 4,
        clockOffset = 0,
        frameBytesMax,
        printed = false,
        report,
      } = {},
    ) {
      const clock = { wall: () => time.clock.wall() + clockOffset, monotonic: time.clock.monotonic }
      const env: Env = {
        clock,
        timers: time.timers,
        random: seeded(id, clock.wall),
        log: silentLog,
      }
      const catalog = createCatalog({ env, nodeId: id, clusterId: CLUSTER, instanceId: `i-${id}` })
      const links = bus.join(id, {
        extensions: ['sync/1'],
        clusterId: CLUSTER,
        ...(frameBytesMax === undefined ? {} : { frameBytesMax }),
        connected: (peer) => sync.onConnected(peer),
        lost: (peer) => sync.onLost(peer),
        frame(from, frame) {
          if (printed) sync.receiveFrame(from, JSON.parse(frame.text), frame.text)
          else sync.receive(from, (frame.value as SyncFrame).payload)
        },
      })
      const sync: Sync = new Sync(
        { env, nodeId: id, links, catalog },
        { intervalSeconds: INTERVAL_SECONDS, leaseSeconds: LEASE_SECONDS },
      )
      const member = { id, env, catalog, sync, links }
      sync.start()
      env.timers.every(beatSeconds * 1000, () => {
        if (members.includes(member)) catalog.local.renew(report?.())
      })
      env.timers.every(5_000, () => catalog.prune(clock.wall()))
      catalog.local.set('nodes', nodeEntry(member))
      catalog.local.commit()
      members.push(member)
      return member
    },
    kill(member) {
      member.sync.stop()
      bus.leave(member.id)
      members.splice(members.indexOf(member), 1)
    },
  }
}

export function seeded(seed: string, wall: () => number): Random {
  return createSeededRandom(seed, () => wall() * 1000)
}

function nodeEntry({ id, env }: Pick<Member, 'id' | 'env'>): NodeEntry {
  const shared = {
    node_id: id,
    cluster_id: CLUSTER,
    scope: 'zone' as const,
    tags: [],
    advertised_at: env.clock.wall(),
    ttl_seconds: LEASE_SECONDS,
  }
  return { ...shared, resources: [], capabilities: ['rpc'], transport_endpoints: [] }
}

export function functionEntry(
  { id, env }: Pick<Member, 'id' | 'env'>,
  name: string,
): FunctionEntry {
  const shared = {
    node_id: id,
    cluster_id: CLUSTER,
    scope: 'zone' as const,
    tags: [],
    advertised_at: env.clock.wall(),
    ttl_seconds: LEASE_SECONDS,
  }
  return { ...shared, identity: { name, function_id: name, version: '1.0.0' }, resources: [] }
}

export function offer(member: Member, ...names: string[]): void {
  for (const name of names) member.catalog.local.set('functions', functionEntry(member, name))
  member.catalog.local.commit()
}

export function knows(member: Member, name: string): boolean {
  return member.catalog.functionsNamed(name).length > 0
}

/**
 * Links every node to all others. In a fabric that is larger than `degree`, it links each node to
 * `degree` random nodes and to the next node in a ring.
 */
export function mesh(net: Fabric, degree = Number.POSITIVE_INFINITY): void {
  const random = seeded('mesh', () => 0)
  const ids = net.members.map(({ id }) => id)
  ids.forEach((id, at) => {
    const others = ids.filter((other) => other !== id)
    const chosen =
      degree >= others.length
        ? others
        : [ids[(at + 1) % ids.length] as string, ...random.sample(others, degree)]
    for (const other of chosen) net.bus.link(id, other)
  })
}

function totals(members: readonly Member[]) {
  let messages = 0
  let entries = 0
  let duplicates = 0
  let content = 0
  let fetched = 0
  for (const { sync } of members) {
    const snapshot = sync.snapshot()
    for (const count of Object.values(snapshot.messages_sent)) messages += count
    const { have, want, state, buckets, items } = snapshot.messages_sent
    content += have + want + state + buckets + items
    fetched += want + state + buckets + items
    entries += snapshot.entries_received
    duplicates += snapshot.entries_duplicate
  }
  return { messages, entries, duplicates, content, fetched }
}

/**
 * @param degree The number of other nodes that each node links to. By default, it links to all of
 *   them.
 */
export function describeSyncAmong(nodes: number, degree = Number.POSITIVE_INFINITY): void {
  describe(`sync among ${nodes} nodes`, () => {
    it('converges, sends each change about once in O(log N) messages per node, and is silent at rest', async () => {
      const random = seeded('latency', () => 0)
      const net = fabric(() => 2 + random.next() * 20)
      for (let i = 0; i < nodes; i++) net.add(`ws://10.0.${Math.floor(i / 250)}.${i % 250}:9000`)
      mesh(net, degree)
      const first = net.members[0] as Member
      const converged = await eventually(
        net,
        () => net.members.every(({ catalog }) => stampCount(catalog) === nodes),
        30_000,
      )
      expect(converged).toBe(true)
      await net.time.advance(5_000)

      const before = totals(net.members)
      offer(first, 'press.start')
      const startedMs = net.time.clock.monotonic()
      expect(
        await eventually(
          net,
          () => net.members.every((member) => knows(member, 'press.start')),
          10_000,
        ),
      ).toBe(true)
      const tookMs = net.time.clock.monotonic() - startedMs
      await net.time.advance(1_000)
      const after = totals(net.members)
      // Count only content messages, because each node also keeps sending one digest per second.
      const perNode = (after.content - before.content) / nodes
      const received = (after.entries - before.entries) / (nodes - 1)
      expect(received).toBeGreaterThanOrEqual(1)
      expect(received).toBeLessThanOrEqual(1.5)
      expect(perNode).toBeLessThan(2 * Math.log2(nodes) + 4)
      expect(tookMs).toBeLessThan(5_000)

      // An idle fabric sends only digests, and heartbeats that are forwarded in batches.
      await net.time.advance(20_000)
      const restBefore = totals(net.members)
      await net.time.advance(40_000)
      const rest = totals(net.members)
      expect([rest.entries, rest.fetched]).toEqual([restBefore.entries, restBefore.fetched])
      expect((rest.messages - restBefore.messages) / nodes / 40).toBeLessThan(
        1.1 * INTERVAL_SECONDS + Math.log2(nodes),
      )
    })
  })
}

/**
 * Returns whether the condition becomes true within the limit. It is checked ten times per virtual
 * second.
 */
export async function eventually(
  net: Fabric,
  condition: () => boolean,
  limitMs: number,
): Promise<boolean> {
  for (let passedMs = 0; passedMs < limitMs; passedMs += 100) {
    if (condition()) return true
    await net.time.advance(100)
  }
  return condition()
}

export function stampCount(catalog: Pick<Catalog, 'eachStamp'>): number {
  let n = 0
  catalog.eachStamp(() => n++)
  return n
}
