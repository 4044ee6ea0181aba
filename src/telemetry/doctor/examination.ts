/** The facts of all nodes that answered, and what several rules ask of them. */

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

export interface Sighting {
  readonly by: NodeFacts
  readonly peer: PeerFacts
}

/** A refusal, with the node that refused. */
export interface Refused {
  readonly by: NodeFacts
  readonly refusal: Refusal
}

/** @template Facts what nodes report of a system besides what all of them report */
export interface Examination<Facts extends object = object> {
  readonly nodes: readonly (NodeFacts & Facts)[]
  readonly unreachable: readonly UnreachableNode[]
  node(nodeId: string): NodeFacts | undefined
  /**
   * What the nodes that answered say of one, by node id. Nodes that answered themselves are among
   * them.
   */
  readonly sightings: ReadonlyMap<string, readonly Sighting[]>
  /** It said goodbye to somebody. */
  isDeparted(nodeId: string): boolean
  clusterOf(nodeId: string): string | undefined
  /** Clusters with a link between them that is, was, or is configured, to each other. */
  readonly neighbours: ReadonlyMap<string, ReadonlySet<string>>
  /** Whether an event that a node reports, with the time of its own clock, counts as present. */
  isRecent(by: NodeFacts, at: number): boolean
  readonly recentSeconds: number
  /** Those that count as present. */
  refusals(...kinds: readonly RefusalKind[]): readonly Refused[]
  /** Nodes whose clock is not that of the others. */
  readonly clocks: readonly ClockOffset[]
  /** Functions of a name, on any node. */
  offers(name: string): readonly OfferedFunction[]
  /** What a node says of times can be believed. */
  trustsClock(nodeId: string): boolean
}

/** What a node knows of others without their facts. */
export interface KnownFabric {
  /** Functions of a name, wherever they are. */
  offers(name: string): readonly OfferedFunction[]
  /** Clusters with a link between them that is, or was a while ago. */
  readonly borders: Iterable<readonly [string, string]>
}

export type OfferedFunction = Pick<FunctionFacts, 'function_id' | 'resources' | 'version'> & {
  readonly cluster_id: string
}

export interface ExamineOptions {
  readonly known?: KnownFabric
  /** Unix seconds by the clock of whoever asks: with few nodes, one more opinion about the time. */
  readonly observedAt?: number
  /**
   * What is longer ago is over, s. Shorter than usual for one who has mended something, and wants
   * to know that it holds.
   */
  readonly recentSeconds?: number
}

export function examine(
  nodes: readonly NodeFacts[],
  unreachable: readonly UnreachableNode[],
  { known, observedAt, recentSeconds = RECENT_SECONDS }: ExamineOptions = {},
): Examination {
  const byId = new Map(nodes.map((facts) => [facts.node_id, facts]))
  const sightings = new Map<string, Sighting[]>()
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

/** A program asked for it again and again, and for much longer than that it has not. */
function hasStopped(
  { count, first_at, kind, latest_at: times = [] }: Refusal,
  now: number,
): boolean {
  const [first, last] = [times[0], times.at(-1)]
  if (first === undefined || last === undefined || times.length < ASKED_TIMES) return false
  const pause = (last - first) / (times.length - 1)
  if (kind === 'timeout')
    return now - last > Math.max(HANGING_STOPPED_SECONDS, STOPPED_PAUSES * pause)
  const isProgram = count >= STOPPED_TIMES || last - first <= TYPED_SECONDS
  const inAll = Math.min(BURSTS_SECONDS, (last - first_at) / (count - 1))
  return (
    kind === 'call' &&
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

/** Seconds in the words of a sentence. */
export function duration(seconds: number): string {
  const whole = Math.max(0, Math.round(seconds))
  if (whole < 120) return `${whole} s`
  if (whole < 7_200) return `${Math.round(whole / 60)} min`
  return `${Math.round(whole / 3_600)} h`
}

/** Text that may have an end of its own. */
export function asSentence(text: string): string {
  return /[.!?…]$/.test(text) ? text : `${text}.`
}

/** When something was refused the last few times, Unix seconds, the latest last. */
export function timesOf({ last_at, latest_at }: Refusal): readonly number[] {
  return latest_at ?? [last_at]
}

/**
 * How often something was refused within the time that counts as present; up to
 * {@link ASKED_TIMES}. If a node reports no times, its count is used.
 */
export function timesRefused(
  exam: Pick<Examination, 'isRecent'>,
  { by, refusal: { count, latest_at } }: Refused,
): number {
  return latest_at === undefined ? count : latest_at.filter((at) => exam.isRecent(by, at)).length
}

/** How often something was refused, and since when, in the words of a node. */
export function refusalLine({ by, refusal }: Refused): string {
  const { count, detail, first_at, last_at } = refusal
  const last = duration(by.wall_clock - last_at)
  const times =
    count === 1
      ? `once, ${last} ago`
      : `${count} times since ${duration(by.wall_clock - first_at)} ago, the last ${last} ago`
  return `${by.node_id}: refused ${times}${detail === '' ? '' : `: ${detail}`}`
}
