/**
 * Indexes entries by the values that callers search for: functions by name and id, subscriptions by
 * topic, and queues and services by name.
 *
 * The index contains only visible entries, each of them once. A name maps to a single entry or to
 * an array rather than a set. Every node of a fabric offers the same two dozen functions, and sets
 * would take three times as much memory.
 */
import { TopicTrie } from '../../../core/base/index.ts'
import type {
  CacheProfileEntry,
  CacheRoleEntry,
  FunctionEntry,
  QueueEntry,
  ServiceEntry,
  TopicEntry,
} from '../../../core/wire/index.ts'
import type { FunctionConflict } from './function-conflict.ts'
import { type CatalogEntry, type CatalogKind, sameTexts } from './kinds.ts'

/** Maps each name to one or more entries. */
class NameIndex<E extends object> {
  readonly #entries = new Map<string, E | E[]>()

  get names(): Iterable<string> {
    return this.#entries.keys()
  }

  get size(): number {
    return this.#entries.size
  }

  /** Returns any one of the entries with this name. */
  any(name: string): E | undefined {
    const held = this.#entries.get(name)
    return Array.isArray(held) ? held[0] : held
  }

  all(name: string): Iterable<E> {
    const held = this.#entries.get(name)
    if (held === undefined) return []
    return Array.isArray(held) ? held : [held]
  }

  add(name: string, entry: E): void {
    const held = this.#entries.get(name)
    if (held === undefined) this.#entries.set(name, entry)
    else if (Array.isArray(held)) held.push(entry)
    else if (held !== entry) this.#entries.set(name, [held, entry])
  }

  /** Removes an entry. Returns true if it was the last entry with this name. */
  remove(name: string, entry: E): boolean {
    const held = this.#entries.get(name)
    if (held === entry) return this.#entries.delete(name)
    const at = Array.isArray(held) ? held.indexOf(entry) : -1
    if (!Array.isArray(held) || at === -1) return false
    held.splice(at, 1)
    if (held.length === 1) this.#entries.set(name, held[0] as E)
    return false
  }
}

/** For each kind, the field by which its entries are indexed. */
const NAMED_BY = {
  queues: 'queue_name',
  services: 'name',
  caches: 'role',
  cache_profiles: 'cluster_id',
} as const

function nameIn(kind: keyof typeof NAMED_BY, entry: CatalogEntry): string {
  return (entry as unknown as Readonly<Record<string, string>>)[NAMED_BY[kind]] as string
}

export class EntryIndex {
  readonly functions = new NameIndex<FunctionEntry>()
  readonly queues = new NameIndex<QueueEntry>()
  readonly services = new NameIndex<ServiceEntry>()
  readonly caches = new NameIndex<CacheRoleEntry>()
  readonly cache_profiles = new NameIndex<CacheProfileEntry>()
  readonly #topics = new Map<string, TopicEntry>()
  /** Maps function ids to names, only for functions whose id differs from their name. */
  readonly #nameOfId = new Map<string, string>()
  /**
   * Subscription ids by pattern. The trie is built on first use, because a node without publishers
   * never matches a topic.
   */
  #trie: TopicTrie<string> | undefined

  /** The subscription that has this id. */
  topic(subscriptionId: string): TopicEntry | undefined {
    return this.#topics.get(subscriptionId)
  }

  functionIdOf(name: string): string | undefined {
    return this.functions.any(name)?.identity.function_id
  }

  nameOf(functionId: string): string | undefined {
    return (
      this.#nameOfId.get(functionId) ??
      (this.functionIdOf(functionId) === functionId ? functionId : undefined)
    )
  }

  /** The conflict that prevents mapping this name to this id, if any. */
  conflict(name: string, functionId: string): FunctionConflict | undefined {
    const id = this.functionIdOf(name)
    if (id !== undefined && id !== functionId) return { kind: 'name', taken: name, mappedTo: id }
    const owner = this.nameOf(functionId)
    if (owner !== undefined && owner !== name)
      return { kind: 'id', taken: functionId, mappedTo: owner }
    return undefined
  }

  matchTopics(topic: string): TopicEntry[] {
    if (this.#trie === undefined) {
      this.#trie = new TopicTrie()
      for (const entry of this.#topics.values()) addPatterns(this.#trie, entry)
    }
    const found: TopicEntry[] = []
    this.#trie.matchInto(topic, (id) => found.push(this.#topics.get(id) as TopicEntry))
    return found
  }

  add(kind: CatalogKind, entry: CatalogEntry): void {
    if (kind === 'functions') {
      const { identity } = entry as FunctionEntry
      this.functions.add(identity.name, entry as FunctionEntry)
      if (identity.function_id !== identity.name)
        this.#nameOfId.set(identity.function_id, identity.name)
    } else if (kind === 'topics') {
      const topic = entry as TopicEntry
      this.#topics.set(topic.subscription_id, topic)
      if (this.#trie !== undefined) addPatterns(this.#trie, topic)
    } else if (kind !== 'nodes') this.#named(kind).add(nameIn(kind, entry), entry)
  }

  remove(kind: CatalogKind, entry: CatalogEntry): void {
    if (kind === 'functions') {
      const { identity } = entry as FunctionEntry
      if (this.functions.remove(identity.name, entry as FunctionEntry))
        this.#nameOfId.delete(identity.function_id)
    } else if (kind === 'topics') {
      const topic = entry as TopicEntry
      this.#topics.delete(topic.subscription_id)
      for (const pattern of topic.patterns) this.#trie?.remove(pattern, topic.subscription_id)
    } else if (kind !== 'nodes') this.#named(kind).remove(nameIn(kind, entry), entry)
  }

  #named(kind: keyof typeof NAMED_BY): NameIndex<CatalogEntry> {
    return this[kind] as NameIndex<CatalogEntry>
  }

  /** Replaces an entry with another one that has the same key. */
  replace(kind: CatalogKind, known: CatalogEntry, entry: CatalogEntry): void {
    if (
      kind === 'topics' &&
      sameTexts((known as TopicEntry).patterns, (entry as TopicEntry).patterns)
    ) {
      this.#topics.set((entry as TopicEntry).subscription_id, entry as TopicEntry)
      return
    }
    if (known === entry) return
    // Except for subscriptions, add before removing. Otherwise a function's name would be free for
    // a moment, and its id would be released too.
    if (kind === 'topics') this.remove(kind, known)
    this.add(kind, entry)
    if (kind !== 'topics') this.remove(kind, known)
  }
}

function addPatterns(trie: TopicTrie<string>, { patterns, subscription_id }: TopicEntry): void {
  for (const pattern of patterns) trie.add(pattern, subscription_id)
}
