/**
 * Summaries that nodes of this and other clusters have published, as far as they are still good.
 *
 * One for each namespace, service, source cluster and scope: several nodes of a cluster say the
 * same, and of what they say the latest counts. Messages are believed as they come; who may publish
 * on these topics is decided where they are published.
 *
 * Clocks of other clusters may be wrong, by hours: a lifetime is counted from when a message comes,
 * less how old it says the summary was when it was published. Among nodes that announce the same
 * service, the one whose clock is furthest ahead counts as long as it announces it.
 */
import type { Clock } from '../../../base/index.ts'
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
} from '../../../wire/index.ts'
import { SUMMARIES_MAX } from '../constants.ts'

export interface SummaryStoreOptions {
  /** Namespaces that are taken, with all below them; none: all. */
  readonly namespaces: readonly string[]
  /** Scopes of messages that are taken; none: all, and messages without one. */
  readonly scopes: readonly Scope[]
  readonly entriesMax?: number
  /** Called for a summary that found no room. */
  onFull(summary: ServiceSummary): void
}

type Statistics = NonNullable<SummaryCacheStatus['stats']>

/** What became of a message. */
export interface SummaryReception {
  readonly message: SummaryMessage
  /** Summaries of it that were news. */
  readonly applied: number
}

interface Kept {
  readonly summary: ServiceSummary
  /** Monotonic. */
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
   * Takes in a message of the summary topics; undefined when it can not be read or is not followed.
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
    // What a summary does not say of itself, the message says of all.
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

  /** Live summaries of a scope, and those that have none. */
  list(scope: Scope): ServiceSummary[] {
    return this.#live().filter((summary) => summary.scope === undefined || summary.scope === scope)
  }

  /** Drops what has expired. */
  prune(): void {
    const now = this.#clock.monotonic()
    this.#lastPruneAt = this.#clock.wall()
    for (const [key, { endsAtMs }] of this.#entries) {
      // Until now one that was taken back has kept older copies of itself out.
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

  /** Whether it can be dropped. One that was withdrawn still keeps older copies of itself out. */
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
