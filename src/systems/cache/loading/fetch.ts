/**
 * Loads what the cache does not have: once, however many callers on however many nodes wait for it.
 *
 * The callers of one node wait for one load. The node asks the one that coordinates the key, and
 * gets either what another node has loaded or the lease to load it itself (leases.ts). If the
 * coordinator is gone, it asks the next one. Each caller has a deadline of its own.
 */
import {
  DeadlineQueue,
  type Env,
  emptyClock,
  type LogScope,
  type OptionRules,
  optionProblem,
  optionRules,
} from '../../../base/index.ts'
import { logOncePer, type OncePer } from '../../../telemetry/index.ts'
import {
  type CacheKey,
  type CacheOptions,
  encodeJson,
  errorLine,
  RawJson,
} from '../../../wire/index.ts'
import type { FabricHost, SystemFunction } from '../../contract/index.ts'
import type { Copies } from '../copies/copies.ts'
import { type Copy, isNewer, timeAfter } from '../copies/copy.ts'
import { CacheBusyError, CacheInputError, CacheTimeoutError } from '../errors.ts'
import type { Replication } from '../fabric/replication.ts'
import { type CacheKeyInit, cacheKeyOf, keyText } from '../keys.ts'
import { ALL_LEVELS, type Levels, NO_METADATA, ORDINARY } from '../levels.ts'
import { type Coordinators, createCoordinators, leaseFunctions } from './coordinators.ts'
import { type Freshness, loadedValue, NONE_TEXT, stateOf } from './freshness.ts'
import { LEASE_MS, type LeaseQuestion, Leases } from './leases.ts'
import type { Outcome } from './outcome.ts'

export interface FetchOptions {
  /** How long a value is fresh. Default: for ever. */
  readonly ttlSeconds?: number | undefined
  /** How long after that the old value is still returned, while a new one is loaded. Default: 0. */
  readonly staleSeconds?: number | undefined
  /**
   * How long it is remembered that there is no value: `load` returned undefined. Default: 10, at
   * most `ttlSeconds`.
   */
  readonly missSeconds?: number | undefined
  /** Longest wait for the value, ms. Default: 30000. */
  readonly timeoutMs?: number | undefined
  /** Entries the value is computed from: it is removed with them. */
  readonly dependsOn?: readonly CacheKeyInit[] | undefined
  /** Nodes that get a copy. Default: 2. */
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
/** As long as a timer can be. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1
const LOADS_MAX = 100_000
/**
 * A change at another node may be heard of so much later. It wins over a value that was read before
 * it.
 */
const UNHEARD_SECONDS = 0.25
/** After so many nodes that do not answer, a node loads without a lease. */
const COORDINATORS_MAX = 5
const FAILURE_LOG_MS = 60_000

/**
 * This node's copies, however long ago they came: their time to live says how long they may be
 * used.
 */
const HERE: CacheOptions = {
  ...ORDINARY,
  consistency_level: 'weak',
  max_staleness_seconds: Number.MAX_SAFE_INTEGER,
}
/** Before a load, other nodes are asked for a moment: who has a value answers at once. */
const ANYWHERE: CacheOptions = { ...HERE, consistency_level: 'eventual', timeout_ms: 1_000 }

export interface FetchSnapshot {
  /** Loads of this node, by outcome. */
  readonly loads: Readonly<Record<'found' | 'none' | 'failed', number>>
  /** Values that another node had loaded, or was loading. */
  readonly loaded_elsewhere: number
  /** Old values returned while they were renewed. */
  readonly served_old: number
  readonly timed_out: number
  /** Entries that this node waits for. */
  readonly loading: number
  /** Keys that this node coordinates now. */
  readonly leases: number
}

export interface FetchingDeps {
  readonly env: Env
  readonly clusterId: string
  readonly nodeId: () => string
  readonly copies: Pick<Copies, 'keep' | 'peek' | 'stamp'>
  readonly levels: Pick<Levels, 'find' | 'read' | 'write'>
  /** Undefined: the node has not joined a fabric yet. */
  readonly others: () => Pick<Replication, 'changedAt' | 'isOutdated' | 'outdatedAt'> | undefined
}

/** Callers of this node that wait for one entry. */
interface Flight {
  readonly key: CacheKey
  readonly untilMs: number
  readonly outcome: Promise<Outcome>
  readonly land: (outcome: Outcome) => void
  /** When the entry had last changed before the load began, Unix seconds. */
  changedAt: number
  /**
   * The entry was changed or invalidated after the load began: whoever comes later gets another
   * load.
   */
  isOutdated: boolean
}

interface Order {
  readonly load: () => unknown
  readonly options: FetchOptions
  readonly freshness: Freshness
}

export class Fetching {
  /** For other nodes. */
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
   * Undefined: there is no such thing.
   * @throws CacheInputError, CacheTimeoutError, CacheBusyError, and what `load` throws
   */
  async fetch(
    key: CacheKey,
    load: () => unknown,
    options: FetchOptions,
  ): Promise<RawJson | undefined> {
    const order: Order = { load, options, freshness: freshnessOf(options) }
    const present = (await this.#deps.levels.read(key, HERE))?.copy
    const state = present && stateOf(present, order.freshness, this.#clock)
    if (present !== undefined && state === 'fresh') return loadedValue(present)
    const text = keyText(key)
    const flight = this.#flightFor(key, text, order)
    if (present !== undefined && state === 'old') {
      this.#counts.served_old++
      return loadedValue(present)
    }
    const outcome = await this.#landing(flight, text, options.timeoutMs ?? TIMEOUT_MS)
    if ('error' in outcome) throw outcome.error
    return loadedValue(outcome.copy)
  }

  /**
   * Entries were invalidated: what is being loaded for them may be out of date, and is not kept.
   */
  invalidated(matches: (key: CacheKey) => boolean): void {
    for (const flight of this.#flights.values()) if (matches(flight.key)) flight.isOutdated = true
  }

  /** Whether callers of this node wait for an entry. */
  isLoading(text: string): boolean {
    return this.#flights.has(text)
  }

  join(joined: FabricHost): void {
    this.#fabric = joined
  }

  linkLost(nodeId: string): void {
    return this.#leases.lost(nodeId)
  }

  /** Coordinates nothing any more. */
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
    // Who loaded it may not have heard yet that the entry was invalidated.
    if (this.#deps.others()?.isOutdated(outcome.copy) === true) return
    await this.#deps.copies.keep(outcome.copy, ALL_LEVELS, from)
  }

  /** When an entry last changed by itself, as far as this node heard. Unix seconds */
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
   * What a load follows that begins now.
   * @param before a load that is still under way
   */
  #latestChange(key: CacheKey, text: string, before: Flight | undefined): number {
    const at = Math.max(this.#changedAt(key, text), this.#deps.others()?.outdatedAt(key) ?? 0)
    return before?.isOutdated === true ? timeAfter(at, before.changedAt) : at
  }

  /**
   * The load of an entry that is under way here, or a new one.
   * @throws CacheBusyError
   */
  #flightFor(key: CacheKey, text: string, order: Order): Flight {
    const nowMs = this.#clock.monotonic()
    const present = this.#flights.get(text)
    if (present !== undefined && nowMs < present.untilMs && !this.#isOutdated(present, text))
      return present
    if (this.#flights.size >= LOADS_MAX) {
      for (const [old, { untilMs }] of this.#flights)
        if (nowMs >= untilMs) this.#flights.delete(old)
      if (this.#flights.size >= LOADS_MAX)
        throw new CacheBusyError(
          `${LOADS_MAX} loads are under way on this node, and none for ${text}; try later`,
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

  /** From the node that coordinates the key, or by loading it. */
  async #obtain(flight: Flight, text: string, order: Order): Promise<Outcome> {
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

  async #run(flight: Flight, text: string, order: Order): Promise<Outcome> {
    const startedMs = this.#clock.monotonic()
    const before = this.#deps.copies.peek(text)
    let value: RawJson
    try {
      const { load } = order
      value = new RawJson(encodeJson(await load()))
    } catch (error) {
      this.#loads.failed++
      // A caller that gets the old value does not hear of it.
      if (this.#log.debugOn || before !== undefined)
        this.#oncePerKey.log(text, (more) =>
          this.#log.warn(`loading ${text} failed: ${errorLine(error)}${more}`),
        )
      return { error }
    }
    this.#loads[value.text === NONE_TEXT ? 'none' : 'found']++
    if (this.#log.debugOn)
      this.#log.debug(
        `loaded ${text} characters=${value.text.length} ms=${(this.#clock.monotonic() - startedMs).toFixed(1)}`,
      )
    const seen = this.#deps.copies.peek(text)
    if (seen !== undefined && (before === undefined || isNewer(seen, before, this.#clock))) {
      // What was written or deleted while it was loaded is newer than what was read for it.
      if (stateOf(seen, order.freshness, this.#clock) === 'fresh')
        return { copy: seen, isKept: true }
    }
    // The same for what other nodes did, of which there may be no copy here.
    this.#isOutdated(flight, text)
    return this.#store(flight, text, value, this.#clock.monotonic() - startedMs, order)
  }

  async #store(
    flight: Flight,
    text: string,
    value: RawJson,
    costMs: number,
    order: Order,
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
      // Other nodes learn that there is none when they ask.
      await this.#deps.levels.write(
        key,
        value,
        metadata,
        isNone ? HERE : { ...ANYWHERE, replication_factor: replicas },
        timeAfter(this.#clock.wall() - Math.min(costMs / 1000, UNHEARD_SECONDS), flight.changedAt),
      )
    } catch (error) {
      this.#oncePerKey.log(text, (more) =>
        this.#log.warn(`${text} was loaded and is not kept: ${errorLine(error)}${more}`),
      )
      return { copy, isKept: false }
    }
    const written = this.#deps.copies.peek(text)
    return written?.value === undefined ? { copy, isKept: false } : { copy: written, isKept: true }
  }

  /** @throws CacheTimeoutError when the caller's time is over, whatever the load does */
  #landing({ outcome }: Flight, text: string, timeoutMs: number): Promise<Outcome> {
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

/** @throws CacheInputError */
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
