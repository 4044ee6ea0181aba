/** Lists the programs that called a function, from the history of measurements. */
import { type CallerRow, isCallerEnd } from '../../../core/wire/index.ts'
import { unpackRows } from './packed-rows.ts'
import type { Period } from './work-history.ts'

const CALLERS_MAX = 20

/** The latest caller comes first. Its time is the end of the last period in which it called. */
export function callersIn(periods: readonly Period[], fun: string): Omit<CallerRow, 'node_id'>[] {
  const callers = new Map<string, Omit<CallerRow, 'node_id'>>()
  for (const { packed, seconds, start } of periods) {
    for (const { cell, labels, name } of unpackRows(packed, 'call', fun)) {
      // An abandoned call has run, so it is already counted.
      const refused = cell.losses?.refused ?? 0
      if (name !== fun || cell.count + refused === 0) continue
      if (isCallerEnd('call', labels.operation)) continue
      const caller = labels.program ?? labels.entry ?? '(unnamed)'
      const { calls = 0, failed = 0, last_at = 0 } = callers.get(caller) ?? {}
      callers.set(caller, {
        caller,
        calls: calls + cell.count + refused,
        failed: failed + (cell.failures ?? 0) + refused,
        last_at: Math.max(last_at, start + seconds),
      })
    }
  }
  return [...callers.values()].sort((a, b) => b.last_at - a.last_at).slice(0, CALLERS_MAX)
}
