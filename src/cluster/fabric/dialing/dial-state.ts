/**
 * Tracks the outcomes of dials to each peer, and when the peer may be dialed again.
 *
 * A failed dial, a refusal and a success each set the time of the next dial. Times are in monotonic
 * milliseconds, and callers convert them for display. The table is bounded: every round drops the
 * states of peers that are no longer candidates.
 */

import type { Clock } from '../../../core/base/index.ts'
import type { DialFailure } from '../../../core/telemetry/index.ts'
import type { CandidateSource } from './candidates.ts'
import { DIAL_STATES_MAX, SEED_BACKOFF_SECONDS_MAX } from './constants.ts'
import {
  backoffBounds,
  failureDelaySeconds,
  lostDelaySeconds,
  refusalDelaySeconds,
  unreachedSeedBounds,
  urlSpread,
} from './dial-backoff.ts'
import type { Mesh } from './mesh-size.ts'

export interface FailedDial {
  readonly error: string
  readonly code?: DialFailure | undefined
  readonly mesh: Mesh
  readonly source: CandidateSource
  /**
   * True if nothing answered at the peer's address, which means that the peer may start at any
   * moment.
   */
  readonly absent: boolean
  /** Set if the peer or this node's own rules refuse the link. */
  readonly refused?: { readonly instanceId: string }
}

const NO_ATTEMPTS = {
  /** The number of failed attempts within the current dial, and the error of the last one. */
  attemptsFailed: 0,
  attemptError: '',
  attemptCode: undefined as DialFailure | undefined,
}

/** The fields that are reset after a successful dial, or when the peer starts a new process. */
const SUCCESS = {
  ...NO_ATTEMPTS,
  failures: 0,
  /** The number of consecutive refusals by the same process. */
  refusals: 0,
  /** The error of the last failed dial. It is empty after a success. */
  lastError: '',
  lastCode: undefined as DialFailure | undefined,
  /**
   * The instance id of the process that refused the link, or an empty string if the id is unknown.
   * Undefined if no refusal is in effect.
   */
  refusedBy: undefined as string | undefined,
}

const FRESH = {
  ...SUCCESS,
  /** Each of these times is -Infinity until it is first set. */
  lastAttemptMs: Number.NEGATIVE_INFINITY,
  lastSuccessMs: Number.NEGATIVE_INFINITY,
  nextAttemptMs: Number.NEGATIVE_INFINITY,
  attemptsTotal: 0,
  successesTotal: 0,
}

export type DialState = Readonly<typeof FRESH>

export class DialStates {
  readonly #clock: Clock
  readonly #gossipIntervalSeconds: number
  readonly #states = new Map<string, typeof FRESH>()
  /** The number of states dropped because the table was full. */
  #evicted = 0

  constructor(clock: Clock, gossipIntervalSeconds: number) {
    this.#clock = clock
    this.#gossipIntervalSeconds = gossipIntervalSeconds
  }

  get(nodeId: string): DialState | undefined {
    return this.#states.get(nodeId)
  }

  attempted(nodeId: string): void {
    const state = this.#getOrCreate(nodeId)
    state.lastAttemptMs = this.#clock.monotonic()
    state.attemptsTotal++
  }

  /** Records one failed attempt within a dial that is still in progress. */
  attemptFailed(nodeId: string, error: string, code?: DialFailure): void {
    const state = this.#getOrCreate(nodeId)
    state.attemptsFailed++
    state.attemptError = error
    state.attemptCode = code
  }

  succeeded(nodeId: string): void {
    const state = this.#getOrCreate(nodeId)
    const now = this.#clock.monotonic()
    Object.assign(state, SUCCESS)
    state.lastSuccessMs = now
    state.nextAttemptMs = now
    state.successesTotal++
  }

  /**
   * Records a failed dial and schedules the next one.
   * @returns False if the failure repeats the previous one, with the same error and the same
   *   refusing process.
   */
  failed(nodeId: string, failure: FailedDial): boolean {
    const state = this.#getOrCreate(nodeId)
    const isNews =
      state.refusedBy !== failure.refused?.instanceId || state.lastError !== failure.error
    Object.assign(state, NO_ATTEMPTS)
    state.failures++
    state.refusals = failure.refused === undefined ? 0 : state.refusals + 1
    state.refusedBy = failure.refused?.instanceId
    state.lastError = failure.error
    state.lastCode = failure.code
    const delaySeconds = this.#delaySeconds(nodeId, state, failure)
    state.nextAttemptMs = this.#clock.monotonic() + 1000 * delaySeconds
    return isNews
  }

  /**
   * Clears the failure history of a node that is now linked, for example because it dialed this
   * node. Earlier failures say nothing about future dials.
   */
  reached(nodeId: string): void {
    const state = this.#states.get(nodeId)
    if (state !== undefined && state.failures > 0) Object.assign(state, SUCCESS)
  }

  /** Prevents dials of a node for the next `delaySeconds`. */
  hold(nodeId: string, delaySeconds: number): void {
    const state = this.#getOrCreate(nodeId)
    const untilMs = this.#clock.monotonic() + 1000 * delaySeconds
    state.nextAttemptMs = Math.max(state.nextAttemptMs, untilMs)
  }

  /**
   * Records a node's current instance id. Refusals by an earlier process are dropped, because a new
   * process may decide differently.
   */
  seenInstance(nodeId: string, instanceId: string): void {
    const state = this.#states.get(nodeId)
    if (state?.refusedBy === undefined || instanceId === '' || state.refusedBy === instanceId)
      return
    if (state.refusedBy === '') state.refusedBy = instanceId
    else Object.assign(state, { ...SUCCESS, nextAttemptMs: this.#clock.monotonic() })
  }

  /** Moves the state stored under a URL to the node id that the URL leads to. */
  rename(url: string, nodeId: string): void {
    const state = this.#states.get(url)
    if (state === undefined || url === nodeId) return
    this.#states.delete(url)
    if (!this.#states.has(nodeId)) this.#states.set(nodeId, state)
  }

  forget(nodeId: string): void {
    this.#states.delete(nodeId)
  }

  /** Drops the state of every node for which `isKept` returns false. */
  retain(isKept: (nodeId: string) => boolean): void {
    for (const nodeId of this.#states.keys()) if (!isKept(nodeId)) this.#states.delete(nodeId)
  }

  snapshot() {
    let failing = 0
    let refused = 0
    for (const state of this.#states.values()) {
      if (state.failures > 0) failing++
      if (state.refusedBy !== undefined) refused++
    }
    return { peers: this.#states.size, failing, refused, evicted_total: this.#evicted }
  }

  #getOrCreate(nodeId: string): typeof FRESH {
    let state = this.#states.get(nodeId)
    if (state === undefined) {
      state = { ...FRESH }
      this.#states.set(nodeId, state)
      if (this.#states.size > DIAL_STATES_MAX) {
        this.#states.delete(this.#states.keys().next().value as string)
        this.#evicted++
      }
    }
    return state
  }

  #delaySeconds(nodeId: string, state: DialState, { absent, mesh, source }: FailedDial): number {
    const spread = urlSpread(nodeId)
    let bounds = backoffBounds(mesh, this.#gossipIntervalSeconds)
    if (source === 'seed' && state.successesTotal === 0)
      bounds = unreachedSeedBounds(bounds, this.#gossipIntervalSeconds)
    const delay =
      state.refusals > 0
        ? refusalDelaySeconds(state.refusals, bounds, spread)
        : failureDelaySeconds(state.failures, bounds, spread)
    if (source === 'seed' && absent) return Math.min(delay, SEED_BACKOFF_SECONDS_MAX)
    if (source === 'found' && absent) {
      // A registry may list a node before the node is listening, so retry soon.
      const soon = { ...bounds, baseSeconds: SEED_BACKOFF_SECONDS_MAX }
      return Math.min(delay, failureDelaySeconds(state.failures, soon, spread))
    }
    return source === 'lost' ? lostDelaySeconds(delay, spread) : delay
  }
}
