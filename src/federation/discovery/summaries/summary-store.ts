/**
 * Stores the unexpired summaries that nodes of this and other clusters have published.
 *
 * There is one entry per namespace, service, source cluster and scope. Several nodes of a cluster
 * publish the same summary, and the latest one wins. Messages are trusted as received, because
 * permission to publish on these topics is checked where they are published.
 *
 * The clocks of other clusters may be wrong by hours. A summary's TTL is therefore counted from the
 * arrival of its message, minus the summary's age at publication according to that message. If
 * several nodes announce the same service, the one whose clock is furthest ahead wins for as long
 * as it keeps announcing.
 */
import type { Clock } from '../../../core/base/index.ts'
import {
  FrameError,
  type Message,
  namespaceMatches,
  readPayload,
  type Scope,
  type ServiceSummary,
  type SummaryCacheStatus,
  type SummaryMessage,
  summaryMessage,
} from '../../../core/wire/index.ts'
import { SUMMARIES_MAX } from '../constants.ts'

export interface SummaryStoreOptions {
  /**
   * The namespaces to accept, including their descendants. An empty list accepts all namespaces.
   */
  readonly namespaces: readonly string[]
  /**
   * The message scopes to accept. An empty list accepts all messages, including those without a
   * scope.
   */
  readonly scopes: readonly Scope[]
  readonly entriesMax?: number
  /** Called for a summary that is dropped because the store is full. */
  onFull(summary: ServiceSummary): void
}

type Statistics = NonNullable<SummaryCacheStatus['stats']>

/** The result of processing a message. */
export interface SummaryReception {
  readonly message: SummaryMessage
  /** The number of its summaries that were new or newer than the stored ones. */
  readonly applied: number
}

interface Kept {
  readonly summary: ServiceSummary
  /** Expiry time on the monotonic clock. */
  readonly endsAtMs: number
}

export class SummaryStore {
  readonly #clock: Pick<Clock, 'wall' | 'monotonic'>
  readonly #options: SummaryStoreOptions
  readonly #entries = new Map<string, Kept>()
  readonly #counters = {
    messages_applied: 0,
    messages_skipped: 0,
    messages_invalid: 0,
    summaries_applied: 0,
    summaries_expired: 0,
  }
  #last: Pick<Statistics, 'last_message_at' | 'last_source_cluster' | 'last_source_node'> = {}
  #lastPruneAt: number | undefined

  constructor(clock: Pick<Clock, 'wall' | 'monotonic'>, options: SummaryStoreOptions) {
    this.#clock = clock
    this.#options = options
  }

  /**
   * Processes a message from the summary topics. Returns undefined if it is malformed, or if its
   * scope or namespaces are not followed.
   */
  receive(published: Message): SummaryReception | undefined {
    let message: SummaryMessage
    try {
      message = readPayload(summaryMessage, published, this.#clock.wall())
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.#counters.messages_invalid++
      return undefined
    }
    const { published_at, scope, source_cluster, source_node, summaries } = message
    const { scopes } = this.#options
    const isWanted = scopes.length === 0 || (scope !== undefined && scopes.includes(scope))
    if (!isWanted || !message.namespaces.some((namespace) => this.#isFollowed(namespace))) {
      this.#counters.messages_skipped++
      return undefined
    }
    const before = this.#counters.summaries_applied
    // A summary that has no source cluster or scope of its own inherits them from the message.
    const common = { source_cluster, ...(scope !== undefined && { scope }) }
    for (const summary of summaries) this.#apply({ ...common, ...summary }, published_at)
    this.#counters.messages_applied++
    this.#last = {
      last_message_at: this.#clock.wall(),
      ...(source_cluster !== '' && { last_source_cluster: source_cluster }),
      ...(source_node !== '' && { last_source_node: source_node }),
    }
    return { message, applied: this.#counters.summaries_applied - before }
  }

  /** Returns the unexpired summaries that have the given scope or no scope. */
  list(scope: Scope): ServiceSummary[] {
    return this.#live().filter((summary) => summary.scope === undefined || summary.scope === scope)
  }

  /** Removes expired summaries. */
  prune(): void {
    const now = this.#clock.monotonic()
    this.#lastPruneAt = this.#clock.wall()
    for (const [key, { endsAtMs }] of this.#entries) {
      // A withdrawn summary stays until it is pruned here, which blocks older copies of it from
      // being stored again.
      if (now <= endsAtMs) continue
      this.#entries.delete(key)
      this.#counters.summaries_expired++
    }
  }

  snapshot(): Pick<SummaryCacheStatus, 'entry_counts'> & { readonly stats: Statistics } {
    return {
      entry_counts: { summaries: this.#live().length },
      stats: {
        ...this.#counters,
        ...this.#last,
        ...(this.#lastPruneAt !== undefined && { last_prune_at: this.#lastPruneAt }),
      },
    }
  }

  #isFollowed(namespace: string): boolean {
    const { namespaces } = this.#options
    return (
      namespaces.length === 0 ||
      namespaces.some((followed) => namespaceMatches(followed, namespace))
    )
  }

  #apply(summary: ServiceSummary, publishedAt: number): void {
    const { generated_at, namespace, scope, service_id, source_cluster, ttl_seconds } = summary
    if (ttl_seconds <= 0 || !this.#isFollowed(namespace)) return
    const key = JSON.stringify([namespace, service_id, source_cluster, scope])
    const known = this.#entries.get(key)
    if (known !== undefined && known.summary.generated_at >= generated_at && !this.#isOver(known))
      return
    const { entriesMax = SUMMARIES_MAX, onFull } = this.#options
    if (known === undefined && this.#entries.size >= entriesMax) return onFull(summary)
    const ageSeconds = Math.max(0, publishedAt - generated_at)
    this.#entries.set(key, {
      summary,
      endsAtMs: this.#clock.monotonic() + (ttl_seconds - ageSeconds) * 1000,
    })
    this.#counters.summaries_applied++
  }

  /**
   * Whether an entry has expired and can be replaced by any summary. A withdrawn summary does not
   * count, because it still blocks older copies.
   */
  #isOver({ endsAtMs, summary }: Kept): boolean {
    return this.#clock.monotonic() > endsAtMs && summary.endpoint_count > 0
  }

  #live(): ServiceSummary[] {
    const now = this.#clock.monotonic()
    return [...this.#entries.values()].flatMap(({ endsAtMs, summary }) =>
      now <= endsAtMs ? summary : [],
    )
  }
}
