/**
 * Measures the call rates of this node's functions and the publication rate of each topic pattern.
 */

import { createCountRates, isFailing } from '../../../core/telemetry/index.ts'
import type { FunctionRow } from '../../../core/wire/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import type { RunningFabric } from '../../host/index.ts'

export type FunctionNumbers = Pick<FunctionRow, 'name' | 'refused'> & {
  readonly calls_per_second: number
  readonly failed_per_second: number
  /** Absent if no call ran recently. */
  readonly p95_ms?: number | null
  /** The last error of a call that ran on this node. Absent if no call failed. */
  readonly last_error?: NonNullable<FunctionRow['last_error']>
  /** Whether most of the function's calls fail on this node. */
  readonly is_failing?: boolean
}

export type WorkRates = ReturnType<typeof createWorkRates>

const HOUR_SECONDS = 3_600
const PATTERNS_MAX = 1_000

export function createWorkRates({ host, nodeId }: RunningFabric, meters: Meters) {
  const { declarations, exchange, refusals } = host
  const { clock } = host.env
  const { isBuiltin } = declarations.builtins
  const messages = createCountRates(clock)

  /**
   * Counts the messages per pattern. All subscribers to a pattern receive the same messages, so the
   * oldest subscription has the full count.
   */
  function messagesByPattern(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const [{ patterns }, count] of exchange.deliveries()) {
      const [first, ...others] = patterns
      if (first === undefined || others.length > 0) continue
      if (counts.size < PATTERNS_MAX || counts.has(first.pattern)) {
        counts.set(first.pattern, Math.max(count, counts.get(first.pattern) ?? 0))
      }
    }
    return counts
  }

  return {
    /** Samples the message counts. Call it every few seconds. */
    look() {
      messages.look(messagesByPattern())
    },
    /**
     * Returns the functions that ran here recently, or that failed or were refused within the hour.
     */
    functions(): readonly FunctionNumbers[] {
      const found = new Map<string, FunctionNumbers>()
      for (const rates of meters.functions.rates())
        found.set(rates.name, { ...rates, p95_ms: meters.functions.p95Of(rates.name), refused: 0 })
      for (const { count, kind, last_at, subject: name } of refusals.list()) {
        if (kind !== 'call' || isBuiltin(name) || clock.wall() - last_at >= HOUR_SECONDS) continue
        const known = found.get(name) ?? idle(name)
        found.set(name, { ...known, refused: known.refused + count })
      }
      const now = clock.wall()
      const failing = new Set(
        meters.failures
          .list()
          .filter((one) => isFailing(one, now))
          .map(({ name }) => name),
      )
      for (const { last, name } of host.work.recent('call').lastFailures()) {
        found.set(name, {
          ...(found.get(name) ?? idle(name)),
          last_error: { text: last.error, at: last.at, node_id: nodeId },
          is_failing: failing.has(name),
        })
      }
      return [...found.values()]
    },
    /**
     * Returns the messages per second for each pattern. Subscriptions with several patterns are
     * omitted, because it is unknown which pattern matched.
     */
    topics: () => [...messages.rates()].map(([pattern, rate = 0]) => [pattern, rate] as const),
  }
}

function idle(name: string): FunctionNumbers {
  return { name, calls_per_second: 0, failed_per_second: 0, refused: 0 }
}
