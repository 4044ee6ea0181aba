/**
 * Finds which of a very large number of wildcard patterns match a topic.
 *
 *     const trie = new TopicTrie<string>()
 *     trie.add('orders.*.created', 'a')
 *     trie.add('orders.#', 'b')
 *     trie.match('orders.eu.created')   // ['a', 'b'] in any order
 *
 * Topics and patterns consist of segments separated by `.`. The empty string has no segments, and
 * `a.` has two. In a pattern, the segment `*` matches exactly one segment, which may be empty, and
 * `#` matches zero or more segments in any position. A segment that merely contains these
 * characters is a literal, and in a topic they are always plain text. A match returns each value at
 * most once, even if several of its patterns match.
 *
 * The patterns form a trie, which matching runs as a nondeterministic automaton. For each segment
 * of the topic, the set of current nodes advances to their literal, `*` and `#` children. A `#`
 * node loops on itself, so once entered it stays active for the rest of the topic. Each match
 * records which `#` nodes it has entered, and every other node can be reached in only one way. No
 * node is therefore visited twice for one segment, however many `#` there are. A match takes at
 * most O(segments * nodes) time, and in practice visits only the few dozen nodes that really match.
 *
 * Nodes, edges and pattern lists are stored as integers in flat arrays, and values and segments are
 * interned. As a result, a subscription costs little more than its node (32 bytes), and a step of
 * the walk costs one or two reads of adjacent memory.
 */
import { EdgeTable } from './edge-table.ts'
import { hashStep, SegmentTable } from './segment-table.ts'

export interface TopicTrieOptions {
  /**
   * The maximum number of topics whose match results are cached. Any change to the patterns clears
   * the cache. The default is 0, which disables it.
   */
  readonly cachedTopicsMax?: number
}

/** Statistics of a trie. The fields are named as in the node statistics on the wire. */
export interface TopicTrieStats {
  readonly cache_hits: number
  readonly cache_misses: number
  /** The fraction of matches served from the cache. It is 0 until the cache is first used. */
  readonly cache_hit_ratio: number
  /** The number of topics whose result is currently cached. */
  readonly cached_patterns: number
  /** The number of nodes, including the root. */
  readonly total_nodes: number
  /** The number of distinct patterns that have at least one value. */
  readonly total_patterns: number
  /** The mean number of segments in those patterns. */
  readonly average_pattern_depth: number
  /**
   * The size of the arrays in use, plus estimates for maps and strings. It excludes the values,
   * which belong to the caller.
   */
  readonly memory_usage_estimate_bytes: number
}

const DOT = 46
const STAR = 42
const HASH = 35

// Each node occupies eight integers in one array, starting at index node * 8.
const NODE_SHIFT = 3
/**
 * The field that holds the `*` child, or 0 if there is none. Node 0 is the root, which is never a
 * child.
 */
const STAR_CHILD = 0
/** The field that holds the `#` child, or 0 if there is none. */
const HASH_CHILD = 1
/**
 * The field that holds the values of the pattern ending at this node. 0 means none, n > 0 is the id
 * of a single value, and n < 0 refers to the value list with index -n.
 */
const VALUES = 2
/**
 * The field that counts the node's literal children in the edge table. It excludes the one literal
 * child that is stored in the node itself.
 */
const EDGES = 3
/**
 * The field that holds the segment id of the literal child stored in the node, or 0 if there is
 * none. Even then, the node may have children in the edge table.
 */
const SEGMENT = 4
const LITERAL_CHILD = 5
/** The field in which a `#` node holds the number of the most recent match that entered it. */
const ENTERED = 6

const ROOT = 0
/** When the cache is full, this many of the oldest results are dropped at once. */
const CACHE_EVICTION = 1000
/** A list of values longer than this has an index of positions, so that its changes stay O(1). */
const INDEXED_LENGTH = 16

/** The values of a pattern that has more than one value. */
interface ValueList<V> {
  readonly ids: number[]
  /** The values in the same order as `ids`, so that a match can read them sequentially. */
  readonly values: V[]
  positions: Map<number, number> | undefined
}

export class TopicTrie<V> {
  #nodes = new Int32Array(16 << NODE_SHIFT)
  /** The number of nodes ever allocated, and a stack of freed nodes that can be reused. */
  #nodeEnd = 1
  readonly #freeNodes: number[] = []
  readonly #edges = new EdgeTable()
  readonly #segments = new SegmentTable()

  // Values have ids starting at 1. The trie counts the patterns of each value, because only a value
  // with several patterns can be found twice in one match.
  readonly #valueIds = new Map<V, number>()
  readonly #values: (V | undefined)[] = [undefined]
  readonly #patternsOfValue: number[] = [0]
  /** How many values are in several patterns. */
  #sharedValues = 0
  readonly #seenValue: number[] = [0]
  readonly #freeValues: number[] = []
  readonly #lists: (ValueList<V> | undefined)[] = [undefined]
  readonly #freeLists: number[] = []

  #patterns = 0
  #patternSegments = 0

  /**
   * The number of the most recent match. The marks in ENTERED and #seenValue are compared with it.
   */
  #matchNumber = 0
  #current: number[] = []
  #following: number[] = []
  /** The `#` nodes entered in this match that have children. */
  #sticky: number[] = []
  #stickyCount = 0
  /** The values of the matching patterns, encoded as in the VALUES field. */
  #hits: number[] = []
  #hitCount = 0
  #found: V[] = []
  #foundCount = 0

  readonly #cachedTopicsMax: number
  readonly #cache = new Map<string, readonly V[]>()
  #cacheHits = 0
  #cacheMisses = 0

  constructor(options: TopicTrieOptions = {}) {
    this.#cachedTopicsMax = options.cachedTopicsMax ?? 0
  }

  /**
   * Returns all values that have a pattern matching `topic`, without duplicates and in no
   * particular order. The caller may keep and modify the array.
   */
  match(topic: string): V[] {
    if (this.#cachedTopicsMax > 0) return this.#matchCached(topic)
    this.#walk(topic)
    return this.#found.slice(0, this.#foundCount)
  }

  /**
   * Calls `visit` with each value that `match` would return, without building an array. `visit` may
   * run other matches and modify the trie. Its modifications do not affect the remaining calls.
   */
  matchInto(topic: string, visit: (value: V) => void): void {
    this.#walk(topic)
    const found = this.#found
    const count = this.#foundCount
    // A match within `visit` needs a buffer of its own.
    const spare: V[] = []
    this.#found = spare
    for (let i = 0; i < count; i++) visit(found[i] as V)
    // Restore the old buffer, unless a value was removed in the meantime. The old buffer would keep
    // that value alive.
    if (this.#found === spare) this.#found = found
  }

  /** Adds `value` under `pattern`. Returns false if it is already there. */
  add(pattern: string, value: V): boolean {
    let node = ROOT
    let depth = 0
    for (let start = 0; start <= pattern.length && pattern !== ''; depth++) {
      const end = segmentEnd(pattern, start)
      node = this.#childFor(node, pattern, start, end)
      start = end + 1
    }
    const id = this.#valueIds.get(value) ?? this.#newValue(value)
    const at = (node << NODE_SHIFT) + VALUES
    const held = this.#nodes[at] as number
    if (held === 0) {
      this.#nodes[at] = id
      this.#patterns++
      this.#patternSegments += depth
    } else if (held > 0) {
      if (held === id) return false
      this.#nodes[at] = -this.#newList(held, id)
    } else if (!insertValue(this.#lists[-held] as ValueList<V>, id, value)) {
      return false
    }
    const patterns = (this.#patternsOfValue[id] as number) + 1
    this.#patternsOfValue[id] = patterns
    if (patterns === 2) this.#sharedValues++
    this.#forgetResults()
    return true
  }

  /**
   * Removes `value` from `pattern` and frees the nodes and segments that are no longer used.
   * Returns false if the value was not there.
   */
  remove(pattern: string, value: V): boolean {
    const id = this.#valueIds.get(value)
    if (id === undefined) return false
    const path: number[] = [ROOT]
    const steps: number[] = []
    let node = ROOT
    for (let start = 0; start <= pattern.length && pattern !== '';) {
      const end = segmentEnd(pattern, start)
      const wildcard = wildcardAt(pattern, start, end)
      const step = wildcard === 0 ? this.#segments.find(pattern, start, end) : -wildcard
      node = step === 0 ? 0 : this.#child(node, step)
      if (node === 0) return false
      path.push(node)
      steps.push(step)
      start = end + 1
    }
    if (!this.#removeId(node, id)) return false
    const patterns = (this.#patternsOfValue[id] as number) - 1
    this.#patternsOfValue[id] = patterns
    if (patterns === 1) this.#sharedValues--
    else if (patterns === 0) this.#freeValue(value, id)
    if (this.#nodes[(node << NODE_SHIFT) + VALUES] === 0) {
      this.#patterns--
      this.#patternSegments -= steps.length
      this.#prune(path, steps)
    }
    this.#forgetResults()
    return true
  }

  stats(): TopicTrieStats {
    const lookups = this.#cacheHits + this.#cacheMisses
    return {
      cache_hits: this.#cacheHits,
      cache_misses: this.#cacheMisses,
      cache_hit_ratio: lookups === 0 ? 0 : this.#cacheHits / lookups,
      cached_patterns: this.#cache.size,
      total_nodes: this.#nodeEnd - this.#freeNodes.length,
      total_patterns: this.#patterns,
      average_pattern_depth: this.#patterns === 0 ? 0 : this.#patternSegments / this.#patterns,
      memory_usage_estimate_bytes: this.#bytesEstimate(),
    }
  }

  #forgetResults(): void {
    // Check the size first, because clearing a Map allocates a new table even if it is empty.
    if (this.#cache.size > 0) this.#cache.clear()
  }

  #matchCached(topic: string): V[] {
    const known = this.#cache.get(topic)
    if (known !== undefined) {
      this.#cacheHits++
      return known.slice()
    }
    this.#cacheMisses++
    this.#walk(topic)
    const values = this.#found.slice(0, this.#foundCount)
    if (this.#cache.size >= this.#cachedTopicsMax) {
      let excess = CACHE_EVICTION
      for (const oldest of this.#cache.keys()) {
        if (excess-- === 0) break
        this.#cache.delete(oldest)
      }
    }
    this.#cache.set(topic, values)
    return values.slice()
  }

  /** Leaves the matching values in #found[0 .. #foundCount). */
  #walk(topic: string): void {
    if (this.#matchNumber === 0x3fffffff) this.#restartMatchNumbers()
    this.#matchNumber++
    this.#stickyCount = 0
    this.#hitCount = 0
    const segments = this.#segments
    const { hashStart } = segments
    let count = 1
    this.#current[0] = ROOT

    const length = topic.length
    for (let start = 0; start <= length && length > 0 && count + this.#stickyCount > 0;) {
      let hashed = hashStart
      let end = start
      for (; end < length; end++) {
        const code = topic.charCodeAt(end)
        if (code === DOT) break
        hashed = hashStep(hashed, code)
      }
      count = this.#advance(segments.findHashed(hashed, topic, start, end), count)
      start = end + 1
    }
    const nodes = this.#nodes
    for (let i = 0; i < count; i++) {
      const at = (this.#current[i] as number) << NODE_SHIFT
      const held = nodes[at + VALUES] as number
      if (held !== 0) this.#hits[this.#hitCount++] = held
      const hash = nodes[at + HASH_CHILD] as number
      if (hash !== 0) this.#enterHash(hash)
    }
    this.#resolve()
  }

  /**
   * Advances the first `count` nodes of #current, and all `#` nodes entered so far, by one segment.
   * Returns the new number of nodes in #current.
   */
  #advance(segment: number, count: number): number {
    const nodes = this.#nodes
    const current = this.#current
    const following = this.#following
    const sticky = this.#sticky
    let reached = 0
    // The nodes reached by the previous segment come first: they may enter further `#` nodes.
    for (let i = 0; i < count + this.#stickyCount; i++) {
      const node = (i < count ? current[i] : sticky[i - count]) as number
      const at = node << NODE_SHIFT
      const hash = nodes[at + HASH_CHILD] as number
      if (hash !== 0) this.#enterHash(hash)
      const star = nodes[at + STAR_CHILD] as number
      if (star !== 0) following[reached++] = star
      if (segment === 0) continue
      if (nodes[at + SEGMENT] === segment) {
        following[reached++] = nodes[at + LITERAL_CHILD] as number
      } else if (nodes[at + EDGES] !== 0) {
        const child = this.#edges.find(node, segment)
        if (child !== 0) following[reached++] = child
      }
    }
    this.#current = following
    this.#following = current
    return reached
  }

  /**
   * Enters the `#` node `node`, unless this match has already entered it. Such a node stays active
   * for the rest of the match.
   */
  #enterHash(node: number): void {
    const nodes = this.#nodes
    for (let hash = node; hash !== 0;) {
      const at = hash << NODE_SHIFT
      if (nodes[at + ENTERED] === this.#matchNumber) return
      nodes[at + ENTERED] = this.#matchNumber
      const held = nodes[at + VALUES] as number
      if (held !== 0) this.#hits[this.#hitCount++] = held
      if (nodes[at + STAR_CHILD] !== 0 || hasLiteral(nodes, at))
        this.#sticky[this.#stickyCount++] = hash
      hash = nodes[at + HASH_CHILD] as number
    }
  }

  /** Converts the hits into a list of values without duplicates. */
  #resolve(): void {
    const hits = this.#hits
    const hitCount = this.#hitCount
    const values = this.#values
    const found = this.#found
    const unique = this.#sharedValues === 0
    let n = 0
    for (let i = 0; i < hitCount; i++) {
      const held = hits[i] as number
      if (held > 0) {
        if (unique || this.#isNew(held)) found[n++] = values[held] as V
        continue
      }
      const list = this.#lists[-held] as ValueList<V>
      const length = list.ids.length
      for (let k = 0; k < length; k++) {
        if (unique || this.#isNew(list.ids[k] as number)) found[n++] = list.values[k] as V
      }
    }
    this.#foundCount = n
  }

  #isNew(id: number): boolean {
    if ((this.#patternsOfValue[id] as number) === 1) return true
    if (this.#seenValue[id] === this.#matchNumber) return false
    this.#seenValue[id] = this.#matchNumber
    return true
  }

  /**
   * Clears all marks when the match number wraps around, so that marks from a billion matches ago
   * are not taken for current ones.
   */
  #restartMatchNumbers(): void {
    this.#matchNumber = 0
    this.#seenValue.fill(0)
    for (let at = ENTERED; at < this.#nodes.length; at += 1 << NODE_SHIFT) this.#nodes[at] = 0
  }

  /**
   * Returns the child of `node` for a literal segment (`step` > 0), for `*` (-STAR) or for `#`
   * (-HASH). Returns 0 if there is none.
   */
  #child(node: number, step: number): number {
    const at = node << NODE_SHIFT
    if (step === -STAR) return this.#nodes[at + STAR_CHILD] as number
    if (step === -HASH) return this.#nodes[at + HASH_CHILD] as number
    if (this.#nodes[at + SEGMENT] === step) return this.#nodes[at + LITERAL_CHILD] as number
    return this.#edges.find(node, step)
  }

  #childFor(node: number, pattern: string, start: number, end: number): number {
    const wildcard = wildcardAt(pattern, start, end)
    const step = wildcard === 0 ? this.#segments.find(pattern, start, end) : -wildcard
    const known = step === 0 ? 0 : this.#child(node, step)
    if (known !== 0) return known

    const child = this.#newNode()
    const at = node << NODE_SHIFT
    if (wildcard === STAR) {
      this.#nodes[at + STAR_CHILD] = child
    } else if (wildcard === HASH) {
      this.#nodes[at + HASH_CHILD] = child
    } else {
      const segment = this.#segments.acquire(pattern, start, end)
      if (this.#nodes[at + SEGMENT] === 0) {
        this.#nodes[at + SEGMENT] = segment
        this.#nodes[at + LITERAL_CHILD] = child
      } else {
        this.#edges.set(node, segment, child)
        this.#nodes[at + EDGES] = (this.#nodes[at + EDGES] as number) + 1
      }
    }
    return child
  }

  #newNode(): number {
    const free = this.#freeNodes.pop()
    if (free !== undefined) return free
    if (this.#nodeEnd << NODE_SHIFT === this.#nodes.length) {
      // The array grows by half instead of doubling, so that on average a quarter of it is unused
      // instead of a third.
      const wider = new Int32Array((this.#nodeEnd + (this.#nodeEnd >> 1)) << NODE_SHIFT)
      wider.set(this.#nodes)
      this.#nodes = wider
    }
    return this.#nodeEnd++
  }

  /**
   * Frees the nodes at the end of `path` that have neither values nor children. `steps[i]` leads
   * from `path[i]` to `path[i + 1]`.
   */
  #prune(path: readonly number[], steps: readonly number[]): void {
    const nodes = this.#nodes
    for (let i = steps.length - 1; i >= 0; i--) {
      const at = (path[i + 1] as number) << NODE_SHIFT
      if (
        nodes[at + VALUES] !== 0 ||
        nodes[at + STAR_CHILD] !== 0 ||
        nodes[at + HASH_CHILD] !== 0 ||
        hasLiteral(nodes, at)
      )
        return
      nodes.fill(0, at, at + (1 << NODE_SHIFT))
      this.#freeNodes.push(path[i + 1] as number)
      const parent = path[i] as number
      const parentAt = parent << NODE_SHIFT
      const step = steps[i] as number
      if (step === -STAR) {
        nodes[parentAt + STAR_CHILD] = 0
      } else if (step === -HASH) {
        nodes[parentAt + HASH_CHILD] = 0
      } else {
        if (nodes[parentAt + SEGMENT] === step) {
          nodes[parentAt + SEGMENT] = 0
        } else {
          this.#edges.delete(parent, step)
          nodes[parentAt + EDGES] = (nodes[parentAt + EDGES] as number) - 1
        }
        this.#segments.release(step)
      }
    }
  }

  #newValue(value: V): number {
    const id = this.#freeValues.pop() ?? this.#values.length
    this.#values[id] = value
    this.#patternsOfValue[id] = 0
    this.#seenValue[id] = 0
    this.#valueIds.set(value, id)
    return id
  }

  #freeValue(value: V, id: number): void {
    this.#valueIds.delete(value)
    this.#values[id] = undefined
    this.#freeValues.push(id)
    // The buffer of the latest match must not keep the value alive.
    this.#found = []
  }

  #newList(first: number, second: number): number {
    const number = this.#freeLists.pop() ?? this.#lists.length
    this.#lists[number] = {
      ids: [first, second],
      values: [this.#values[first] as V, this.#values[second] as V],
      positions: undefined,
    }
    return number
  }

  #removeId(node: number, id: number): boolean {
    const at = (node << NODE_SHIFT) + VALUES
    const held = this.#nodes[at] as number
    if (held >= 0) {
      if (held !== id) return false
      this.#nodes[at] = 0
      return true
    }
    const list = this.#lists[-held] as ValueList<V>
    if (!deleteValue(list, id)) return false
    if (list.ids.length === 1) {
      this.#nodes[at] = list.ids[0] as number
      this.#lists[-held] = undefined
      this.#freeLists.push(-held)
    }
    return true
  }

  #bytesEstimate(): number {
    const mapEntry = 40
    const perValue = mapEntry + 3 * 8
    let lists = 0
    for (const list of this.#lists)
      if (list !== undefined)
        lists += 64 + list.ids.length * 16 + (list.positions?.size ?? 0) * mapEntry
    let cached = 0
    for (const [topic, values] of this.#cache)
      cached += mapEntry + 16 + topic.length + 16 + values.length * 8
    const nodes = (this.#nodeEnd << NODE_SHIFT) * 4
    return (
      nodes +
      this.#edges.bytes +
      this.#segments.bytes +
      this.#valueIds.size * perValue +
      lists +
      cached
    )
  }
}

function hasLiteral(nodes: Int32Array, at: number): boolean {
  return nodes[at + SEGMENT] !== 0 || nodes[at + EDGES] !== 0
}

function segmentEnd(text: string, start: number): number {
  const end = text.indexOf('.', start)
  return end < 0 ? text.length : end
}

/** Returns STAR or HASH if the segment consists of only that character, and 0 otherwise. */
function wildcardAt(pattern: string, start: number, end: number): number {
  if (end - start !== 1) return 0
  const code = pattern.charCodeAt(start)
  return code === STAR || code === HASH ? code : 0
}

function insertValue<V>(list: ValueList<V>, id: number, value: V): boolean {
  const { ids } = list
  if (list.positions === undefined && ids.length > INDEXED_LENGTH)
    list.positions = new Map(ids.map((known, i) => [known, i]))
  if (list.positions === undefined ? ids.includes(id) : list.positions.has(id)) return false
  list.positions?.set(id, ids.length)
  ids.push(id)
  list.values.push(value)
  return true
}

/**
 * Removes a value from a list. The order does not matter, so the last value is moved into the gap.
 */
function deleteValue<V>(list: ValueList<V>, id: number): boolean {
  const { ids, values, positions } = list
  const at = positions === undefined ? ids.indexOf(id) : (positions.get(id) ?? -1)
  if (at < 0) return false
  const last = ids.pop() as number
  const lastValue = values.pop() as V
  positions?.delete(id)
  if (last !== id) {
    ids[at] = last
    values[at] = lastValue
    positions?.set(last, at)
  }
  return true
}
