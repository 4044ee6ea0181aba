/**
 * Polls all sources and merges their results. Each source has its own schedule: one that can report
 * changes is queried again right away, and one that fails is retried with increasing back-off. A
 * failed query changes nothing, so the source's last results are kept.
 */
import {
  type Cancel,
  comparableNodeUrl,
  describeThrown,
  type Env,
  hash64,
  type LogScope,
  printable,
  withoutSpans,
} from '../../core/base/index.ts'
import type { FoundCluster, Source, SourceAnswer } from './source.ts'

export interface FinderDeps {
  readonly env: Pick<Env, 'clock' | 'timers' | 'random' | 'log'>
  /** Whether the node has no links. Such a node polls more often. */
  isAlone(): boolean
  /** Called when the set of discovered nodes changes. */
  changed(): void
}

export interface SourceStatus {
  readonly name: string
  readonly protocol: string
  readonly knowsClusters: boolean
  readonly clusters: readonly FoundCluster[]
  /**
   * Time of the source's last successful response, in Unix seconds, or undefined if there has been
   * none.
   */
  readonly answeredAt: number | undefined
  /** The source's current problem, or undefined if its last response was fully usable. */
  readonly trouble: SourceTrouble | undefined
  readonly counts: SourceCounts
}

export interface SourceTrouble {
  /** When the problem began, in Unix seconds. */
  readonly since: number
  readonly reason: string
  /** Whether part of the response was still usable. */
  readonly isPartial: boolean
}

export interface SourceCounts {
  /** The number of successful responses. */
  readonly answers: number
  readonly errors: number
  readonly found: number
  readonly lost: number
}

/**
 * Clusters with a lower health score are ignored, because the source itself considers them
 * unhealthy.
 */
const SCORE_MIN = 50
const ALONE_SECONDS = 2
/**
 * The pause after a source reports a change, so that a constantly changing source is not queried
 * continuously.
 */
const CHANGE_PAUSE_SECONDS = 1
const RETRY_SECONDS_MIN = 1
const REASON_MAX = 500

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] }

interface Watched extends Mutable<Omit<SourceStatus, 'counts'>> {
  readonly source: Source
  readonly counts: Mutable<SourceCounts>
  since: unknown
  remark: string | undefined
  failures: number
  cancel: Cancel
}

export class Finder {
  readonly sources
  readonly #changed: () => void
  readonly #isAlone: () => boolean
  readonly #clock: Env['clock']
  readonly #random: Env['random']
  readonly #timers: Env['timers']
  readonly #log: LogScope
  readonly #stopping = new AbortController()

  constructor({ changed, env, isAlone }: FinderDeps, sources: readonly Source[]) {
    this.#changed = changed
    this.#isAlone = isAlone
    const { clock, random, timers } = env
    this.#clock = clock
    this.#random = random
    this.#timers = timers
    this.#log = env.log.scope('fabric.auto_discovery')
    this.sources = sources.map(
      (source): Watched => ({
        source,
        name: source.name,
        protocol: source.protocol,
        knowsClusters: source.knowsClusters,
        clusters: [],
        answeredAt: undefined,
        trouble: undefined,
        since: undefined,
        remark: undefined,
        failures: 0,
        cancel: () => {},
        counts: { answers: 0, errors: 0, found: 0, lost: 0 },
      }),
    )
  }

  start(): void {
    for (const one of this.sources) void this.#poll(one)
  }

  stop(): void {
    this.#stopping.abort()
    for (const { cancel } of this.sources) cancel()
  }

  async #poll(one: Watched): Promise<void> {
    let pauseSeconds: number
    try {
      const answer = await withoutSpans(() => one.source.ask(this.#stopping.signal, one.since))
      if (this.#stopping.signal.aborted) return
      this.#applyAnswer(one, answer)
      const usual = answer.since === undefined ? one.source.intervalSeconds : CHANGE_PAUSE_SECONDS
      pauseSeconds = this.#isAlone() ? Math.min(usual, ALONE_SECONDS) : usual
    } catch (error) {
      if (this.#stopping.signal.aborted) return
      one.counts.errors++
      one.since = undefined
      this.#report(one, describeThrown(error).message, false)
      const longest = Math.max(RETRY_SECONDS_MIN, one.source.intervalSeconds)
      pauseSeconds =
        Math.min(longest, RETRY_SECONDS_MIN * 2 ** one.failures++) * (1 + this.#random.next() / 4)
    }
    one.cancel = this.#timers.after(1000 * pauseSeconds, () => void this.#poll(one))
  }

  #applyAnswer(one: Watched, answer: SourceAnswer): void {
    const { clusters: listed, omitted, remark, since } = answer
    if (remark !== undefined && remark !== one.remark) this.#log.info(`${one.name}: ${remark}`)
    one.remark = remark
    const clusters = listed.filter(
      ({ health_score, server_url }) => health_score >= SCORE_MIN && NODE_URL.test(server_url),
    )
    const strange = listed.filter(({ server_url }) => !NODE_URL.test(server_url))
    const before = new Set(one.clusters.map(keyOf))
    const now = new Set(clusters.map(keyOf))
    const found = [...now].filter((key) => !before.has(key))
    const lost = [...before].filter((key) => !now.has(key))
    one.clusters = clusters
    one.since = since
    one.failures = 0
    one.counts.answers++
    one.answeredAt = this.#clock.wall()
    one.counts.found += found.length
    one.counts.lost += lost.length
    if (this.#log.debugOn)
      this.#log.debug(
        `answered source=${one.name} listed=${listed.length} new=${found.length} lost=${lost.length}`,
      )
    const remarks = [
      ...omitted,
      ...strange.map(
        ({ cluster_id, server_url }) => `${cluster_id}: ${server_url} is not the URL of a node`,
      ),
    ]
    const [first] = remarks
    if (first === undefined) this.#recovered(one)
    else
      this.#report(
        one,
        `${remarks.length === 1 ? 'an entry was' : `${remarks.length} entries were`} left out: ${first}`,
        true,
      )
    if (found.length + lost.length === 0) return
    this.#log.info(
      `${one.name} lists ${clusters.length} nodes: ${found.length} new, ${lost.length} gone`,
    )
    this.#changed()
  }

  /** Records a source's problem. It is logged only when it begins, not each time it recurs. */
  #report(one: Watched, text: string, isPartial: boolean): void {
    const reason = printable(text, REASON_MAX)
    if (one.trouble?.isPartial !== isPartial)
      this.#log.warn(
        isPartial
          ? `${one.name}: ${reason}`
          : `${one.name} is failing, so its last list stays in use: ${reason}`,
      )
    one.trouble = { since: one.trouble?.since ?? this.#clock.wall(), reason, isPartial }
  }

  #recovered(one: Watched): void {
    if (one.trouble !== undefined) this.#log.info(`${one.name} is answering correctly again`)
    one.trouble = undefined
  }
}

const NODE_URL = /^(?:wss?|tcps?):\/\/[^/\s]+/i

function keyOf({ cluster_id, server_url }: FoundCluster): string {
  return `${cluster_id}\n${server_url}`
}

/**
 * Returns the URLs of all discovered nodes, without duplicates. The order differs from node to
 * node, so that they do not all dial the same node first.
 * @param isWanted Decides whether the nodes of a cluster should be dialled.
 */
export function foundUrls(
  sources: readonly SourceStatus[],
  nodeId: string,
  isWanted: (clusterId: string) => boolean,
): string[] {
  const urls = new Map<string, string>()
  for (const { clusters, knowsClusters } of sources) {
    for (const { cluster_id, server_url } of clusters) {
      const form = comparableNodeUrl(server_url)
      if (!urls.has(form) && (!knowsClusters || isWanted(cluster_id))) urls.set(form, server_url)
    }
  }
  const rank = new Map([...urls.values()].map((url) => [url, hash64(nodeId + url)[0]]))
  return [...urls.values()].sort((a, b) => (rank.get(a) ?? 0) - (rank.get(b) ?? 0))
}
