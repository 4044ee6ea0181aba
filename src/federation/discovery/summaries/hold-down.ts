/**
 * Implements hold-down, as in routing protocols. A namespace's exported summaries change at most
 * once per hold-down period, so that a flapping service does not cause updates in every other
 * cluster.
 *
 * Summaries are compared without their timestamps. A change within the hold-down period is
 * deferred. Until the period ends, the last accepted set is exported again with fresh timestamps.
 */
import { compareCodePoints, type ServiceSummary } from '../../../core/wire/index.ts'

export interface HoldDownDecision {
  /**
   * The outcome. `held` means that the change is deferred and `summaries` is the previously
   * accepted set.
   */
  readonly verdict: 'new' | 'unchanged' | 'changed' | 'held'
  readonly summaries: readonly ServiceSummary[]
  /** Previously accepted summaries whose services are no longer in the set. */
  readonly gone: readonly ServiceSummary[]
}

interface Accepted {
  readonly said: string
  readonly summaries: readonly ServiceSummary[]
  /** Time of the last accepted change, in Unix seconds. */
  readonly at: number
}

export class HoldDown {
  readonly #seconds: number
  readonly #accepted = new Map<string, Accepted>()

  constructor(seconds: number) {
    this.#seconds = seconds
  }

  /** The namespaces that have an accepted set of summaries. */
  get namespaces(): readonly string[] {
    return [...this.#accepted.keys()]
  }

  /**
   * Decides which summaries to export for a namespace.
   * @param current The namespace's current summaries. Must not be empty.
   * @param now The current time, in Unix seconds.
   */
  decide(namespace: string, current: readonly ServiceSummary[], now: number): HoldDownDecision {
    const said = comparisonKeyOf(current)
    const last = this.#accepted.get(namespace)
    if (last?.said === said)
      return { verdict: 'unchanged', summaries: refreshed(last.summaries, now), gone: [] }
    // Setting the clock back must not extend the hold-down period.
    if (last !== undefined && now >= last.at && now - last.at < this.#seconds)
      return { verdict: 'held', summaries: refreshed(last.summaries, now), gone: [] }
    this.#accepted.set(namespace, { said, summaries: current, at: now })
    const kept = new Set(current.map(serviceOf))
    const gone = (last?.summaries ?? []).filter((summary) => !kept.has(serviceOf(summary)))
    return { verdict: last === undefined ? 'new' : 'changed', summaries: current, gone }
  }

  /**
   * Stops tracking a namespace.
   * @returns Its last accepted summaries.
   */
  forget(namespace: string): readonly ServiceSummary[] {
    const last = this.#accepted.get(namespace)?.summaries ?? []
    this.#accepted.delete(namespace)
    return last
  }
}

function refreshed(summaries: readonly ServiceSummary[], now: number): ServiceSummary[] {
  return summaries.map((summary) => ({ ...summary, generated_at: now }))
}

function serviceOf({ service_id, source_cluster }: ServiceSummary): string {
  return JSON.stringify([service_id, source_cluster])
}

/**
 * Serializes summaries for comparison, with one line per service. It includes every field that
 * matters to readers, but not timestamps or TTLs.
 */
function comparisonKeyOf(summaries: readonly ServiceSummary[]): string {
  const lines = summaries.map((summary) =>
    [
      summary.service_id,
      summary.scope,
      summary.endpoint_count,
      summary.regions.join(),
      summary.health_band,
      summary.latency_band_ms.join('-'),
      summary.policy_version,
      summary.source_cluster,
    ].join('|'),
  )
  return lines.sort(compareCodePoints).join('\n')
}
