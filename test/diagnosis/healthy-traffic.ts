/**
 * Generates the measurements of a healthy fabric: 50 subjects on three nodes, with daily waves,
 * bursts, heavy tails, cold starts, sparse functions and nightly batches.
 */
import { createSeededRandom, type Random } from '../../src/base/index.ts'
import { bucketOf } from '../../src/telemetry/work/durations.ts'
import type { Durations, WorkChange, WorkLabels, WorkRow } from '../../src/wire/index.ts'

const DAY_SECONDS = 86_400
const NODES = ['api-1', 'api-2', 'api-3']
const PATTERNS = { wave: 14, bursty: 10, sparse: 12, batch: 5, shared: 4, queue: 5 } as const
type Pattern = keyof typeof PATTERNS
/** Durations are drawn from a table of this many, which is much faster than computing each. */
const TABLE_SIZE = 8_192

/**
 * Draws from the usual distributions. It is fast, because the full measure needs a billion draws.
 */
class Dice {
  #state: number

  constructor(random: Random) {
    this.#state = 1 + random.int(2 ** 30)
  }

  /** Marsaglia's xorshift. */
  bits(): number {
    let state = this.#state
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    this.#state = state
    return state >>> 0
  }

  uniform(): number {
    return (this.bits() + 0.5) / 2 ** 32
  }

  /** Uniform on a logarithmic scale. */
  between(low: number, high: number): number {
    return low * (high / low) ** this.uniform()
  }

  normal(): number {
    return Math.sqrt(-2 * Math.log(this.uniform())) * Math.cos(2 * Math.PI * this.uniform())
  }

  poisson(mean: number): number {
    if (mean > 30) return Math.max(0, Math.round(mean + Math.sqrt(mean) * this.normal()))
    const limit = Math.exp(-mean)
    let count = 0
    for (let product = this.uniform(); product > limit; product *= this.uniform()) count++
    return count
  }
}

class Subject {
  readonly #name: string
  readonly #pattern: Pattern
  readonly #dice: Dice
  readonly #labels: readonly WorkLabels[]
  /** Operations per second, at the daily peak. */
  readonly #rate: number
  /** The night has between a half and a twentieth of the peak's traffic. */
  readonly #trough: number
  readonly #failureShare: number
  readonly #times: Float64Array
  readonly #batch: { readonly startSeconds: number; readonly seconds: number }
  readonly #counts = new Uint32Array(160)
  #burst = { until: 0, factor: 1 }
  #lastAt = 0

  constructor(name: string, pattern: Pattern, dice: Dice) {
    this.#name = name
    this.#pattern = pattern
    this.#dice = dice
    const first = dice.bits() % NODES.length
    const nodes = pattern === 'wave' || pattern === 'shared' ? 1 + (dice.bits() % 3) : 1
    this.#labels = Array.from({ length: nodes }, (_, index) => ({
      node: NODES[(first + index) % NODES.length] as string,
      program: 'web',
    }))
    this.#rate = pattern === 'sparse' ? dice.between(1 / 3_600, 0.1) : dice.between(0.5, 30)
    this.#trough = dice.between(0.05, 0.5)
    this.#failureShare = dice.uniform() < 0.5 ? 0 : dice.between(0.000_5, 0.03)
    this.#batch = { startSeconds: dice.uniform() * 4 * 3_600, seconds: dice.between(300, 3_600) }
    // A lognormal body, and a Pareto tail of infinite variance for up to one call in twenty.
    const [medianMs, spread] = [dice.between(1, 500), dice.between(0.2, 1.2)]
    const tailShare = dice.between(0.002, 0.05)
    this.#times = Float64Array.from({ length: TABLE_SIZE }, () => {
      const ms = medianMs * Math.exp(spread * dice.normal())
      return dice.uniform() < tailShare ? (3 * ms) / dice.uniform() ** (1 / 1.2) : ms
    })
  }

  /** @param coldness How many times slower each node is because it has just started. */
  addRows(rows: WorkRow[], at: number, wave: number, coldness: ReadonlyMap<string, number>): void {
    const dice = this.#dice
    const pattern = this.#pattern
    const batchSeconds = (at % DAY_SECONDS) - this.#batch.startSeconds
    const isBatch = batchSeconds >= 0 && batchSeconds < this.#batch.seconds
    if (pattern === 'batch' && !isBatch) return
    const burst = pattern === 'bursty' ? this.#burstFactor(at) : 1
    const level = pattern === 'batch' ? 1 : this.#trough + (1 - this.#trough) * wave
    const expected = 10 * this.#rate * level * burst * (0.75 + 0.5 * dice.uniform())
    for (const labels of this.#labels) {
      const count = dice.poisson(expected / this.#labels.length)
      if (count === 0) continue
      // Work is slower under load, after a start, after a long rest, and in a rare hiccup.
      const scale =
        (1 + 0.4 * wave) *
        (burst > 1 ? 1.3 : 1) *
        (coldness.get(labels.node ?? '') ?? 1) *
        (at - this.#lastAt > 600 ? 10 : 1) *
        (dice.uniform() < 0.002 ? 5 : 0.8 + 0.4 * dice.uniform())
      this.#lastAt = at
      this.#addRow(rows, labels, count, scale)
    }
    // The batch job asks the same function for larger pieces of work.
    if (pattern === 'shared' && isBatch)
      this.#addRow(
        rows,
        { ...this.#labels[0], program: 'nightly' },
        dice.poisson(30 * this.#rate),
        5,
      )
  }

  /** Bursts come about once an hour, and last from ten seconds to five minutes. */
  #burstFactor(at: number): number {
    const dice = this.#dice
    if (at >= this.#burst.until && dice.uniform() < 1 / 360)
      this.#burst = { until: at + dice.between(10, 300), factor: dice.between(2, 10) }
    return at < this.#burst.until ? this.#burst.factor : 1
  }

  #addRow(rows: WorkRow[], labels: WorkLabels, count: number, scale: number): void {
    const name = this.#name
    const failures = this.#failureShare === 0 ? 0 : this.#dice.poisson(count * this.#failureShare)
    const total = this.#durations(count, scale)
    const cell =
      failures === 0 ? { count, total } : { count, total, failures: Math.min(count, failures) }
    if (this.#pattern !== 'queue') {
      rows.push({ kind: 'call', name, labels, cell })
      return
    }
    const bytes = count * 2_000 * this.#dice.between(0.7, 1.4)
    const wait = this.#durations(count, scale * this.#dice.between(0.3, 3))
    const { node = '' } = labels
    rows.push(
      {
        kind: 'message',
        name,
        labels: { operation: 'send', node, program: 'web' },
        cell: { count, bytes },
      },
      {
        kind: 'message',
        name,
        labels: { operation: 'handle', node, program: 'worker' },
        cell: { ...cell, wait },
      },
    )
  }

  #durations(count: number, scale: number): Durations {
    const counts = this.#counts
    let sum = 0
    let lowest = counts.length
    let highest = 0
    for (let drawn = 0; drawn < count; drawn++) {
      const ms = (this.#times[this.#dice.bits() % TABLE_SIZE] as number) * scale
      const bucket = bucketOf(ms)
      counts[bucket] = (counts[bucket] as number) + 1
      sum += ms
      lowest = Math.min(lowest, bucket)
      highest = Math.max(highest, bucket)
    }
    const buckets: [number, number][] = []
    for (let bucket = lowest; bucket <= highest; bucket++) {
      if (counts[bucket] !== 0) buckets.push([bucket, counts[bucket] as number])
      counts[bucket] = 0
    }
    return { sum_ms: sum, buckets }
  }
}

export class HealthyTraffic {
  /** The start of the next interval, in Unix seconds. A run begins at any time of day. */
  now: number
  readonly #dice: Dice
  readonly #subjects: readonly Subject[]
  readonly #startedAt = new Map<string, number>()

  constructor(seed: number) {
    const dice = new Dice(createSeededRandom(`healthy ${seed}`, () => 0))
    this.#dice = dice
    this.now = 20_000 * DAY_SECONDS + 10 * (dice.bits() % 8_640)
    this.#subjects = Object.entries(PATTERNS).flatMap(([pattern, count]) =>
      Array.from(
        { length: count },
        (_, no) => new Subject(`${pattern}.${no}`, pattern as Pattern, dice),
      ),
    )
  }

  /** Each node restarts about once a day. It is then ten times slower, and warms up in 30 s. */
  next(): { readonly start: number; readonly rows: WorkRow[]; readonly changes: WorkChange[] } {
    const start = this.now
    this.now += 10
    const changes: WorkChange[] = []
    const coldness = new Map<string, number>()
    for (const node of NODES) {
      if (!this.#startedAt.has(node) || this.#dice.uniform() < 10 / DAY_SECONDS) {
        this.#startedAt.set(node, start)
        changes.push({ at: start, kind: 'start', summary: `${node} started`, labels: { node } })
      }
      const seconds = start - (this.#startedAt.get(node) as number)
      if (seconds < 100) coldness.set(node, 1 + 9 * Math.exp(-seconds / 12))
    }
    const wave = (1 - Math.cos((2 * Math.PI * (start - 3 * 3_600)) / DAY_SECONDS)) / 2
    const rows: WorkRow[] = []
    for (const subject of this.#subjects) subject.addRows(rows, start, wave, coldness)
    return { start, rows, changes }
  }
}
