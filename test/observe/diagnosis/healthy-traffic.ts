/**
 * Generates the measurements of a healthy fabric: 50 functions and queues on three nodes, with
 * daily waves, bursts, heavy tails, cold starts, sparse functions and nightly batches. Its routes
 * are in healthy-routes.ts.
 */
import { createSeededRandom } from '../../../src/core/base/index.ts'
import type { Durations, WorkChange, WorkLabels, WorkRow } from '../../../src/core/wire/index.ts'
import { Bursts, Dice, Histogram } from './dice.ts'
import { HealthyRoutes } from './healthy-routes.ts'

const DAY_SECONDS = 86_400
const NODES = ['api-1', 'api-2', 'api-3']
const PATTERNS = { wave: 14, bursty: 10, sparse: 12, batch: 5, shared: 4, queue: 5 } as const
type Pattern = keyof typeof PATTERNS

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
  readonly #drawMs: () => number
  readonly #batch: { readonly startSeconds: number; readonly seconds: number }
  readonly #histogram = new Histogram()
  readonly #bursts: Bursts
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
    this.#drawMs = dice.durationsAround(dice.between(1, 500))
    this.#bursts = new Bursts(dice)
  }

  /** @param coldness How many times slower each node is because it has just started. */
  addRows(rows: WorkRow[], at: number, wave: number, coldness: ReadonlyMap<string, number>): void {
    const dice = this.#dice
    const pattern = this.#pattern
    const batchSeconds = (at % DAY_SECONDS) - this.#batch.startSeconds
    const isBatch = batchSeconds >= 0 && batchSeconds < this.#batch.seconds
    if (pattern === 'batch' && !isBatch) return
    const burst = pattern === 'bursty' ? this.#bursts.factorAt(at) : 1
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
    for (let drawn = 0; drawn < count; drawn++) this.#histogram.add(this.#drawMs() * scale)
    return this.#histogram.take()
  }
}

export class HealthyTraffic {
  /** The start of the next interval, in Unix seconds. A run begins at any time of day. */
  now: number
  readonly #dice: Dice
  readonly #subjects: readonly Subject[]
  readonly #routes: HealthyRoutes
  readonly #startedAt = new Map<string, number>()

  constructor(seed: number) {
    const dice = new Dice(createSeededRandom(`healthy ${seed}`, () => 0))
    this.#dice = dice
    this.#routes = new HealthyRoutes(new Dice(createSeededRandom(`routes ${seed}`, () => 0)), NODES)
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
    rows.push(...this.#routes.rowsAt(start, wave, coldness))
    return { start, rows, changes }
  }
}
