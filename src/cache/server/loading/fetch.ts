/**
 * Loads values that are missing from the cache. Each value is loaded once, however many callers on
 * however many nodes are waiting for it.
 *
 * All callers on one node share one load. The node asks the key's coordinator, and receives either
 * a value that another node has loaded or the lease to load it itself (see leases.ts). If the
 * coordinator is down, the node asks the next one. Each caller has its own deadline.
 */

import type { FabricHost, SystemFunction } from '../../../cluster/contract/index.ts'
import {
  DeadlineQueue,
  type Env,
  emptyClock,
  type LogScope,
  loggedError,
  type OptionRules,
  onceResolved,
  optionProblem,
  optionRules,
} from '../../../core/base/index.ts'
import { logOncePer, type OncePer } from '../../../core/telemetry/index.ts'
import { encodeJson, errorLine, innermostCause, RawJson } from '../../../core/wire/index.ts'
import type { CacheKey, CacheOptions } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { type Copy, isNewer, timeAfter } from '../copies/copy.ts'
import { CacheBusyError, CacheInputError, CacheTimeoutError } from '../errors.ts'
import type { Replication } from '../fabric/replication.ts'
import { type CacheKeyInit, cacheKeyOf, keyText } from '../keys.ts'
import { ALL_LEVELS, type Levels, NO_METADATA, OWN_COPIES } from '../levels.ts'
import type { CacheMeters } from '../monitoring/cache-meters.ts'
import { type Coordinators, createCoordinators, leaseFunctions } from './coordinators.ts'
import { type Freshness, loadedValue, NONE_TEXT, stateOf } from './freshness.ts'
import { LEASE_MS, type LeaseQuestion, Leases } from './leases.ts'
import type { Outcome } from './outcome.ts'

export interface FetchOptions {
  /** How long a loaded value stays fresh. By default it never expires. */
  readonly ttlSeconds?: number | undefined
  /**
   * How long after `ttlSeconds` the stale value is still returned while a new one is being loaded.
   * Defaults to 0.
   */
  readonly staleSeconds?: number | undefined
  /**
   * How long the cache remembers that there is no value, after `load` has returned undefined.
   * Defaults to 10, or to `ttlSeconds` if that is shorter.
   */
  readonly missSeconds?: number | undefined
  /** How long to wait for the value, in milliseconds. Defaults to 30000. */
  readonly timeoutMs?: number | undefined
  /**
   * The entries that the value is computed from. The value is removed when any of them is removed.
   */
  readonly dependsOn?: readonly CacheKeyInit[] | undefined
  /** The number of other nodes that receive a copy. Defaults to 2. */
  readonly replicas?: number | undefined
}

const { count, list, milliseconds, positiveSeconds, seconds } = optionRules
const OPTIONS: OptionRules<FetchOptions> = {
  ttlSeconds: positiveSeconds,
  staleSeconds: seconds,
  missSeconds: seconds,
  timeoutMs: milliseconds,
  dependsOn: list,
  replicas: count,
}

const MISS_SECONDS = 10
const TIMEOUT_MS = 30_000
/** The longest delay that a timer supports. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1
const LOADS_MAX = 100_000
/**
 * How long news of a change on another node may take to arrive. A loaded value is backdated by up
 * to this much, so that such a change wins over a value that was read before it.
 */
const PROPAGATION_SECONDS = 0.25
/**
 * After this many coordinators have failed to respond, the node loads the value without a lease.
 */
const COORDINATORS_MAX = 5
const FAILURE_LOG_MS = 60_000

/**
 * Options for asking other nodes before a load. The timeout is short, because a node that has the
 * value replies at once.
 */
const ANYWHERE: CacheOptions = { ...OWN_COPIES, consistency_level: 'eventual', timeout_ms: 1_000 }

export interface FetchSnapshot {
  /** The number of loads run on this node, by outcome. */
  readonly loads: Readonly<Record<'found' | 'none' | 'failed', number>>
  /** The number of values received from another node that had loaded them or was loading them. */
  readonly loaded_elsewhere: number
  /** The number of stale values returned while a new one was being loaded. */
  readonly served_old: number
  readonly timed_out: number
  /** The number of entries that this node is waiting for. */
  readonly loading: number
  /** The number of keys whose loads this node is currently coordinating. */
  readonly leases: number
}

export interface FetchingDeps {
  readonly env: Env
  readonly clusterId: string
  readonly nodeId: () => string
  readonly copies: Pick<Copies, 'departure' | 'keep' | 'peek' | 'stamp'>
  /** Undefined if the node takes no measurements. */
  readonly meters?: CacheMeters | undefined
  readonly levels: Pick<Levels, 'find' | 'read' | 'write'>
  /**
   * Returns access to other nodes' copies, or undefined if the node has not joined a fabric yet.
   */
  readonly others: () => Pick<Replication, 'changedAt' | 'isOutdated' | 'outdatedAt'> | undefined
}

/** A load in progress, shared by all callers on this node that are waiting for the same entry. */
interface Flight {
  readonly key: CacheKey
  readonly untilMs: number
  readonly outcome: Promise<Outcome>
  readonly land: (outcome: Outcome) => void
  /** When the entry last changed before the load began, in Unix seconds. */
  changedAt: number
  /**
   * Whether the entry was changed or invalidated after the load began. If so, later callers start a
   * new load.
   */
  isOutdated: boolean
}

interface LoadRequest {
  readonly load: () => unknown
  readonly options: FetchOptions
  readonly freshness: Freshness
}

export class Fetching {
  /** The RPC functions that other nodes call. */
  readonly functions: readonly SystemFunction[]
  readonly #deps: FetchingDeps
  readonly #clock: Env['clock']
  readonly #log: LogScope
  readonly #oncePerKey: OncePer
  readonly #flights = new Map<string, Flight>()
  readonly #deadlines: DeadlineQueue<() => void>
  readonly #loads = { found: 0, none: 0, failed: 0 }
  readonly #counts = { loaded_elsewhere: 0, served_old: 0, timed_out: 0 }
  #fabric: FabricHost | undefined
  readonly #leases: Leases
  readonly #coordinators: Coordinators

  constructor(deps: FetchingDeps) {
    this.#deps = deps
    const { clusterId, env, nodeId } = deps
    const { clock } = env
    this.#clock = clock
    this.#log = env.log.scope('cache')
    this.#oncePerKey = logOncePer({ clock, intervalMs: FAILURE_LOG_MS })
    this.#deadlines = new DeadlineQueue<() => void>({
      clock,
      timers: env.timers,
      onExpire: (expire) => expire(),
    })
    this.#leases = new Leases({
      env,
      find: (question) => this.#find(question),
      isGone: (id) => id !== this.#deps.nodeId() && this.#fabric?.nodeProblem(id) !== undefined,
    })
    this.#coordinators = createCoordinators({
      env,
      clusterId,
      nodeId,
      leases: this.#leases,
      fabric: () => this.#fabric,
    })
    this.functions = leaseFunctions({
      env,
      leases: this.#leases,
      keep: (outcome, from) => this.#keep(outcome, from),
      isNode: (id) => this.#fabric?.links.isConnected(id) === true,
    })
  }

  /**
   * Returns the value of a key, loading it if necessary. Resolves to undefined if the load found no
   * value. Rejects with `CacheInputError`, `CacheTimeoutError`, `CacheBusyError`, or any error that
   * `load` throws.
   */
  async fetch(
    key: CacheKey,
    load: () => unknown,
    options: FetchOptions,
  ): Promise<RawJson | undefined> {
    const order: LoadRequest = { load, options, freshness: freshnessOf(options) }
    const present = (await this.#deps.levels.read(key, OWN_COPIES))?.copy
    const state = present && stateOf(present, order.freshness, this.#clock)
    if (present !== undefined && state === 'fresh') return loadedValue(present)
    const text = keyText(key)
    const flight = this.#flightFor(key, text, order)
    if (present !== undefined && state === 'old') {
      this.#counts.served_old++
      return loadedValue(present)
    }
    const outcome = await this.#waitForOutcome(flight, text, options.timeoutMs ?? TIMEOUT_MS)
    if ('error' in outcome) throw outcome.error
    return loadedValue(outcome.copy)
  }

  /**
   * Called when entries are invalidated. Values that are being loaded for them may be out of date,
   * so they will not be stored.
   */
  invalidated(matches: (key: CacheKey) => boolean): void {
    for (const flight of this.#flights.values()) if (matches(flight.key)) flight.isOutdated = true
  }

  /** Returns whether callers on this node are waiting for an entry. */
  isLoading(text: string): boolean {
    return this.#flights.has(text)
  }

  join(joined: FabricHost): void {
    this.#fabric = joined
  }

  linkLost(nodeId: string): void {
    return this.#leases.lost(nodeId)
  }

  /** Stops coordinating loads. */
  drain(): void {
    return this.#leases.close()
  }

  stop(): void {
    const error = new CacheBusyError('the node stopped before the value was loaded')
    for (const { land } of this.#flights.values()) land({ error })
    this.#flights.clear()
    this.#deadlines.close()
  }

  snapshot(): FetchSnapshot {
    return {
      loads: this.#loads,
      ...this.#counts,
      loading: this.#flights.size,
      leases: this.#leases.size,
    }
  }

  async #find({ freshness, key }: LeaseQuestion): Promise<Copy | undefined> {
    const copy = (await this.#deps.levels.find(key, ANYWHERE))?.copy
    return copy !== undefined && stateOf(copy, freshness, this.#clock) === 'fresh'
      ? copy
      : undefined
  }

  async #keep(outcome: Outcome, from: string): Promise<void> {
    if (!('copy' in outcome && outcome.isKept)) return
    // The node that loaded the value may not know yet that the entry was invalidated.
    if (this.#deps.others()?.isOutdated(outcome.copy) === true) return
    await this.#deps.copies.keep(outcome.copy, ALL_LEVELS, from)
  }

  /**
   * Returns when an entry last changed as far as this node knows, in Unix seconds. Past
   * invalidations by pattern are not included.
   */
  #changedAt(key: CacheKey, text: string): number {
    return Math.max(
      this.#deps.copies.stamp(text)?.writtenAt ?? 0,
      this.#deps.others()?.changedAt(key) ?? 0,
    )
  }

  #isOutdated(flight: Flight, text: string): boolean {
    flight.isOutdated ||= this.#changedAt(flight.key, text) > flight.changedAt
    return flight.isOutdated
  }

  /**
   * Returns the time of the latest change that a load starting now must reflect.
   * @param before An earlier load of the entry that is still in progress.
   */
  #latestChange(key: CacheKey, text: string, before: Flight | undefined): number {
    const at = Math.max(this.#changedAt(key, text), this.#deps.others()?.outdatedAt(key) ?? 0)
    return before?.isOutdated === true ? timeAfter(at, before.changedAt) : at
  }

  /**
   * Returns this node's current load of an entry, or starts a new one.
   * @throws {CacheBusyError} If too many loads are in progress.
   */
  #flightFor(key: CacheKey, text: string, order: LoadRequest): Flight {
    const nowMs = this.#clock.monotonic()
    const present = this.#flights.get(text)
    if (present !== undefined && nowMs < present.untilMs && !this.#isOutdated(present, text))
      return present
    if (this.#flights.size >= LOADS_MAX) {
      for (const [old, { untilMs }] of this.#flights)
        if (nowMs >= untilMs) this.#flights.delete(old)
      if (this.#flights.size >= LOADS_MAX)
        throw new CacheBusyError(
          `${LOADS_MAX} loads are already running on this node, so none was started for ${text}; try again later`,
        )
    }
    const { promise, resolve } = Promise.withResolvers<Outcome>()
    const flight: Flight = {
      key,
      untilMs: nowMs + LEASE_MS,
      outcome: promise,
      land: resolve,
      changedAt: this.#latestChange(key, text, present),
      isOutdated: false,
    }
    this.#flights.set(text, flight)
    const end = (outcome: Outcome): void => {
      if (this.#flights.get(text) === flight) this.#flights.delete(text)
      resolve(outcome)
    }
    this.#obtain(flight, text, order).then(end, (error: unknown) => end({ error }))
    return flight
  }

  /** Gets the value from the key's coordinator, or by loading it on this node. */
  async #obtain(flight: Flight, text: string, order: LoadRequest): Promise<Outcome> {
    const { key } = flight
    const question: LeaseQuestion = {
      key,
      asker: this.#deps.nodeId(),
      freshness: order.freshness,
      changedAt: flight.changedAt,
    }
    const tried = new Set<string>()
    while (tried.size < COORDINATORS_MAX) {
      const coordinator = this.#coordinators.of(text, tried)
      if (coordinator === undefined) break
      const answer = await this.#coordinators.ask(coordinator, question)
      if (answer === undefined) tried.add(coordinator)
      else if ('outcome' in answer) {
        this.#counts.loaded_elsewhere++
        if (coordinator !== question.asker) await this.#keep(answer.outcome, coordinator)
        return answer.outcome
      } else if ('lease' in answer) {
        const outcome = await this.#run(flight, text, order)
        void this.#coordinators.end(coordinator, key, answer.lease, outcome)
        return outcome
      }
    }
    return this.#run(flight, text, order)
  }

  async #run(flight: Flight, text: string, order: LoadRequest): Promise<Outcome> {
    const startedMs = this.#clock.monotonic()
    const before = this.#deps.copies.peek(text)
    // A copy that is still there is being loaded because it is stale.
    const reason =
      before?.value === undefined ? this.#deps.copies.departure(text)?.reason : 'expired'
    const meter = this.#deps.meters?.loads(flight.key, reason)
    let value: RawJson
    try {
      const { load } = order
      value = new RawJson(await onceResolved(load(), encodeJson))
    } catch (error) {
      this.#loads.failed++
      meter?.failed(errorLine(innermostCause(error)), this.#clock.monotonic() - startedMs)
      // Log the failure if there was a previous copy, because callers that receive the stale value
      // never see the error.
      if (this.#log.debugOn || before !== undefined)
        this.#oncePerKey.log(text, (more) =>
          this.#log.warn(
            `loading ${text} failed: ${errorLine(loggedError(this.#log, error))}${more}`,
          ),
        )
      return { error }
    }
    this.#loads[value.text === NONE_TEXT ? 'none' : 'found']++
    meter?.done(this.#clock.monotonic() - startedMs, 0, value.text.length)
    if (this.#log.debugOn)
      this.#log.debug(
        `loaded ${text} characters=${value.text.length} ms=${(this.#clock.monotonic() - startedMs).toFixed(1)}`,
      )
    const seen = this.#deps.copies.peek(text)
    if (seen !== undefined && (before === undefined || isNewer(seen, before, this.#clock))) {
      // A change made during the load is newer than the data that the load read.
      if (stateOf(seen, order.freshness, this.#clock) === 'fresh')
        return { copy: seen, isKept: true }
    }
    // Also check for changes on other nodes, which may have left no copy here.
    this.#isOutdated(flight, text)
    return this.#store(flight, text, value, this.#clock.monotonic() - startedMs, order)
  }

  async #store(
    flight: Flight,
    text: string,
    value: RawJson,
    costMs: number,
    order: LoadRequest,
  ): Promise<Outcome> {
    const { key } = flight
    const { dependsOn = [], replicas = 2 } = order.options
    const { missSeconds, staleSeconds, ttlSeconds } = order.freshness
    const isNone = value.text === NONE_TEXT
    const keptSeconds = ttlSeconds === null ? null : ttlSeconds + staleSeconds
    const metadata = {
      ...NO_METADATA,
      computation_cost_ms: costMs,
      dependencies: dependsOn.map(cacheKeyOf),
      ttl_seconds: isNone ? missSeconds : keptSeconds,
      created_by: this.#deps.clusterId,
    }
    const copy: Copy = {
      key,
      value,
      metadata,
      writtenAt: this.#clock.wall(),
      clock: emptyClock,
      writer: this.#deps.nodeId(),
      bornMs: this.#clock.monotonic(),
    }
    if (flight.isOutdated || metadata.ttl_seconds === 0) return { copy, isKept: false }
    try {
      // The absence of a value is not replicated. Other nodes learn of it when they ask.
      await this.#deps.levels.write(
        key,
        value,
        metadata,
        isNone ? OWN_COPIES : { ...ANYWHERE, replication_factor: replicas },
        timeAfter(
          this.#clock.wall() - Math.min(costMs / 1000, PROPAGATION_SECONDS),
          flight.changedAt,
        ),
      )
    } catch (error) {
      this.#oncePerKey.log(text, (more) =>
        this.#log.warn(`${text} was loaded, but is not cached: ${errorLine(error)}${more}`),
      )
      return { copy, isKept: false }
    }
    const written = this.#deps.copies.peek(text)
    return written?.value === undefined ? { copy, isKept: false } : { copy: written, isKept: true }
  }

  /**
   * Waits for a load. Rejects with `CacheTimeoutError` when the caller's timeout elapses, whether
   * or not the load continues.
   */
  #waitForOutcome({ outcome }: Flight, text: string, timeoutMs: number): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        this.#counts.timed_out++
        reject(
          new CacheTimeoutError(
            `${text} was not loaded within ${timeoutMs} ms; raise timeoutMs, or find out why loading takes so long`,
          ),
        )
      }
      const deadline = this.#deadlines.add(
        expire,
        this.#clock.monotonic() + Math.min(timeoutMs, TIMEOUT_MS_MAX),
      )
      void outcome.then((landed) => {
        this.#deadlines.remove(deadline)
        resolve(landed)
      })
    })
  }
}

/**
 * Validates the options of a fetch and applies their defaults.
 * @throws {CacheInputError} If an option is invalid.
 */
function freshnessOf(options: FetchOptions): Freshness {
  const problem = optionProblem('fetch', options, OPTIONS)
  if (problem !== undefined) throw new CacheInputError(problem)
  const { missSeconds, staleSeconds = 0, ttlSeconds = null } = options
  return {
    ttlSeconds,
    staleSeconds,
    missSeconds: missSeconds ?? Math.min(MISS_SECONDS, ttlSeconds ?? MISS_SECONDS),
  }
}
