/**
 * The outcomes of dials to each peer, and when it may be dialed again.
 *
 * A failed dial, a refusal and a success each set the time of the next dial. Times are monotonic
 * milliseconds; callers convert them for display. The table is bounded: states of peers that are no
 * longer candidates are dropped each round.
 */
import type { Clock } from '../../base/index.ts'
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

export interface DialFailure {
  readonly error: string
  readonly mesh: Mesh
  readonly source: CandidateSource
  /** Nothing answered at its address: it may start at any moment. */
  readonly absent: boolean
  /** The peer, or this node's own rules, refuse the link. */
  readonly refused?: { readonly instanceId: string }
}

const NO_ATTEMPTS = {
  /** Attempts of the dial under way that failed, and why the last of them did. */
  attemptsFailed: 0,
  attemptError: '',
}

/** The values that a success, or a new process, resets. */
const SUCCESS = {
  ...NO_ATTEMPTS,
  failures: 0,
  /** Consecutive refusals by the same process. */
  refusals: 0,
  /** Why the last dial failed; empty after a success. */
  lastError: '',
  /** The process that refused, if known; undefined: no refusal stands. */
  refusedBy: undefined as string | undefined,
}

const FRESH = {
  ...SUCCESS,
  /** -Infinity: never. */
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
  /** States dropped because the table was full. */
  #evicted = 0

  constructor(clock: Clock, gossipIntervalSeconds: number) {
    this.#clock = clock
    this.#gossipIntervalSeconds = gossipIntervalSeconds
  }

  get(nodeId: string): DialState | undefined {
    return this.#states.get(nodeId)
  }

  attempted(nodeId: string): void {
    const state = this.#of(nodeId)
    state.lastAttemptMs = this.#clock.monotonic()
    state.attemptsTotal++
  }

  /** An attempt of a dial has failed, and others follow. */
  attemptFailed(nodeId: string, error: string): void {
    const state = this.#of(nodeId)
    state.attemptsFailed++
    state.attemptError = error
  }

  succeeded(nodeId: string): void {
    const state = this.#of(nodeId)
    const now = this.#clock.monotonic()
    Object.assign(state, SUCCESS)
    state.lastSuccessMs = now
    state.nextAttemptMs = now
    state.successesTotal++
  }

  /** @returns false when it is the same refusal, by the same process, as before */
  failed(nodeId: string, failure: DialFailure): boolean {
    const state = this.#of(nodeId)
    const isNews =
      state.refusedBy !== failure.refused?.instanceId || state.lastError !== failure.error
    Object.assign(state, NO_ATTEMPTS)
    state.failures++
    state.refusals = failure.refused === undefined ? 0 : state.refusals + 1
    state.refusedBy = failure.refused?.instanceId
    state.lastError = failure.error
    const delaySeconds = this.#delaySeconds(nodeId, state, failure)
    state.nextAttemptMs = this.#clock.monotonic() + 1000 * delaySeconds
    return isNews
  }

  /** The other node has dialled this one: failures before that say nothing of the next ones. */
  reached(nodeId: string): void {
    const state = this.#states.get(nodeId)
    if (state !== undefined && state.failures > 0) Object.assign(state, SUCCESS)
  }

  /** No dial before `delaySeconds` from now. */
  hold(nodeId: string, delaySeconds: number): void {
    const state = this.#of(nodeId)
    const untilMs = this.#clock.monotonic() + 1000 * delaySeconds
    state.nextAttemptMs = Math.max(state.nextAttemptMs, untilMs)
  }

  /** A new process may decide differently: the refusals of its predecessor are dropped. */
  seenInstance(nodeId: string, instanceId: string): void {
    const state = this.#states.get(nodeId)
    if (state?.refusedBy === undefined || instanceId === '' || state.refusedBy === instanceId)
      return
    if (state.refusedBy === '') state.refusedBy = instanceId
    else Object.assign(state, { ...SUCCESS, nextAttemptMs: this.#clock.monotonic() })
  }

  /** Moves the state of a url to the node id behind it. */
  rename(url: string, nodeId: string): void {
    const state = this.#states.get(url)
    if (state === undefined || url === nodeId) return
    this.#states.delete(url)
    if (!this.#states.has(nodeId)) this.#states.set(nodeId, state)
  }

  forget(nodeId: string): void {
    this.#states.delete(nodeId)
  }

  /** Drops all but these. */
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

  #of(nodeId: string): typeof FRESH {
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

  #delaySeconds(nodeId: string, state: DialState, { absent, mesh, source }: DialFailure): number {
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
      // It may be listed before it listens.
      const soon = { ...bounds, baseSeconds: SEED_BACKOFF_SECONDS_MAX }
      return Math.min(delay, failureDelaySeconds(state.failures, soon, spread))
    }
    return source === 'lost' ? lostDelaySeconds(delay, spread) : delay
  }
}
