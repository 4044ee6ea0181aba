/**
 * The members this node knows, itself aside: state, incarnation, and why.
 *
 * Claims about a member are ordered by (incarnation, state), alive < suspect < failed < left. The
 * larger one wins, so that all nodes reach the same view in whatever order the news arrives. Only
 * the member itself raises its incarnation, so only it can refute a suspicion. (SWIM §4.2, but
 * `failed` is not final: a node that was taken for dead can come back.)
 */
import type { Clock } from '../../base/index.ts'
import type { MembershipEvent, MembershipEventType } from '../../wire/index.ts'
import type { AlarmHandle } from './alarms.ts'
import { FORGET_AFTER_MS, MEMBERS_MAX } from './constants.ts'
import type { Suspicion } from './suspicion.ts'

export type MemberState = 'alive' | 'suspect' | 'failed' | 'left'

/** Why a member is in its state. */
export interface StateReason {
  /**
   * The reason given by the first node that reported it: `probe_failure`, `suspicion_timeout`,
   * `refutation`, ...
   */
  readonly reason: string
  /** The first node that reported it. */
  readonly source_node: string
  /** The neighbour that sent the news; null when this node found out by itself. */
  readonly heard_from: string | null
  /** Since when this node has it in this state, Unix seconds. */
  readonly since: number
  /** The event that caused it, with its evidence in `metadata`. */
  readonly event: MembershipEvent
}

export interface Member {
  readonly nodeId: string
  state: MemberState
  incarnation: number
  /** The process of the latest link. */
  instanceId: string | undefined
  linked: boolean
  /**
   * A node without `swim/1` can not refute. While this node has evidence that it lives, it refutes
   * on its behalf.
   */
  proxied: boolean
  /**
   * Time of the last message of the member itself, or of its last answer to a relay; monotonic, and
   * Unix seconds.
   */
  lastSeenMs: number
  lastSeenAt: number
  /** Consecutive ones. */
  probeFailures: number
  suspicion: Suspicion | undefined
  suspicionAlarm: AlarmHandle | undefined
  /**
   * Suspicions of this incarnation that were disproved by an answer to this node; if repeated, they
   * change nothing.
   */
  disproved: { readonly incarnation: number; readonly eventIds: ReadonlySet<string> } | undefined
  why: StateReason
  /** Monotonic. */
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
 * Whether a claim is newer than what is held. Another suspicion of a suspect is not, but may
 * confirm the first.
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

/** The table of members. It changes a state only by `create` and `set`. */
export class Members {
  readonly #members = new Map<string, Member>()
  /** Suspect, failed or left, in the order of their last change. */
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

  /** Suspect, failed or left. */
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

  /** Undefined when the table is full of members that must be kept. */
  create(nodeId: string, state: MemberState, why: StateReason, nowMs: number): Member | undefined {
    if (this.#members.size >= MEMBERS_MAX && !this.#makeRoom()) {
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
    // Added anew, so that the set stays in the order of the last change.
    this.#troubled.delete(member)
    if (state !== 'alive') this.#troubled.add(member)
    member.state = state
    member.incarnation = incarnation
    member.why = why
    member.stateSinceMs = nowMs
  }

  /** The member itself has shown that it lives, by a message or by an answer to a relay. */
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

  /** Drops the member that has been gone longest; never one that is alive, or linked. */
  #makeRoom(): boolean {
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
