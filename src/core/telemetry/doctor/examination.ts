/** The facts of all nodes that responded, with the queries that several rules share. */

import type { Refusal, RefusalKind } from '../refusals.ts'
import { type ClockOffset, clockOffsets } from './facts/clock-offsets.ts'
import type { FunctionFacts, NodeFacts, PeerFacts, UnreachableNode } from './facts/node-facts.ts'
import {
  ASKED_TIMES,
  BURSTS_SECONDS,
  CLOCK_OFFSET_SECONDS,
  HANGING_STOPPED_SECONDS,
  RECENT_SECONDS,
  STOPPED_PAUSES,
  STOPPED_SECONDS,
  STOPPED_TIMES,
  TYPED_SECONDS,
} from './thresholds.ts'

export interface PeerSighting {
  readonly by: NodeFacts
  readonly peer: PeerFacts
}

/** A refusal, with the node that refused. */
export interface Refused {
  readonly by: NodeFacts
  readonly refusal: Refusal
}

/** @template Facts The system-specific facts that nodes report in addition to the common ones. */
export interface Examination<Facts extends object = object> {
  readonly nodes: readonly (NodeFacts & Facts)[]
  readonly unreachable: readonly UnreachableNode[]
  node(nodeId: string): NodeFacts | undefined
  /**
   * What the responding nodes report about each peer, by the peer's node id. This includes peers
   * that responded themselves.
   */
  readonly sightings: ReadonlyMap<string, readonly PeerSighting[]>
  /** Returns whether any node reports that this node left gracefully. */
  isDeparted(nodeId: string): boolean
  clusterOf(nodeId: string): string | undefined
  /**
   * The neighbours of each cluster. Two clusters are neighbours if a current, past or configured
   * link connects them.
   */
  readonly neighbours: ReadonlyMap<string, ReadonlySet<string>>
  /**
   * Returns whether an event is recent enough to count as current. `at` is measured by the clock of
   * the reporting node.
   */
  isRecent(by: NodeFacts, at: number): boolean
  readonly recentSeconds: number
  /** Returns the refusals of these kinds that are recent and have not stopped. */
  refusals(...kinds: readonly RefusalKind[]): readonly Refused[]
  /** The offset of each node's clock from that of the others. */
  readonly clocks: readonly ClockOffset[]
  /** Returns the functions with this name on all nodes. */
  offers(name: string): readonly OfferedFunction[]
  /** Returns whether the node's clock is accurate enough to trust the times that it reports. */
  trustsClock(nodeId: string): boolean
}

/** What a node knows about the rest of the fabric without querying other nodes for their facts. */
export interface KnownFabric {
  /** Returns the functions with this name on all nodes. */
  offers(name: string): readonly OfferedFunction[]
  /** Pairs of clusters that are linked now or were linked recently. */
  readonly borders: Iterable<readonly [string, string]>
}

export type OfferedFunction = Pick<FunctionFacts, 'function_id' | 'resources' | 'version'> & {
  readonly cluster_id: string
}

export interface ExamineOptions {
  readonly known?: KnownFabric
  /**
   * The caller's time, in Unix seconds. It is an additional reference clock, which helps when there
   * are few nodes.
   */
  readonly observedAt?: number
  /**
   * Events older than this many seconds count as over. Use a shorter time than the default to
   * verify a fix.
   */
  readonly recentSeconds?: number
}

export function examine(
  nodes: readonly NodeFacts[],
  unreachable: readonly UnreachableNode[],
  { known, observedAt, recentSeconds = RECENT_SECONDS }: ExamineOptions = {},
): Examination {
  const byId = new Map(nodes.map((facts) => [facts.node_id, facts]))
  const sightings = new Map<string, PeerSighting[]>()
  for (const by of nodes) {
    for (const peer of by.peers) {
      const seen = sightings.get(peer.node_id)
      if (seen === undefined) sightings.set(peer.node_id, [{ by, peer }])
      else seen.push({ by, peer })
    }
  }
  const clocks = clockOffsets(nodes, observedAt)
  const skewed = new Set(
    clocks
      .filter(({ seconds }) => Math.abs(seconds) > CLOCK_OFFSET_SECONDS)
      .map(({ node_id }) => node_id),
  )
  const clusterOf: Examination['clusterOf'] = (nodeId) =>
    byId.get(nodeId)?.cluster_id ??
    sightings.get(nodeId)?.find(({ peer }) => peer.cluster_id !== null)?.peer.cluster_id ??
    undefined
  const isRecent = (by: NodeFacts, at: number): boolean => by.wall_clock - at <= recentSeconds
  return {
    nodes,
    unreachable,
    node: (nodeId) => byId.get(nodeId),
    sightings,
    isDeparted: (nodeId) =>
      sightings.get(nodeId)?.some(({ peer }) => peer.departed || peer.liveness === 'left') === true,
    clusterOf,
    neighbours: neighboursAmong(nodes, clusterOf, known?.borders ?? []),
    isRecent,
    recentSeconds,
    refusals: (...kinds) =>
      nodes.flatMap((by) =>
        by.refusals
          .filter(
            (refusal) =>
              kinds.includes(refusal.kind) &&
              isRecent(by, refusal.last_at) &&
              !hasStopped(refusal, by.wall_clock),
          )
          .map((refusal) => ({ by, refusal })),
      ),
    clocks,
    offers: (name) => [
      ...nodes.flatMap(({ cluster_id, functions }) =>
        functions.filter((one) => one.name === name).map((one) => ({ ...one, cluster_id })),
      ),
      ...(known?.offers(name) ?? []),
    ],
    trustsClock: (nodeId) => !skewed.has(nodeId),
  }
}

const REQUEST_KINDS: ReadonlySet<RefusalKind> = new Set(['call', 'remote_call', 'send', 'delivery'])

/**
 * Returns whether an application repeated the refused request regularly, and has now been silent
 * for much longer than its usual interval.
 */
function hasStopped({ count, first_at, kind, latest_at: times }: Refusal, now: number): boolean {
  const [first, last] = [times[0], times.at(-1)]
  if (first === undefined || last === undefined || times.length < ASKED_TIMES) return false
  const pause = (last - first) / (times.length - 1)
  if (kind === 'timeout')
    return now - last > Math.max(HANGING_STOPPED_SECONDS, STOPPED_PAUSES * pause)
  const isProgram = count >= STOPPED_TIMES || last - first <= TYPED_SECONDS
  const inAll = Math.min(BURSTS_SECONDS, (last - first_at) / (count - 1))
  return (
    REQUEST_KINDS.has(kind) &&
    isProgram &&
    now - last > Math.max(STOPPED_SECONDS, STOPPED_PAUSES * Math.max(pause, inAll))
  )
}

function neighboursAmong(
  nodes: readonly NodeFacts[],
  clusterOf: Examination['clusterOf'],
  borders: KnownFabric['borders'],
): Examination['neighbours'] {
  const neighbours = new Map<string, Set<string>>()
  const add = (from: string, to: string): void => {
    const known = neighbours.get(from)
    if (known === undefined) neighbours.set(from, new Set([to]))
    else known.add(to)
  }
  for (const [one, other] of borders) {
    add(one, other)
    add(other, one)
  }
  for (const { cluster_id: own, peers } of nodes) {
    for (const { dial, link, linked, node_id } of peers) {
      const other = clusterOf(node_id)
      if (
        other === undefined ||
        other === own ||
        !(linked || link !== null || dial?.source === 'seed')
      )
        continue
      add(own, other)
      add(other, own)
    }
  }
  return neighbours
}

/** Formats a duration in seconds for use in a sentence. */
export function duration(seconds: number): string {
  const whole = Math.max(0, Math.round(seconds))
  if (whole < 120) return `${whole} s`
  if (whole < 7_200) return `${Math.round(whole / 60)} min`
  return `${Math.round(whole / 3_600)} h`
}

/** Appends a full stop unless the text already ends with punctuation. */
export function asSentence(text: string): string {
  return /[.!?…]$/.test(text) ? text : `${text}.`
}

/** Returns the number of recent refusals, up to {@link ASKED_TIMES}. */
export function timesRefused(
  exam: Pick<Examination, 'isRecent'>,
  { by, refusal: { latest_at } }: Refused,
): number {
  return latest_at.filter((at) => exam.isRecent(by, at)).length
}

/** Returns an evidence line that says how often a node refused something, and since when. */
export function refusalLine({ by, refusal }: Refused): string {
  const { count, detail, first_at, last_at } = refusal
  const last = duration(by.wall_clock - last_at)
  const times =
    count === 1
      ? `once, ${last} ago`
      : `${count} times since ${duration(by.wall_clock - first_at)} ago, the last ${last} ago`
  return `${by.node_id}: refused ${times}${detail === '' ? '' : `: ${detail}`}`
}
