/**
 * The other members that this node knows, each with its state, its incarnation and the reason for
 * its state.
 *
 * Claims about a member are ordered by (incarnation, state), where alive < suspect < failed < left.
 * The greater claim wins, so all nodes reach the same view regardless of the order in which events
 * arrive. Only the member itself raises its incarnation, so only it can refute a suspicion. This
 * follows SWIM §4.2, except that `failed` is not final: a node that was declared dead can come
 * back.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { MembershipEvent, MembershipEventType } from '../../../core/wire/index.ts'
import type { AlarmHandle } from './alarms.ts'
import { FORGET_AFTER_MS, MEMBERS_MAX } from './constants.ts'
import type { Suspicion } from './suspicion.ts'

export type MemberState = 'alive' | 'suspect' | 'failed' | 'left'

/** Why a member is in its state. */
export interface StateReason {
  /**
   * The reason given by the node that first reported the state, such as `probe_failure`,
   * `suspicion_timeout` or `refutation`.
   */
  readonly reason: string
  /** The node that first reported the state. */
  readonly source_node: string
  /** The neighbour that sent the event, or null if this node detected the change itself. */
  readonly heard_from: string | null
  /** When this node recorded the state, in Unix seconds. */
  readonly since: number
  /** The event that caused the state, with its evidence in `metadata`. */
  readonly event: MembershipEvent
}

export interface Member {
  readonly nodeId: string
  state: MemberState
  incarnation: number
  /** The instance id of the process at the other end of the latest link. */
  instanceId: string | undefined
  linked: boolean
  /**
   * True for a node without `swim/1`, which cannot refute suspicions. This node refutes on its
   * behalf for as long as it has evidence that the node is alive.
   */
  proxied: boolean
  /**
   * When the member last sent a message or answered a relay. `lastSeenMs` is monotonic, and
   * `lastSeenAt` is in Unix seconds.
   */
  lastSeenMs: number
  lastSeenAt: number
  /** The number of consecutive failed probes. */
  probeFailures: number
  suspicion: Suspicion | undefined
  suspicionAlarm: AlarmHandle | undefined
  /**
   * The suspicions of this incarnation that were disproved when the member answered this node. They
   * are ignored if they arrive again.
   */
  disproved: { readonly incarnation: number; readonly eventIds: ReadonlySet<string> } | undefined
  why: StateReason
  /** When the member entered its state, in monotonic milliseconds. */
  stateSinceMs: number
}

export const CLAIMED_STATE: Readonly<Record<MembershipEventType, MemberState>> = {
  node_joined: 'alive',
  node_confirmed: 'alive',
  node_recovered: 'alive',
  node_suspected: 'suspect',
  node_failed: 'failed',
  node_left: 'left',
}

const RANK: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, failed: 2, left: 3 }

/**
 * Returns true if a claim is newer than the stored state. A further suspicion of a suspect is not
 * newer, although it may confirm the first one.
 */
export function supersedes(
  state: MemberState,
  incarnation: number,
  held: { readonly state: MemberState; readonly incarnation: number },
): boolean {
  return (
    incarnation > held.incarnation ||
    (incarnation === held.incarnation && RANK[state] > RANK[held.state])
  )
}

/** The table of members. A member's state changes only through `create` and `set`. */
export class Members {
  readonly #members = new Map<string, Member>()
  /** The members that are suspect, have failed or have left, in the order of their last change. */
  readonly #troubled = new Set<Member>()
  readonly #counts = { alive: 0, suspect: 0, failed: 0, left: 0 }
  #forgotten = 0
  #refused = 0

  get(nodeId: string): Member | undefined {
    return this.#members.get(nodeId)
  }

  all(): IterableIterator<Member> {
    return this.#members.values()
  }

  /** Returns the members that are suspect, have failed or have left. */
  troubled(): IterableIterator<Member> {
    return this.#troubled.values()
  }

  get size(): number {
    return this.#members.size
  }

  /** Number of alive and suspect members. */
  get living(): number {
    return this.#counts.alive + this.#counts.suspect
  }

  /** Adds a member. Returns undefined if the table is full and no member can be evicted. */
  create(nodeId: string, state: MemberState, why: StateReason, nowMs: number): Member | undefined {
    if (this.#members.size >= MEMBERS_MAX && !this.#evictOne()) {
      this.#refused++
      return undefined
    }
    const member: Member = {
      nodeId,
      state,
      incarnation: why.event.incarnation,
      instanceId: undefined,
      linked: false,
      proxied: false,
      lastSeenMs: nowMs,
      lastSeenAt: why.since,
      probeFailures: 0,
      suspicion: undefined,
      suspicionAlarm: undefined,
      disproved: undefined,
      why,
      stateSinceMs: nowMs,
    }
    this.#members.set(nodeId, member)
    this.#counts[state]++
    if (state !== 'alive') this.#troubled.add(member)
    return member
  }

  set(
    member: Member,
    state: MemberState,
    incarnation: number,
    why: StateReason,
    nowMs: number,
  ): void {
    this.#counts[member.state]--
    this.#counts[state]++
    // Delete and add again, so that the set stays ordered by the last change.
    this.#troubled.delete(member)
    if (state !== 'alive') this.#troubled.add(member)
    member.state = state
    member.incarnation = incarnation
    member.why = why
    member.stateSinceMs = nowMs
  }

  /**
   * Records direct evidence that a member is alive: a message from it, or its answer to a relay.
   */
  seen(nodeId: string, clock: Clock): void {
    const member = this.#members.get(nodeId)
    if (member === undefined) return
    member.lastSeenMs = clock.monotonic()
    member.lastSeenAt = clock.wall()
  }

  /** Drops members that failed or left long ago. */
  sweep(nowMs: number): void {
    for (const member of this.#troubled) {
      if (isForgettable(member) && nowMs - member.stateSinceMs > FORGET_AFTER_MS)
        this.#forget(member)
    }
  }

  /**
   * Evicts the member that failed or left longest ago. Members that are alive or linked are never
   * evicted.
   */
  #evictOne(): boolean {
    for (const member of this.#troubled) {
      if (!isForgettable(member)) continue
      this.#forget(member)
      return true
    }
    return false
  }

  #forget(member: Member): void {
    this.#members.delete(member.nodeId)
    this.#troubled.delete(member)
    this.#counts[member.state]--
    this.#forgotten++
  }

  snapshot() {
    return {
      ...this.#counts,
      forgotten_total: this.#forgotten,
      refused_total: this.#refused,
    }
  }
}

function isForgettable({ state, linked }: Member): boolean {
  return !linked && (state === 'failed' || state === 'left')
}

export function isGone({ state }: Member): boolean {
  return state === 'failed' || state === 'left'
}
