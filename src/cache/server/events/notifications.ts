/**
 * Cache notifications: events about the entries of a namespace, published on a topic.
 *
 * An operation only queues its event. Conditions are checked and messages are encoded later, in
 * small batches, so that no operation waits for them.
 */
import {
  BoundedQueue,
  type Cancel,
  type Env,
  type LogScope,
  type OptionRules,
  optionProblem,
  optionRules,
} from '../../../core/base/index.ts'
import { topicProblem } from '../../../core/pubsub/index.ts'
import { logOncePer, type OncePer } from '../../../core/telemetry/index.ts'
import {
  encodeJson,
  encodeMessage,
  errorLine,
  float,
  type Message,
  RawJson,
} from '../../../core/wire/index.ts'
import type { CacheKey, CacheLevel } from '../../wire/index.ts'
import type { Departure } from '../copies/copies.ts'
import type { Copy } from '../copies/copy.ts'
import { CacheInputError } from '../errors.ts'
import { keyText } from '../keys.ts'
import { loadedValue } from '../loading/freshness.ts'
import { compileCondition } from '../requests/conditions.ts'

export const CACHE_EVENT_TYPES = [
  'cache_put',
  'cache_delete',
  'cache_invalidate',
  'cache_eviction',
  'atomic_operation',
  'data_structure_operation',
  'namespace_operation',
] as const
export type CacheEventType = (typeof CACHE_EVENT_TYPES)[number]

const PARTS = ['metadata', 'performance'] as const
/** The event fields that conditions can refer to. */
const MEMBERS = [
  'event_type',
  'cache_key',
  'old_value',
  'new_value',
  'cache_level',
  'operation_metadata',
  'timestamp',
]

export interface CacheNotification {
  /** The topic on which events are published. */
  readonly topic: string
  /** The types of events to publish. Defaults to all types. */
  readonly on?: readonly CacheEventType[] | undefined
  /**
   * Publishes only the events that match this condition. Each key is a path into the event. Each
   * value is either the expected value or a comparison with `$eq`, `$ne`, `$lt`, `$lte`, `$gt`,
   * `$gte`, `$in` or `$nin`.
   * @example { 'cache_key.identifier': 'eurusd', 'new_value.bid': { $gte: 2 } }
   */
  readonly condition?: Readonly<Record<string, unknown>> | undefined
  /** Extra fields to add to each event. */
  readonly payload?: Readonly<Record<string, unknown>> | undefined
  /**
   * The optional parts to include in each event. `metadata` adds the old and new values, the cache
   * level and details of the operation. `performance` adds how long the operation took. Defaults to
   * `['metadata']`.
   */
  readonly includes?: readonly (typeof PARTS)[number][] | undefined
}

const OPTIONS: OptionRules<CacheNotification> = {
  topic: optionRules.text,
  on: optionRules.texts,
  condition: optionRules.object,
  payload: optionRules.object,
  includes: optionRules.texts,
}

export interface CacheEvent {
  readonly type: CacheEventType
  readonly key: CacheKey
  readonly oldValue?: RawJson | undefined
  readonly newValue?: RawJson | undefined
  readonly level?: CacheLevel | undefined
  /** Details of the operation. Any value that may be long is a {@link RawJson}. */
  readonly details?: Readonly<Record<string, unknown>>
  readonly durationMs: number
}

/**
 * The number of messages that were published or failed, and of events that were dropped because the
 * backlog was full.
 */
export type NotificationCounts = Readonly<Record<'published' | 'failed' | 'left_out', number>>

export interface NotificationsDeps {
  readonly env: Env
  readonly clusterId: string
  publish(message: Message): void
}

interface ActiveNotification {
  readonly topic: string
  readonly types: ReadonlySet<string>
  readonly holds: (event: object) => boolean
  readonly payload: Readonly<Record<string, unknown>>
  readonly parts: ReadonlySet<string>
}

interface QueuedEvent {
  readonly event: CacheEvent
  readonly at: number
  readonly characters: number
  readonly wantedBy: readonly ActiveNotification[]
}

const WAITING_MAX = 10_000
const WAITING_CHARACTERS_MAX = 16 * 2 ** 20
/** The number of events published per batch, which takes a few milliseconds. */
const BATCH_SIZE = 100
/** Longer values are omitted from messages. Subscribers can read the entry instead. */
const TEXT_CHARACTERS_MAX = 2 ** 20
const LOGGED_EVERY_MS = 60_000

export class Notifications {
  readonly #deps: NotificationsDeps
  readonly #log: LogScope
  readonly #oncePer: OncePer
  readonly #active = new Map<string, readonly ActiveNotification[]>()
  readonly #waiting = new BoundedQueue<QueuedEvent>(WAITING_MAX)
  readonly #counts = { published: 0, failed: 0, left_out: 0 }
  #waitingCharacters = 0
  #cancel: Cancel | undefined

  constructor(deps: NotificationsDeps) {
    const { env } = deps
    this.#deps = deps
    this.#log = env.log.scope('core.cache_pubsub')
    this.#oncePer = logOncePer({ clock: env.clock, intervalMs: LOGGED_EVERY_MS })
  }

  /**
   * Starts publishing the events of a namespace.
   * @returns A function that stops publishing them.
   * @throws {CacheInputError} If the namespace or an option is invalid.
   */
  notify(namespace: string, notification: CacheNotification): Cancel {
    if (typeof namespace !== 'string' || namespace === '')
      throw new CacheInputError('notify needs a namespace, as in users')
    const added = activeOf(notification)
    this.#active.set(namespace, [...(this.#active.get(namespace) ?? []), added])
    if (this.#log.debugOn) this.#log.debug(`publishes events of ${namespace} on ${added.topic}`)
    return () => {
      const left = (this.#active.get(namespace) ?? []).filter((other) => other !== added)
      if (left.length > 0) this.#active.set(namespace, left)
      else this.#active.delete(namespace)
    }
  }

  /** Whether any notification is registered. */
  get isOn(): boolean {
    return this.#active.size > 0
  }

  wants(namespace: string): boolean {
    return this.#active.size > 0 && this.#active.has(namespace)
  }

  happened(event: CacheEvent): void {
    const wantedBy =
      this.#active.get(event.key.namespace)?.filter(({ types }) => types.has(event.type)) ?? []
    if (wantedBy.length === 0) return
    const characters = charactersOf(event)
    const hasRoom =
      this.#waiting.length === 0 ||
      (this.#waiting.length < WAITING_MAX &&
        this.#waitingCharacters + characters <= WAITING_CHARACTERS_MAX)
    if (!hasRoom) {
      this.#counts.left_out++
      this.#oncePer.log('left out', (more) =>
        this.#log.warn(
          `the cache has more events than can be published, so some are dropped${more}`,
        ),
      )
      return
    }
    this.#waiting.push({ event, at: this.#deps.env.clock.wall(), characters, wantedBy })
    this.#waitingCharacters += characters
    this.#cancel ??= this.#deps.env.timers.after(0, () => this.#publishSome())
  }

  /** Reports that an entry was evicted from memory to make room for others. */
  evicted(copy: Copy, reason: Departure['reason']): void {
    const oldValue = loadedValue(copy)
    if (oldValue === undefined) return
    this.happened({
      type: 'cache_eviction',
      key: copy.key,
      oldValue,
      level: 'L1',
      details: { reason },
      durationMs: 0,
    })
  }

  /**
   * Reports an operation that affects several entries, with one event for each namespace that
   * `isMeant` accepts.
   */
  happenedIn(isMeant: (namespace: string) => boolean, event: Omit<CacheEvent, 'key'>): void {
    for (const namespace of this.#active.keys()) {
      if (isMeant(namespace))
        this.happened({ ...event, key: { namespace, identifier: '*', version: '*', tags: [] } })
    }
  }

  /** Publishes all queued events. */
  flush(): void {
    while (this.#waiting.length > 0) this.#publishNext()
  }

  stop(): void {
    this.#cancel?.()
  }

  snapshot(): NotificationCounts {
    return { ...this.#counts }
  }

  #publishSome(): void {
    this.#cancel = undefined
    for (let left = BATCH_SIZE; left > 0 && this.#waiting.length > 0; left--) this.#publishNext()
    if (this.#waiting.length > 0)
      this.#cancel = this.#deps.env.timers.after(0, () => this.#publishSome())
  }

  #publishNext(): void {
    const note = this.#waiting.shift() as QueuedEvent
    this.#waitingCharacters -= note.characters
    for (const notification of note.wantedBy) {
      if (this.#active.get(note.event.key.namespace)?.includes(notification) !== true) continue
      try {
        this.#publishTo(notification, note)
      } catch (error) {
        this.#counts.failed++
        this.#oncePer.log(notification.topic, (more) =>
          this.#log.error(`an event for ${notification.topic} was not published${more}`, error),
        )
      }
    }
  }

  #publishTo(
    { holds, parts, payload, topic }: ActiveNotification,
    { at, event }: QueuedEvent,
  ): void {
    const { key, type } = event
    const { identifier, namespace, tags, version } = key
    const subject = {
      event_type: type,
      cache_key: { namespace, identifier, version, tags },
      timestamp: float(at),
    }
    const metadata = {
      old_value: event.oldValue ?? null,
      new_value: event.newValue ?? null,
      cache_level: event.level ?? null,
      operation_metadata: event.details ?? {},
    }
    if (!holds({ ...subject, ...metadata })) return
    // Each message needs its own id, because nodes forward only one message per id.
    const id = this.#deps.env.random.ulid()
    const message = {
      topic,
      timestamp: at,
      messageId: `cache-event-${id}`,
      publisher: `cache-system-${this.#deps.clusterId}`,
    }
    const content = {
      ...subject,
      event_id: id,
      cluster_id: this.#deps.clusterId,
      ...payload,
      ...(parts.has('metadata') && withoutLongTexts(metadata)),
      ...(parts.has('performance') && { performance_metrics: { duration_ms: event.durationMs } }),
    }
    this.#deps.publish({
      ...message,
      text: encodeMessage({ ...message, payload: content, headers: { event_type: type } }),
    })
    this.#counts.published++
    if (this.#log.debugOn) this.#log.debug(`published ${type} of ${keyText(key)} on ${topic}`)
  }
}

/**
 * Validates a notification and compiles its condition.
 * @throws {CacheInputError} If an option is invalid.
 */
function activeOf(notification: CacheNotification): ActiveNotification {
  const problem = optionProblem('notify', notification, OPTIONS)
  if (problem !== undefined) throw new CacheInputError(problem)
  const {
    condition = {},
    includes = ['metadata'],
    on = CACHE_EVENT_TYPES,
    payload = {},
    topic,
  } = notification
  if (topic === undefined)
    throw new CacheInputError("notify needs a topic, as in { topic: 'users.changed' }")
  const wrong =
    topicProblem(topic) ??
    unknownAmong('on', on, CACHE_EVENT_TYPES) ??
    unknownAmong('includes', includes, PARTS)
  if (wrong !== undefined) throw new CacheInputError(wrong)
  const holds = compileCondition(condition, 'events of the cache', MEMBERS)
  return { topic, types: new Set(on), holds, payload: membersOf(payload), parts: new Set(includes) }
}

function unknownAmong(
  option: string,
  given: readonly string[],
  known: readonly string[],
): string | undefined {
  const unknown = given.find((word) => !known.includes(word))
  return unknown === undefined
    ? undefined
    : `option '${option}' of notify cannot have '${unknown}'; there are ${known.join(', ')}`
}

/**
 * Encodes the payload's fields now, so that later changes by the application do not affect the
 * events.
 */
function membersOf(payload: object): Readonly<Record<string, unknown>> {
  try {
    return Object.fromEntries(
      Object.entries(payload).map(([name, value]) => [name, new RawJson(encodeJson(value))]),
    )
  } catch (error) {
    throw new CacheInputError(`option 'payload' of notify must be JSON: ${errorLine(error)}`, {
      cause: error,
    })
  }
}

function charactersOf({ details = {}, newValue, oldValue }: CacheEvent): number {
  return [oldValue, newValue, ...Object.values(details)].reduce<number>(
    (sum, value) => sum + (value instanceof RawJson ? value.text.length : 0),
    0,
  )
}

interface Metadata {
  readonly operation_metadata: Readonly<Record<string, unknown>>
  readonly [name: string]: unknown
}

/** Replaces long values with null, and lists their names in `left_out`. */
function withoutLongTexts({ operation_metadata: details, ...values }: Metadata): Metadata {
  const isLong = (value: unknown): boolean =>
    value instanceof RawJson && value.text.length > TEXT_CHARACTERS_MAX
  const long = Object.entries({ ...values, ...details }).flatMap(([name, value]) =>
    isLong(value) ? [name] : [],
  )
  if (long.length === 0) return { ...values, operation_metadata: details }
  const short = (members: object) =>
    Object.fromEntries(
      Object.entries(members).map(([name, value]) => [name, isLong(value) ? null : value]),
    )
  return { ...short(values), operation_metadata: { ...short(details), left_out: long } }
}
