/** Remembers the subscriptions that have left the catalog together with their node. */
import type { CatalogChange } from '../../../cluster/fabric/index.ts'
import { type Clock, isUserTopic, TopicTrie } from '../../../core/base/index.ts'
import { SETTLING_SECONDS } from '../../../core/telemetry/index.ts'

export interface DepartedSubscription {
  readonly pattern: string
  readonly node: string
  readonly cluster: string
  /** When it left the catalog. */
  readonly atMs: number
}

const PATTERNS_MAX = 1_000
const KEPT_MS = 3_600_000
/** A node that stops ends its subscriptions first. An earlier end is an ordinary one. */
const STOPPING_MS = SETTLING_SECONDS * 1000

export class DepartedSubscriptions {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #onForgotten: (pattern: string) => void
  /** The subscriptions that have just ended, by pattern, the oldest first. */
  readonly #ended = new Map<string, DepartedSubscription>()
  readonly #departed = new Map<string, DepartedSubscription>()
  readonly #trie = new TopicTrie<DepartedSubscription>()

  constructor(clock: Pick<Clock, 'monotonic'>, onForgotten: (pattern: string) => void) {
    this.#clock = clock
    this.#onForgotten = onForgotten
  }

  get size(): number {
    return this.#departed.size
  }

  matching(topic: string): readonly DepartedSubscription[] {
    return this.#trie.match(topic)
  }

  forget(pattern: string): void {
    const known = this.#departed.get(pattern)
    if (known === undefined) return
    this.#departed.delete(pattern)
    this.#trie.remove(pattern, known)
    this.#onForgotten(pattern)
  }

  note({ delta, released = [] }: CatalogChange): void {
    const atMs = this.#clock.monotonic()
    for (const { entry, kind } of released)
      if (kind === 'topics')
        for (const pattern of entry.patterns)
          this.#end({ pattern, node: entry.node_id, cluster: entry.cluster_id, atMs })
    for (const { node_id } of delta.node_removals) this.#depart(node_id, atMs)
    if (this.#departed.size === 0) return
    for (const { patterns } of delta.topics) for (const pattern of patterns) this.forget(pattern)
    for (const { atMs: sinceMs, pattern } of this.#departed.values()) {
      if (this.#departed.size <= PATTERNS_MAX && atMs - sinceMs < KEPT_MS) break
      this.forget(pattern)
    }
  }

  #end(subscription: DepartedSubscription): void {
    const { pattern } = subscription
    // A user's own topics come and go with that user, and so do those of the nodes themselves.
    if (isUserTopic(pattern) || pattern.startsWith('mpreg.')) return
    this.#ended.delete(pattern)
    this.#ended.set(pattern, subscription)
    if (this.#ended.size > PATTERNS_MAX)
      this.#ended.delete(this.#ended.keys().next().value as string)
  }

  #depart(node: string, nowMs: number): void {
    for (const [pattern, ended] of this.#ended) {
      const isOld = nowMs - ended.atMs > STOPPING_MS
      if (isOld || ended.node === node) this.#ended.delete(pattern)
      if (isOld || ended.node !== node) continue
      this.forget(pattern)
      this.#departed.set(pattern, ended)
      this.#trie.add(pattern, ended)
    }
  }
}
