/**
 * Enforces the namespace policy on discovery's own topics. Each subscriber receives only the parts
 * of a message that it may see, regardless of the publisher. Without this, a subscription to
 * `mpreg.discovery.#` would reveal every namespace that queries hide.
 */

import type { NamespacePolicy, Viewer } from '../../../cluster/authorization/index.ts'
import { governedNames } from '../../../cluster/authorization/index.ts'
import type { CatalogEntry, CatalogKind } from '../../../cluster/fabric/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import {
  type CatalogDelta,
  type CatalogDeltaMessage,
  catalogDeltaMessage,
  DELTA_TOPIC,
  encodeMessage,
  FrameError,
  type Message,
  RawJson,
  readPayload,
  SUMMARY_TOPIC,
  type SummaryMessage,
  summaryMessage,
} from '../../../core/wire/index.ts'

type Sees = (namespace: string) => boolean

/** The filtering state for one message, shared by all its subscribers. */
interface FilterState {
  readonly message: Message
  readonly rules: NamespacePolicy['rules']
  readonly defaultAllow: boolean
  /** The filtered message for each viewer. */
  readonly shown: Map<string, Message | undefined>
  /**
   * Parses the payload on first use. This function and `summaries` throw FrameError if the payload
   * is malformed.
   */
  readonly delta: () => CatalogDeltaMessage
  readonly summaries: () => SummaryMessage
}

export class StreamGuard {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #policy: NamespacePolicy
  /**
   * The most recent message. A message goes to many subscribers, most of whom see the same parts of
   * it, so it is cached and parsed only once.
   */
  #last: FilterState | undefined

  constructor(clock: Pick<Clock, 'wall'>, policy: NamespacePolicy) {
    this.#clock = clock
    this.#policy = policy
  }

  /**
   * Filters a message on a discovery topic for a viewer. Returns undefined if the viewer may see
   * none of it.
   */
  shownTo(message: Message, viewer: Viewer): Message | undefined {
    if (!this.#policy.enabled) return message
    const known = this.#filterStateOf(message)
    const who = JSON.stringify([viewer.clusterId, viewer.tenantId])
    if (known.shown.has(who)) return known.shown.get(who)
    const sees = (namespace: string): boolean =>
      namespace === '' || this.#policy.viewer(namespace, viewer).allowed
    const seen = shown(known, sees)
    known.shown.set(who, seen)
    return seen
  }

  #filterStateOf(message: Message): FilterState {
    const { defaultAllow, rules } = this.#policy
    const last = this.#last
    if (last?.message === message && last.rules === rules && last.defaultAllow === defaultAllow)
      return last
    const now = this.#clock.wall()
    this.#last = {
      message,
      rules,
      defaultAllow,
      shown: new Map(),
      delta: once(() => readPayload(catalogDeltaMessage, message, now)),
      summaries: once(() => readPayload(summaryMessage, message, now)),
    }
    return this.#last
  }
}

function shown({ delta, message, summaries }: FilterState, sees: Sees): Message | undefined {
  const { topic } = message
  try {
    if (isUnder(SUMMARY_TOPIC, topic)) return summariesShown(message, summaries(), sees)
    if (!isUnder(DELTA_TOPIC, topic)) return message
    return sees(topic.slice(DELTA_TOPIC.length + 1))
      ? deltaShown(message, delta(), sees)
      : undefined
  } catch (error) {
    if (!(error instanceof FrameError)) throw error
    // A message that cannot be parsed cannot be checked against the policy, so it is withheld.
    return undefined
  }
}

function deltaShown(
  message: Message,
  payload: CatalogDeltaMessage,
  sees: Sees,
): Message | undefined {
  const delta = visible(payload.delta, sees)
  const namespaces = payload.namespaces.filter(sees)
  const isWhole = Object.values(FILTERED).every(
    (list) => delta[list].length === payload.delta[list].length,
  )
  if (isWhole && namespaces.length === payload.namespaces.length) return message
  const counts = countsOf(payload, delta)
  if (Object.values(counts).every((count) => count === 0)) return undefined
  return withPayload(message, catalogDeltaMessage.write({ ...payload, delta, namespaces, counts }))
}

function summariesShown(
  message: Message,
  payload: SummaryMessage,
  sees: Sees,
): Message | undefined {
  const summaries = payload.summaries.filter(
    ({ namespace, service_id }) => sees(namespace) && sees(service_id),
  )
  const namespaces = payload.namespaces.filter(sees)
  const isWhole =
    summaries.length === payload.summaries.length && namespaces.length === payload.namespaces.length
  if (isWhole) return message
  if (summaries.length === 0) return undefined
  return withPayload(message, summaryMessage.write({ ...payload, summaries, namespaces }))
}

function once<T extends object>(read: () => T): () => T {
  let value: T | undefined
  return () => {
    value ??= read()
    return value
  }
}

function isUnder(base: string, topic: string): boolean {
  return topic === base || topic.startsWith(`${base}.`)
}

/**
 * Removes the entries that a viewer may not see. Removals are filtered by name, which is all that
 * they carry. A removed subscription has only an id, which reveals nothing.
 */
function visible(delta: CatalogDelta, sees: Sees): CatalogDelta {
  const isSeen = (kind: CatalogKind) => (entry: CatalogEntry) =>
    governedNames(kind, entry).every(sees)
  return {
    ...delta,
    functions: delta.functions.filter(isSeen('functions')),
    function_removals: delta.function_removals.filter(({ identity }) => sees(identity.name)),
    queues: delta.queues.filter(isSeen('queues')),
    queue_removals: delta.queue_removals.filter(({ queue_name }) => sees(queue_name)),
    services: delta.services.filter(isSeen('services')),
    service_removals: delta.service_removals.filter(({ namespace }) => sees(namespace)),
    topics: delta.topics.filter(isSeen('topics')),
  }
}

const FILTERED = {
  functions_added: 'functions',
  functions_removed: 'function_removals',
  queues_added: 'queues',
  queues_removed: 'queue_removals',
  services_added: 'services',
  services_removed: 'service_removals',
  topics_added: 'topics',
} as const satisfies Readonly<Record<string, keyof CatalogDelta>>

/** Caps each count at the number of entries that remain after filtering. */
function countsOf(
  { counts }: CatalogDeltaMessage,
  delta: CatalogDelta,
): Readonly<Record<string, number>> {
  const left = Object.entries(FILTERED).map(([name, list]) => [name, delta[list].length] as const)
  const most = new Map<string, number>(left)
  return Object.fromEntries(
    Object.entries(counts).map(([name, count]) => [name, Math.min(count, most.get(name) ?? count)]),
  )
}

function withPayload(message: Message, payloadText: string): Message {
  const { headers } = JSON.parse(message.text) as {
    readonly headers: Readonly<Record<string, unknown>>
  }
  const payload = new RawJson(payloadText)
  return { ...message, text: encodeMessage({ ...message, payload, headers }) }
}
