/**
 * Who called each function lately, and how that went. Counted by the hundred, see request-tally.ts:
 * a call costs a few dozen nanoseconds.
 */
import { type Clock, copiedText } from '../../../base/index.ts'
import { type Caller, knownIdentity } from '../../../rpc/index.ts'
import { LatencyWindow } from '../../../telemetry/index.ts'
import type { CallerRow } from '../../../wire/index.ts'

export interface SlowestFunction {
  readonly function: string
  readonly mean_ms: number
  /** Of the time of all calls. */
  readonly share: number
  /** When a call last took at least half of the mean, in Unix seconds. */
  readonly last_at: number
}

interface Called {
  /** By the name of the caller. */
  readonly rows: Map<string, Row>
  readonly latencies: LatencyWindow
  /** Half of the mean when it was last read. Faster calls do not keep the mean high. */
  slowFromMs: number
  /** When the latest call of at least that duration ended, in Unix seconds. */
  slowAt: number
  calls: number
  failed: number
}

interface Row {
  readonly fun: Called
  readonly caller: string
  calls: number
  failed: number
  lastAt: number
}

const LATELY_SECONDS = 3_600
const FUNCTIONS_MAX = 1_000
const CALLERS_MAX = 20
const TEXT_MAX = 300
/** Each holds a histogram, for each function. */
const LATENCY_SLOTS = 2

export class Callers {
  readonly #clock: Clock
  readonly #all = new Map<string, Called>()
  /** The same rows by connection, which is what a call comes with. */
  #byConnection = new WeakMap<Caller, Map<string, Row>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls that went well. */
  countAll(
    functions: readonly string[],
    callers: readonly Caller[],
    durationsMs: Float64Array,
    atMs: number,
  ): void {
    const at = this.#clock.wall() - (this.#clock.monotonic() - atMs) / 1000
    for (let index = 0; index < durationsMs.length; index++) {
      const { fun } = this.#count(functions[index] as string, callers[index] as Caller, at)
      const durationMs = durationsMs[index] as number
      fun.latencies.record(durationMs, atMs)
      if (durationMs >= fun.slowFromMs && at > fun.slowAt) fun.slowAt = at
    }
  }

  /** @param durationMs null: it waited for something to come */
  ended(fun: string, caller: Caller, durationMs: number | null, isFailed: boolean): void {
    const row = this.#count(fun, caller, this.#clock.wall())
    if (durationMs !== null) row.fun.latencies.record(durationMs, this.#clock.monotonic())
    if (durationMs !== null && durationMs >= row.fun.slowFromMs) row.fun.slowAt = row.lastAt
    if (!isFailed) return
    row.failed++
    row.fun.failed++
  }

  /** Of the last hour, the latest first. */
  of(fun: string): readonly Omit<CallerRow, 'node_id'>[] {
    const now = this.#clock.wall()
    return [...(this.#all.get(fun)?.rows.values() ?? [])]
      .filter(({ lastAt }) => now - lastAt <= LATELY_SECONDS)
      .sort((a, b) => b.lastAt - a.lastAt)
      .map(({ caller, calls, failed, lastAt }) => ({ caller, calls, failed, last_at: lastAt }))
  }

  /**
   * Of each function that was called lately: how often since the node began, and how many of these
   * calls failed.
   */
  *totals(): Iterable<readonly [fun: string, calls: number, failed: number]> {
    for (const [fun, { calls, failed }] of this.#all) yield [fun, calls, failed]
  }

  /** The function that took most time in the last few minutes, all its calls together. */
  slowest(): SlowestFunction | undefined {
    const nowMs = this.#clock.monotonic()
    let total = 0
    let most = 0
    let found: SlowestFunction | undefined
    for (const [fun, called] of this.#all) {
      const { mean = 0, sum } = called.latencies.recent(nowMs)
      called.slowFromMs = mean / 2
      total += sum
      if (sum <= most) continue
      most = sum
      found = { function: fun, mean_ms: mean, share: 0, last_at: called.slowAt }
    }
    return found && { ...found, share: most / total }
  }

  /** 95 of 100 calls of the last few minutes took less, ms; null: there were none. */
  p95Of(fun: string): number | null {
    return this.#all.get(fun)?.latencies.recent(this.#clock.monotonic()).quantile(0.95) ?? null
  }

  #newRow(fun: string, caller: Caller): Row {
    const name = callerName(caller)
    const kept = copiedText(fun, TEXT_MAX)
    let called = this.#all.get(kept)
    if (called === undefined) {
      called = {
        rows: new Map(),
        latencies: new LatencyWindow(this.#clock.monotonic(), { slots: LATENCY_SLOTS }),
        slowFromMs: 0,
        slowAt: 0,
        calls: 0,
        failed: 0,
      }
      this.#all.set(kept, called)
      if (this.#all.size > FUNCTIONS_MAX) this.#forget(this.#all)
    }
    let row = called.rows.get(name)
    if (row === undefined) {
      row = { fun: called, caller: name, calls: 0, failed: 0, lastAt: 0 }
      called.rows.set(name, row)
      if (called.rows.size > CALLERS_MAX) this.#forget(called.rows)
    }
    return row
  }

  /**
   * The oldest. Connections may still count on what is forgotten: they look for their rows anew.
   */
  #forget(rows: Map<string, unknown>): void {
    rows.delete(rows.keys().next().value as string)
    this.#byConnection = new WeakMap()
  }

  #rowOf(fun: string, caller: Caller): Row {
    const known = this.#byConnection.get(caller)?.get(fun)
    if (known !== undefined) return known
    const row = this.#newRow(fun, caller)
    const rows = this.#byConnection.get(caller)
    if (rows === undefined) this.#byConnection.set(caller, new Map([[copiedText(fun), row]]))
    else if (rows.size < FUNCTIONS_MAX) rows.set(copiedText(fun), row)
    return row
  }

  #count(fun: string, caller: Caller, now: number): Row {
    const row = this.#rowOf(fun, caller)
    if (now - row.lastAt > LATELY_SECONDS) {
      row.calls = 0
      row.failed = 0
    }
    row.calls++
    row.fun.calls++
    row.lastAt = Math.max(row.lastAt, now)
    return row
  }
}

/** Names a caller by its credential, else as it calls itself, else by its address. */
export function callerName(caller: Caller): string {
  return caller.connectionId === ''
    ? 'this node'
    : copiedText(knownIdentity(caller) ?? caller.program ?? caller.remote, TEXT_MAX)
}
