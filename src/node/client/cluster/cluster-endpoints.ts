/**
 * Tracks the endpoints that a cluster client can use (those in the cluster map, and the seeds),
 * records the outcomes of requests to them, and decides the order in which they are tried.
 */
import {
  type Clock,
  comparableNodeUrl,
  type Replica,
  ReplicaBalancer,
} from '../../../core/base/index.ts'
import type { EndpointExplanation } from './cluster-api.ts'
import type { ClusterEndpoint } from './cluster-map.ts'
import {
  byScore,
  EndpointHealth,
  type EndpointScore,
  rotated,
  type ScoreWeights,
} from './endpoint-score.ts'

export interface ClusterEndpointsOptions extends ScoreWeights {
  readonly seeds: readonly string[]
  readonly failureCooldownMs: number
  readonly preferredRegion: string | undefined
  readonly preferredUrls: readonly string[]
}

export interface Candidate {
  readonly url: string
  /** The id of the endpoint's node, or undefined for a seed that no node advertises. */
  readonly nodeId: string | undefined
}

type Preference = EndpointExplanation['preference']

interface EndpointState {
  readonly url: string
  /** The normalized URL, used for comparisons. */
  readonly form: string
  readonly isSeed: boolean
  endpoint: ClusterEndpoint | undefined
  readonly health: EndpointHealth
  coolUntilMs: number
  isDialable: boolean
  lastError: Error | undefined
}

interface Ranked extends Candidate {
  readonly preference: Preference
  readonly score: EndpointScore
  readonly penalty: number
}

/** All endpoints, in the order in which they are tried. */
interface Ranking {
  /**
   * The highest-ranked group of endpoints. Those that tie for the best score take turns in first
   * place.
   */
  readonly best: readonly Ranked[]
  readonly rest: readonly Candidate[]
}

/** How long a ranking is cached, unless the state of an endpoint changes first. */
const RANKING_KEPT_MS = 100

export class ClusterEndpoints {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #options: ClusterEndpointsOptions
  readonly #balancer = new ReplicaBalancer()
  readonly #known: Map<string, EndpointState>
  readonly #seedsByForm: ReadonlyMap<string, string>
  readonly #preferredForms: ReadonlySet<string>
  /** The cached ranking, which is cleared whenever an endpoint changes. */
  #ranking: Ranking | undefined
  #rankedUntilMs = 0
  /** The number of endpoints in the cluster map. */
  #mapped = 0
  /** Counts requests, so that equally good endpoints take turns. */
  #turn = 0

  constructor(clock: Pick<Clock, 'monotonic'>, options: ClusterEndpointsOptions) {
    const { preferredUrls, seeds } = options
    this.#clock = clock
    this.#options = options
    this.#known = new Map(seeds.map((url) => [url, newEndpointState(url, true, options)]))
    this.#seedsByForm = new Map(seeds.map((url) => [comparableNodeUrl(url), url]))
    this.#preferredForms = new Set(preferredUrls.map(comparableNodeUrl))
  }

  /** Updates the endpoints from a new cluster map. */
  learn(endpoints: readonly ClusterEndpoint[]): void {
    const known = this.#known
    this.#mapped = endpoints.length
    for (const entry of known.values()) entry.endpoint = undefined
    for (const endpoint of endpoints) {
      // A seed may be spelled differently from the URL that its node advertises. Treat both as one
      // endpoint.
      const url = known.has(endpoint.url)
        ? endpoint.url
        : (this.#seedsByForm.get(comparableNodeUrl(endpoint.url)) ?? endpoint.url)
      const entry = known.get(url) ?? newEndpointState(url, false, this.#options)
      entry.endpoint = endpoint
      known.set(url, entry)
    }
    for (const [url, { endpoint, isSeed }] of known)
      if (endpoint === undefined && !isSeed) known.delete(url)
    this.#ranking = undefined
  }

  /** The number of endpoints in the cluster map. */
  get size(): number {
    return this.#mapped
  }

  knows(url: string): boolean {
    return this.#known.has(url)
  }

  /** Returns whether the endpoint is draining and a better one is available. */
  isLeft(url: string): boolean {
    const isDrained = this.#known.get(url)?.endpoint?.isDrained === true
    return isDrained && this.#rank(this.#clock.monotonic()).best[0]?.url !== url
  }

  answered(url: string, latencyMs: number): void {
    this.#change(url)?.health.answered(latencyMs, this.#clock.monotonic())
  }

  /** Records a timeout. The endpoint's score gets worse, but it stays in use. */
  timedOut(url: string): void {
    this.#change(url)?.health.failed(this.#clock.monotonic())
  }

  /**
   * Records that a connection failed or could not be opened. The endpoint is avoided for the
   * cooldown period.
   */
  failed(url: string, error: Error): void {
    const entry = this.#change(url)
    if (entry === undefined) return
    const nowMs = this.#clock.monotonic()
    entry.health.failed(nowMs)
    entry.coolUntilMs = nowMs + this.#options.failureCooldownMs
    entry.lastError = error
  }

  /** Records that this process cannot dial the endpoint's URL at all. */
  undialable(url: string, error: Error): void {
    const entry = this.#change(url)
    if (entry === undefined) return
    entry.isDialable = false
    entry.lastError = error
  }

  /**
   * Returns the endpoints in the order in which to try them. Equally good endpoints take turns in
   * first place.
   */
  candidates(): readonly Candidate[] {
    const { best, rest } = this.#rankingAt(this.#clock.monotonic())
    const first = rotated(best, this.#turn++)
    return rest.length === 0 ? first : [...first, ...rest]
  }

  /**
   * Returns the endpoints to try for a call. The balancer chooses the first among the preferred
   * endpoints in good standing, by how this function has fared at each.
   */
  candidatesFor(fun: string): readonly Candidate[] {
    const nowMs = this.#clock.monotonic()
    const { best, rest } = this.#rankingAt(nowMs)
    if (best.length <= 1) return rest.length === 0 ? best : [...best, ...rest]
    const lowestPenalty = Math.min(...best.map(({ penalty }) => penalty))
    const equals = best.filter(({ penalty }) => penalty === lowestPenalty)
    const urls = equals.map(({ url }) => url)
    const first = equals[this.#balancer.choose(fun, urls, nowMs)] as Ranked
    return [first, ...best.filter((other) => other !== first), ...rest]
  }

  /** Reports a call to the balancer. The caller must call `ended` on the result exactly once. */
  sent(fun: string | undefined, url: string): Replica | undefined {
    return fun === undefined ? undefined : this.#balancer.sent(fun, url)
  }

  #rankingAt(nowMs: number): Ranking {
    if (this.#ranking === undefined || this.#rankedUntilMs <= nowMs) {
      this.#ranking = this.#rank(nowMs)
      this.#rankedUntilMs = nowMs + RANKING_KEPT_MS
    }
    return this.#ranking
  }

  explain(
    isConnected: (url: string) => boolean,
    topicsAt: string | undefined,
  ): EndpointExplanation[] {
    const nowMs = this.#clock.monotonic()
    const { best, rest } = this.#rank(nowMs)
    const order = new Map([...best, ...rest].map(({ url }, index) => [url, index + 1]))
    const preferenceOf = this.#preferences(this.#usable(nowMs))
    return [...this.#known.values()]
      .map((entry): EndpointExplanation => {
        const { url, endpoint, health, coolUntilMs, isDialable, lastError } = entry
        const rank = order.get(url) ?? null
        const reason = isDialable ? 'cooling_down' : 'undialable'
        return {
          url,
          nodeId: endpoint?.nodeId ?? null,
          clusterId: endpoint?.clusterId ?? null,
          region: endpoint?.region ?? null,
          connected: isConnected(url),
          carriesTopics: url === topicsAt,
          rank,
          preference: preferenceOf(entry),
          skipped: rank === null ? reason : null,
          retryInMs: rank === null && isDialable ? Math.max(0, coolUntilMs - nowMs) : null,
          score: health.score(endpoint?.loadScore ?? 0, nowMs),
          lastError: lastError?.message ?? null,
        }
      })
      .sort(
        (a, b) =>
          (a.rank ?? Number.POSITIVE_INFINITY) - (b.rank ?? Number.POSITIVE_INFINITY) ||
          (a.url < b.url ? -1 : 1),
      )
  }

  /** Returns the record of an endpoint that is about to change, and clears the cached ranking. */
  #change(url: string): EndpointState | undefined {
    const entry = this.#known.get(url)
    if (entry !== undefined) this.#ranking = undefined
    return entry
  }

  /** Returns the endpoints in the cluster map that can be used now. */
  #usable(nowMs: number): EndpointState[] {
    return [...this.#known.values()].filter(
      (entry) => entry.endpoint !== undefined && isUsable(entry, nowMs),
    )
  }

  /**
   * Returns a function that classifies endpoints by preference. The preferred URLs apply if any of
   * them is among the entries. Otherwise the preferred region applies.
   */
  #preferences(entries: readonly EndpointState[]): (entry: EndpointState) => Preference {
    const { preferredRegion } = this.#options
    const byUrl = entries.some(({ form }) => this.#preferredForms.has(form))
    return ({ endpoint, form }) => {
      if (byUrl) return this.#preferredForms.has(form) ? 'url' : 'none'
      return preferredRegion !== undefined && endpoint?.region === preferredRegion
        ? 'region'
        : 'none'
    }
  }

  #rank(nowMs: number): Ranking {
    const usable = this.#usable(nowMs)
    const preferenceOf = this.#preferences(usable)
    const ranked = usable
      .map((entry) => ({
        url: entry.url,
        nodeId: entry.endpoint?.nodeId,
        preference: preferenceOf(entry),
        penalty: entry.endpoint?.penalty ?? 0,
        score: entry.health.score(entry.endpoint?.loadScore ?? 0, nowMs),
      }))
      .sort(byScore)
    // A draining endpoint gets requests only if no other endpoint can take them.
    const staying = ranked.filter(({ url }) => this.#known.get(url)?.endpoint?.isDrained !== true)
    const served = staying.length === 0 ? ranked : staying
    const leaving = ranked.filter((endpoint) => !served.includes(endpoint))
    const preferred = served.filter(({ preference }) => preference !== 'none')
    const others = served.filter(({ preference }) => preference === 'none')
    const rest = [...leaving, ...this.#spareSeeds(ranked.length > 0, nowMs)]
    if (preferred.length > 0) return { best: preferred, rest: [...others, ...rest] }
    return { best: others, rest }
  }

  /**
   * Returns the seeds to try last. Normally these are the seeds that no node advertises. If no
   * other endpoint is left, all seeds are worth another try, starting with those that are not
   * cooling down.
   */
  #spareSeeds(hasOthers: boolean, nowMs: number): Candidate[] {
    const spare = [...this.#known.values()].filter(
      ({ endpoint, isDialable, isSeed }) =>
        isDialable && isSeed && (endpoint === undefined || !hasOthers),
    )
    const rested = spare.filter((entry) => isUsable(entry, nowMs))
    const cooling = hasOthers ? [] : spare.filter((entry) => !isUsable(entry, nowMs))
    return [...rested, ...cooling].map(({ endpoint, url }) => ({ url, nodeId: endpoint?.nodeId }))
  }
}

function isUsable({ coolUntilMs, isDialable }: EndpointState, nowMs: number): boolean {
  return isDialable && coolUntilMs <= nowMs
}

function newEndpointState(url: string, isSeed: boolean, weights: ScoreWeights): EndpointState {
  return {
    url,
    form: comparableNodeUrl(url),
    isSeed,
    endpoint: undefined,
    health: new EndpointHealth(weights),
    coolUntilMs: 0,
    isDialable: true,
    lastError: undefined,
  }
}
