/**
 * The names of one server's routes, such as `GET /orders/:id`. Clients choose the paths, so a name
 * is either a pattern that the framework has reported, or one of a bounded set of paths that the
 * server has served.
 */
import { copiedText, withoutRandomTokens } from '../../../core/base/index.ts'
import { NAME_CHARACTERS_MAX } from '../../../core/telemetry/index.ts'
import { OperationNames } from './operation-names.ts'
import { ANY, WordTree } from './word-tree.ts'

/** The name of requests that count, but whose route is unknown or has found no room. */
export const OTHER_PATHS = '(other paths)'

const PATTERNS_MAX = 2_000
const PATHS_MAX = 300
const SEGMENTS_MAX = 10
const PATH_WORDS = { wordsMax: 16, firstWordsMax: 48, foldsAll: false }
/** One route is mounted in only a few places, such as `/v1` and `/v2`. */
const MOUNT_WORDS = { wordsMax: 4, firstWordsMax: 4, foldsAll: true }
/** The key of the branch that matches all remaining segments. */
const REST = '*'
const SECRET = ':secret'
const SECRET_VARIABLE = /(?:TOKEN|SECRET|API_?KEY|PASSWORD)$/i
const SECRET_CHARACTERS_MIN = 8

interface Branch {
  name?: string
  readonly next: Map<string, Branch>
}

export interface MountedRoute {
  /** The framework's object for the route, which is the same for all its requests. */
  readonly route: object
  /** The segments of the request's path that come before the pattern. */
  readonly mount: readonly string[]
  readonly pattern: string
}

export class RouteNames {
  readonly operations = new OperationNames()
  /** The first level of each tree is the method. */
  readonly #patterns: Branch = { next: new Map() }
  readonly #paths: Branch = { next: new Map() }
  /** The names by pattern and method. A joined key would have to be hashed for each request. */
  readonly #reported = new Map<string, Map<string, string>>()
  readonly #words = new WordTree(PATH_WORDS)
  readonly #mounts = new WeakMap<object, WordTree>()
  #patternCount = 0
  #pathCount = 0
  #hasPatterns = false

  /** Whether a framework has reported a pattern. */
  get hasPatterns(): boolean {
    return this.#hasPatterns
  }

  /** Returns the name of a framework's pattern, and remembers which paths it matches. */
  ofPattern(method: string, pattern: string): string {
    const ofMethods = this.#reported.get(pattern)
    const known = ofMethods?.get(method)
    if (known !== undefined) return known
    if (this.#patternCount >= PATTERNS_MAX) return OTHER_PATHS
    this.#patternCount++
    this.#hasPatterns = true
    const name = nameOf(method, pattern)
    this.#reported.set(pattern, (ofMethods ?? new Map()).set(method, name))
    const keys = segmentsOf(pattern).map(keyOfPatternSegment)
    const rest = keys.indexOf(REST)
    // A pattern for all paths says nothing about a request that has not reached it.
    if (rest !== 0)
      grow(this.#patterns, [method, ...(rest < 0 ? keys : keys.slice(0, rest + 1))]).name ??= name
    return name
  }

  /** Returns the name of a route that is mounted under segments which may hold values. */
  ofMounted(method: string, { mount, pattern, route }: MountedRoute, request: object): string {
    if (mount.length === 0) return this.ofPattern(method, pattern)
    this.#hasPatterns = true
    let words = this.#mounts.get(route)
    if (words === undefined) {
      words = new WordTree(MOUNT_WORDS)
      this.#mounts.set(route, words)
    }
    const keys = words.fold(mount, request)
    return keys === undefined ? OTHER_PATHS : this.ofPattern(method, mountedPattern(keys, pattern))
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
  learn(method: string, path: string, request: object): string {
    const segments = segmentsOf(path)
    const ofPattern = match(this.#patterns.next.get(method), segments, 0)
    if (ofPattern !== undefined) return ofPattern
    const keys = this.#words.fold(segments, request)
    if (keys === undefined) return OTHER_PATHS
    let branch = this.#paths.next.get(method)
    for (const key of keys) branch = branch?.next.get(key)
    if (branch?.name !== undefined) return branch.name
    if (this.#pathCount >= PATHS_MAX) return OTHER_PATHS
    this.#pathCount++
    const name = nameOf(method, `/${keys.join('/')}`)
    grow(this.#paths, [method, ...keys]).name = name
    return name
  }
}

/**
 * A webhook is often protected only by a key in its path. Such a key either looks random, or is the
 * value of an environment variable that calls it a secret.
 */
function nameOf(method: string, pattern: string): string {
  const secrets = Object.entries(process.env).flatMap(([name, value = '']) =>
    SECRET_VARIABLE.test(name) && value.length >= SECRET_CHARACTERS_MIN ? value : [],
  )
  // A value such as `password`, which is common in development, is also the word of many paths.
  const known = secrets.filter((value) => !/^[a-z]+$/.test(value))
  const hidden = known.reduce((text, value) => text.replaceAll(value, SECRET), pattern)
  const name = `${method} ${withoutRandomTokens(hidden, SECRET)}`
  return copiedText(name, NAME_CHARACTERS_MAX)
}

/** Returns the segments of a path or of a request's target, without its query and host. */
export function segmentsOf(target: string): string[] {
  const query = target.indexOf('?')
  const whole = query < 0 ? target : target.slice(0, query)
  const path = whole.startsWith('/') ? whole : whole.replace(/^\w+:\/\/[^/]*/, '')
  return path.split('/', SEGMENTS_MAX + 1).filter((segment) => segment !== '')
}

/** Joins the patterns of mounted routers and that of a route. */
export function mountedPattern(mount: readonly string[], pattern: string): string {
  return mount.length === 0 ? pattern : `/${mount.join('/')}${pattern === '/' ? '' : pattern}`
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
