/**
 * The names of one server's routes, such as `GET /orders/:id`. Clients choose the paths, so a name
 * is either a pattern that the framework has reported, or one of a bounded set of paths that the
 * server has served.
 */
import { copiedText, foldIds } from '../../../base/index.ts'
import { NAME_CHARACTERS_MAX } from '../../../telemetry/index.ts'

/** The name of requests that count, but whose route is unknown or has found no room. */
export const OTHER_PATHS = '(other paths)'

const PATTERNS_MAX = 2_000
const PATHS_MAX = 300
const SEGMENTS_MAX = 10
/** More different words in one place of a path are taken for values, such as names of users. */
const WORDS_MAX = 16
const FIRST_WORDS_MAX = 48
const WORD = /^[\w.-]{1,32}$/
/** The keys of the branches that match any one segment, and all remaining segments. */
const ANY = ':id'
const REST = '*'

interface Branch {
  name?: string
  readonly next: Map<string, Branch>
}

export class RouteNames {
  /** The first level of each tree is the method. */
  readonly #patterns: Branch = { next: new Map() }
  readonly #paths: Branch = { next: new Map() }
  readonly #reported = new Map<string, string>()
  #pathCount = 0

  /** Whether a framework has reported a pattern. */
  get hasPatterns(): boolean {
    return this.#reported.size > 0
  }

  /** Returns the name of a framework's pattern, and remembers which paths it matches. */
  ofPattern(method: string, pattern: string): string {
    const key = `${method} ${pattern}`
    const known = this.#reported.get(key)
    if (known !== undefined) return known
    if (this.#reported.size >= PATTERNS_MAX) return OTHER_PATHS
    const name = copiedText(key, NAME_CHARACTERS_MAX)
    this.#reported.set(key, name)
    const keys = segmentsOf(pattern).map(keyOfPatternSegment)
    const rest = keys.indexOf(REST)
    // A pattern for all paths says nothing about a request that has not reached it.
    if (rest !== 0)
      grow(this.#patterns, [method, ...(rest < 0 ? keys : keys.slice(0, rest + 1))]).name ??= name
    return name
  }

  /** Returns the name that earlier requests suggest for a path. It creates none. */
  find(method: string, path: string): string | undefined {
    const segments = segmentsOf(path)
    return (
      match(this.#patterns.next.get(method), segments, 0) ??
      match(this.#paths.next.get(method), segments, 0)
    )
  }

  /** Returns the name of a path that the server is known to serve, and creates it if need be. */
  learn(method: string, path: string): string {
    const segments = segmentsOf(path)
    const ofPattern = match(this.#patterns.next.get(method), segments, 0)
    if (ofPattern !== undefined) return ofPattern
    const keys: string[] = []
    let branch = this.#paths.next.get(method)
    for (const segment of segments) {
      const hasRoom = (branch?.next.size ?? 0) < (keys.length === 0 ? FIRST_WORDS_MAX : WORDS_MAX)
      const key = branch?.next.has(segment) || (hasRoom && isWord(segment)) ? segment : ANY
      keys.push(key)
      branch = branch?.next.get(key)
    }
    if (branch?.name !== undefined) return branch.name
    if (this.#pathCount >= PATHS_MAX) return OTHER_PATHS
    this.#pathCount++
    const name = copiedText(`${method} /${keys.join('/')}`, NAME_CHARACTERS_MAX)
    grow(this.#paths, [method, ...keys]).name = name
    return name
  }
}

/** Returns the segments of a path or of a request's target, without its query and host. */
export function segmentsOf(target: string): string[] {
  const query = target.indexOf('?')
  const whole = query < 0 ? target : target.slice(0, query)
  const path = whole.startsWith('/') ? whole : whole.replace(/^\w+:\/\/[^/]*/, '')
  return path.split('/', SEGMENTS_MAX + 1).filter((segment) => segment !== '')
}

/** Returns a segment as it is if it is a word, and otherwise the placeholder of an id. */
export function withoutId(segment: string): string {
  return isWord(segment) ? segment : ANY
}

function isWord(segment: string): boolean {
  if (!WORD.test(segment)) return false
  // Random letters count as an id only after a separator.
  const separated = `-${segment}`
  return foldIds(separated) === separated
}

/** Reads the syntax of Express, Fastify, Hono and Next.js. */
function keyOfPatternSegment(segment: string): string {
  if (/^(?:\*|\{\*|\[+\.\.\.)/.test(segment)) return REST
  return /^[:[]/.test(segment) ? ANY : segment
}

function grow(root: Branch, keys: readonly string[]): Branch {
  let branch = root
  for (const key of keys) {
    const next = branch.next.get(key) ?? { next: new Map() }
    // A segment may be a view into a long request line.
    branch.next.set(copiedText(key, NAME_CHARACTERS_MAX), next)
    branch = next
  }
  return branch
}

/** Prefers a word to a parameter, and a parameter to a wildcard. */
function match(
  branch: Branch | undefined,
  segments: readonly string[],
  index: number,
): string | undefined {
  if (branch === undefined) return undefined
  const segment = segments[index]
  if (segment === undefined) return branch.name
  return (
    (segment === ANY ? undefined : match(branch.next.get(segment), segments, index + 1)) ??
    match(branch.next.get(ANY), segments, index + 1) ??
    branch.next.get(REST)?.name
  )
}
