/**
 * Applies measurements to the graph. Every few seconds, each source is asked for its latest ones.
 *
 * Each measurement is applied once, and only if it is recent and its confidence is high enough. The
 * graph smooths the measurements of an edge. A node's health and load each replace their old value
 * independently. The cost of a round grows with the number of samples.
 */
import { BoundedQueue, type Cancel, type Env, type LogScope } from '../../../core/base/index.ts'
import {
  type CollectorStatus,
  errorLine,
  METRIC_KINDS,
  type MetricKind,
  SAMPLE_REFUSALS,
  type SampleRefusal,
} from '../../../core/wire/index.ts'
import {
  COLLECTION_INTERVAL_MS,
  SAMPLE_AGE_MAX_MS,
  SAMPLE_CONFIDENCE_MIN,
  SAMPLES_KEPT,
} from './constants.ts'
import type { EdgeSample } from './elements.ts'
import type { FederationGraph } from './federation-graph.ts'

/**
 * One measurement. Latency and jitter are in milliseconds, bandwidth is in Mbps, and all other
 * kinds range from 0 to 1.
 */
export interface MetricSample {
  readonly kind: MetricKind
  readonly sourceId: string
  /**
   * The other end of the edge, or null if the measurement is of the node itself. A node has the
   * kinds `health` and `utilization`.
   */
  readonly targetId: string | null
  readonly value: number
  /** When the value was measured, in monotonic milliseconds. */
  readonly measuredAtMs: number
  /** The confidence in the value, from 0 to 1. */
  readonly confidence: number
}

/** A source of measurements. */
export interface MetricSource {
  readonly name: string
  /**
   * Returns the source's current measurements, which may include some that it has returned before.
   */
  samples(): Iterable<MetricSample>
}

interface History {
  readonly samples: BoundedQueue<MetricSample>
  /** The time of the latest measurement of each kind. */
  readonly latestMs: Partial<Record<MetricKind, number>>
}

const EDGE_METRICS: Readonly<Partial<Record<MetricKind, keyof EdgeSample>>> = {
  latency: 'latencyMs',
  utilization: 'currentUtilization',
  packet_loss: 'packetLossRate',
  jitter: 'jitterMs',
  bandwidth: 'bandwidthMbps',
}
const UNBOUNDED: ReadonlySet<MetricKind> = new Set(['latency', 'jitter', 'bandwidth'])

export interface MetricCollectorDeps {
  readonly env: Env
  readonly graph: FederationGraph
  readonly sources: readonly MetricSource[]
}

export class MetricCollector {
  readonly #deps: MetricCollectorDeps
  readonly #log: LogScope
  /** The measurement history of each node and each edge. */
  readonly #histories = new Map<string, History>()
  readonly #refusals = zeros(SAMPLE_REFUSALS)
  readonly #failingSources = new Set<string>()
  #cancel: Cancel | undefined
  #lastAt: number | null = null
  #collected = 0
  #recorded = 0
  #errors = 0

  constructor(deps: MetricCollectorDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('fabric.federation')
  }

  start(): void {
    this.#cancel ??= this.#deps.env.timers.every(COLLECTION_INTERVAL_MS, () => this.collect())
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  /** Runs one collection round. */
  collect(): void {
    this.#lastAt = this.#deps.env.clock.wall()
    for (const source of this.#deps.sources) {
      try {
        for (const sample of source.samples()) this.#record(sample)
        this.#failingSources.delete(source.name)
      } catch (error) {
        this.#errors++
        // Log only the first of a series of consecutive failures.
        if (!this.#failingSources.has(source.name))
          this.#log.warn(`Graph metrics: ${source.name} could not be read: ${errorLine(error)}`)
        this.#failingSources.add(source.name)
      }
    }
    this.#dropRemovedElements()
  }

  status(): CollectorStatus {
    const youngMs = this.#deps.env.clock.monotonic() - SAMPLE_AGE_MAX_MS
    const recent = zeros(METRIC_KINDS)
    let stored = 0
    for (const { samples } of this.#histories.values()) {
      stored += samples.length
      for (const { kind, measuredAtMs } of samples) if (measuredAtMs >= youngMs) recent[kind]++
    }
    return {
      collection_status: {
        is_collecting: this.#cancel !== undefined,
        last_collection: this.#lastAt,
        collection_interval: COLLECTION_INTERVAL_MS / 1000,
        active_collectors: this.#deps.sources.length,
      },
      metrics_statistics: {
        total_collected: this.#collected,
        update_successes: this.#recorded,
        collection_errors: this.#errors,
        success_rate: this.#recorded / Math.max(1, this.#collected),
        error_rate: this.#errors / Math.max(1, this.#collected + this.#errors),
        stored_metrics: stored,
        refused_by_reason: { ...this.#refusals },
      },
      recent_metrics_by_type: recent,
    }
  }

  #record(sample: MetricSample): void {
    const { kind, measuredAtMs, sourceId, targetId } = sample
    const key = keyOf(sourceId, targetId)
    const known = this.#histories.get(key)
    if (measuredAtMs <= (known?.latestMs[kind] ?? Number.NEGATIVE_INFINITY)) return
    this.#collected++
    const refusal = this.#refusalOf(sample)
    if (refusal !== undefined) {
      this.#refusals[refusal]++
      return
    }
    if (!this.#apply(sample)) {
      this.#refusals.unknown_element++
      return
    }
    this.#recorded++
    const history = known ?? {
      samples: new BoundedQueue(SAMPLES_KEPT),
      latestMs: {},
    }
    if (known === undefined) this.#histories.set(key, history)
    history.samples.push(sample)
    history.latestMs[kind] = measuredAtMs
  }

  #refusalOf({ confidence, kind, measuredAtMs, value }: MetricSample): SampleRefusal | undefined {
    if (this.#deps.env.clock.monotonic() - measuredAtMs > SAMPLE_AGE_MAX_MS) return 'too_old'
    if (!(confidence >= SAMPLE_CONFIDENCE_MIN)) return 'too_uncertain'
    const valueMax = UNBOUNDED.has(kind) ? Number.MAX_VALUE : 1
    return value >= 0 && value <= valueMax ? undefined : 'out_of_range'
  }

  #apply({ kind, sourceId, targetId, value }: MetricSample): boolean {
    if (targetId !== null) {
      const metric = EDGE_METRICS[kind]
      return (
        metric !== undefined && this.#deps.graph.updateEdge(sourceId, targetId, { [metric]: value })
      )
    }
    if (kind === 'health') return this.#deps.graph.updateNode(sourceId, { healthScore: value })
    const node = kind === 'utilization' ? this.#deps.graph.node(sourceId) : undefined
    return (
      node !== undefined &&
      this.#deps.graph.updateNode(sourceId, { currentLoad: value * node.maxCapacity })
    )
  }

  #dropRemovedElements(): void {
    for (const key of this.#histories.keys()) {
      const [a, b] = key.split('\0') as [string, string?]
      const exists =
        b === undefined
          ? this.#deps.graph.node(a) !== undefined
          : this.#deps.graph.edge(a, b) !== undefined
      if (!exists) this.#histories.delete(key)
    }
  }
}

/**
 * Returns the history key of a node or an edge. An edge has the same key in both directions,
 * because the graph applies its samples to both.
 */
function keyOf(sourceId: string, targetId: string | null): string {
  if (targetId === null) return sourceId
  return sourceId < targetId ? `${sourceId}\0${targetId}` : `${targetId}\0${sourceId}`
}

function zeros<K extends string>(keys: readonly K[]): Record<K, number> {
  return Object.fromEntries(keys.map((key) => [key, 0])) as Record<K, number>
}
