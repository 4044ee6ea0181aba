/**
 * Executes client requests in the terms of the wire protocol: a request names an operation, and its
 * response has a status and an entry.
 */
import { describeThrown, type Env, type LogScope } from '../../../core/base/index.ts'
import { encodeJson, RawJson } from '../../../core/wire/index.ts'
import {
  CACHE_PROTOCOL_VERSION,
  type CacheKey,
  type CacheLevel,
  type CacheMetadata,
  type CacheOptions,
  type CacheRequest,
  type CacheResponse,
  type CacheResponseEntry,
  keptValue,
} from '../../wire/index.ts'
import { atomicChange } from '../advanced/atomic.ts'
import { runOnNamespace } from '../advanced/namespaces.ts'
import { structureChange, structureProblem } from '../advanced/structures.ts'
import type { Copies } from '../copies/copies.ts'
import type { Copy } from '../copies/copy.ts'
import { CacheInputError } from '../errors.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { type Change, type Levels, NO_METADATA } from '../levels.ts'
import { loadedValue } from '../loading/freshness.ts'
import { cacheStatistics } from '../monitoring/statistics.ts'
import { heldEntries } from './listing.ts'

export interface CacheRequestsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'random' | 'timers'>
  readonly clusterId: string
  readonly copies: Copies
  readonly levels: Levels
  /**
   * Runs a strongly consistent request on the home node of its key. By default it runs on this
   * node.
   */
  readonly atHome?: CacheRequests['answer']
  /**
   * Runs a read-modify-write operation on the one node that serializes such operations for its key.
   * By default it runs on this node.
   */
  readonly decide?: CacheRequests['answer']
}

/** The operation-specific part of a response. The other fields are the same for all operations. */
type Outcome = Pick<CacheResponse, 'status' | 'cache_level' | 'entry' | 'error_message'> & {
  readonly hops?: number
  readonly operation_id?: string
}
type Operation = (request: CacheRequest) => Outcome | Promise<Outcome>

const MISS: Outcome = { status: 'miss' }
/** The speed of each level as a fraction of the best possible, which Python clients expect. */
const EFFICIENCY: Readonly<Record<CacheLevel, number>> = { L1: 1, L2: 0.9, L3: 0.8, L4: 0.8 }

export class CacheRequests {
  readonly #deps: CacheRequestsDeps
  readonly #clock: Env['clock']
  readonly #log: LogScope
  readonly #operations: ReadonlyMap<string, Operation>

  constructor(deps: CacheRequestsDeps) {
    const { env } = deps
    this.#deps = deps
    this.#clock = env.clock
    this.#log = env.log.scope('core.cache_ops')
    this.#operations = new Map<string, Operation>([
      ['get', (request) => this.#get(request)],
      ['put', (request) => this.#put(request)],
      [
        'delete',
        async ({ key, options }) =>
          (await this.#deps.levels.delete(cacheKeyOf(key), options)) ? { status: 'hit' } : MISS,
      ],
      ['invalidate', (request) => this.#invalidate(request)],
      ['query', (request) => this.#query(request)],
      ['atomic', this.#logged((request) => this.#atomic(request))],
      ['structure', this.#logged((request) => this.#structure(request))],
      ['namespace', this.#logged((request) => this.#namespace(request))],
      [
        'stats',
        ({ key }) => this.#result(key, cacheStatistics(this.#deps.levels, this.#deps.copies)),
      ],
    ])
  }

  /** Executes a request. It never rejects; any error is reported in the response. */
  async answer(request: CacheRequest): Promise<CacheResponse> {
    const run = this.#routeFor(request)
    if (run === undefined) return this.#perform(request)
    try {
      return await run(request)
    } catch (error) {
      return { ...this.#responseTo(request), ...failed(error) }
    }
  }

  #logged(run: Operation): Operation {
    return (request) => {
      if (this.#log.debugOn) {
        const { key, namespace_operation: namespace, operation } = request
        const what =
          request.atomic_operation?.operation_type ??
          request.structure_operation?.operation ??
          namespace?.operation_type ??
          '-'
        const subject = key === undefined ? (namespace?.namespace ?? '-') : keyText(key)
        this.#log.debug(`${operation} ${what} of ${subject}`)
      }
      return run(request)
    }
  }

  async #get({ key, options }: CacheRequest): Promise<Outcome> {
    const reading = await this.#deps.levels.read(cacheKeyOf(key), options)
    if (reading === undefined || loadedValue(reading.copy) === undefined) return MISS
    const { accesses, copy, hops, level } = reading
    return { status: 'hit', cache_level: level, entry: this.#entryOf(copy, accesses), hops }
  }

  async #put(request: CacheRequest): Promise<Outcome> {
    if (request.value === undefined) return refused('PUT operation requires value')
    const key = cacheKeyOf(request.key)
    const value = keptValue(request.value, 'value')
    const metadata = this.#metadataOf(request.metadata ?? NO_METADATA)
    const level = await this.#deps.levels.write(key, value, metadata, request.options)
    return {
      status: 'hit',
      cache_level: level,
      entry: this.#entryOf({ key, value, metadata, writtenAt: this.#clock.wall() }, 0),
    }
  }

  /**
   * Validates the metadata of a request.
   * @throws {CacheInputError} If the metadata is invalid.
   */
  #metadataOf(wanted: CacheMetadata): CacheMetadata {
    const { access_patterns: patterns, ttl_seconds: ttl } = wanted
    if (ttl !== null && !(ttl > 0))
      throw new CacheInputError(`ttl_seconds must be more than 0, not ${ttl}; null means no expiry`)
    return {
      ...wanted,
      access_patterns: keptValue(patterns, 'metadata.access_patterns'),
      created_by: this.#deps.clusterId,
    }
  }

  async #query({ invalidation_pattern: pattern = '*', key }: CacheRequest): Promise<Outcome> {
    const entries = await heldEntries(
      this.#deps.env,
      this.#deps.copies,
      key?.namespace ?? '',
      pattern,
    )
    return this.#result(key, entries.map((entry) => entry.key).sort())
  }

  async #invalidate(request: CacheRequest): Promise<Outcome> {
    const { invalidation_pattern: pattern, key, options } = request
    if (pattern === undefined) return refused('INVALIDATE operation requires invalidation_pattern')
    return this.#result(key, { invalidated: await this.#deps.levels.invalidate(pattern, options) })
  }

  async #atomic(request: CacheRequest): Promise<Outcome> {
    const { atomic_operation: wanted, key, metadata, options } = request
    if (wanted === undefined) return refused('ATOMIC operation requires atomic_operation')
    const change = atomicChange(wanted, metadata && this.#metadataOf(metadata))
    return this.#resultWithId(key, await this.#change(key, options, change))
  }

  async #structure({ key, options, structure_operation: wanted }: CacheRequest): Promise<Outcome> {
    if (wanted === undefined) return refused('STRUCTURE operation requires structure_operation')
    const problem = structureProblem(wanted)
    if (problem === undefined)
      return this.#resultWithId(key, await this.#change(key, options, structureChange(wanted)))
    return {
      ...this.#resultWithId(key, { success: false, value: problem, error_message: problem }),
      ...refused(problem),
    }
  }

  async #namespace({ namespace_operation: wanted, options }: CacheRequest): Promise<Outcome> {
    if (wanted === undefined) return refused('NAMESPACE operation requires namespace_operation')
    const result = await runOnNamespace(this.#deps, wanted, options)
    return this.#resultWithId({ ...NO_KEY, namespace: wanted.namespace }, result)
  }

  #entryOf(
    { key, metadata, value, writtenAt }: Pick<Copy, 'key' | 'metadata' | 'value' | 'writtenAt'>,
    accesses: number,
  ): CacheResponseEntry {
    const { text } = value ?? NULL
    return {
      key,
      value: value ?? NULL,
      creation_time: writtenAt,
      access_count: accesses,
      last_access_time: this.#clock.wall(),
      computation_cost_ms: metadata.computation_cost_ms,
      size_bytes: text.length,
      dependencies: metadata.dependencies.map(keyText),
      ttl_seconds: metadata.ttl_seconds,
    }
  }

  /**
   * Wraps an operation's result as the value of an entry, which is how the protocol returns
   * results.
   */
  #result(key: CacheKey | undefined, value: unknown): Outcome {
    const copy = {
      key: key ?? NO_KEY,
      value: new RawJson(encodeJson(value)),
      metadata: NO_METADATA,
      writtenAt: this.#clock.wall(),
    }
    return { status: 'hit', entry: this.#entryOf(copy, 0) }
  }

  /**
   * Updates an entry. A stored null, which records that a load found nothing, is treated as a
   * missing entry.
   */
  #change<T>(
    key: CacheKey | undefined,
    options: CacheOptions,
    of: (present: Copy | undefined) => Change<T>,
  ): Promise<T> {
    return this.#deps.levels.update(cacheKeyOf(key), options, (copy) =>
      of(copy && loadedValue(copy) && copy),
    )
  }

  #resultWithId(key: CacheKey | undefined, answer: object): Outcome {
    const operation_id = this.#newId()
    return { ...this.#result(key, { ...answer, operation_id }), operation_id }
  }

  #newId(): string {
    return `cache-${this.#deps.env.random.ulid()}`
  }

  async #outcomeOf(request: CacheRequest): Promise<Outcome> {
    const operation = this.#operations.get(request.operation)
    if (operation === undefined) return refused(`Unsupported operation: ${request.operation}`)
    try {
      return await operation(request)
    } catch (error) {
      return failed(error)
    }
  }

  async #perform(request: CacheRequest): Promise<CacheResponse> {
    const startedMs = this.#clock.monotonic()
    const { hops = 0, ...outcome } = await this.#outcomeOf(request)
    const performance = {
      lookup_time_ms: this.#clock.monotonic() - startedMs,
      network_hops: hops,
      cache_efficiency: EFFICIENCY[outcome.cache_level ?? 'L1'],
    }
    return {
      ...this.#responseTo(request),
      ...outcome,
      ...(outcome.status === 'hit' && { performance }),
    }
  }

  #responseTo({ u }: CacheRequest) {
    return {
      role: 'cache-response' as const,
      u,
      timestamp: this.#clock.wall(),
      version: CACHE_PROTOCOL_VERSION,
      operation_id: this.#newId(),
    }
  }

  /**
   * Returns the function that routes a request to the node responsible for it, or undefined if it
   * simply runs on this node.
   */
  #routeFor({ operation, options }: CacheRequest): CacheRequests['answer'] | undefined {
    switch (options.consistency_level) {
      case 'strong':
        return STRONG.has(operation) ? this.#deps.atHome : undefined
      case 'eventual':
        return DEPENDENT.has(operation) ? this.#deps.decide : undefined
      default:
        return undefined
    }
  }
}

/**
 * The operations that can be strongly consistent, which are those on a single entry. The others
 * concern only what this node holds.
 */
const STRONG: ReadonlySet<string> = new Set(['get', 'put', 'delete', 'atomic', 'structure'])
/** The operations whose outcome depends on the entry's current value. */
const DEPENDENT: ReadonlySet<string> = new Set(['atomic', 'structure'])

const NULL = new RawJson('null')
const NO_KEY: CacheKey = { namespace: '', identifier: '', version: '', tags: [] }

function refused(message: string): Outcome {
  return { status: 'error', error_message: message }
}

function failed(error: unknown): Outcome {
  return refused(`Cache request error: ${describeThrown(error).message}`)
}
