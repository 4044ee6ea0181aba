/** Asks the detectors' rule which change an effect has followed. */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkChange, WorkRow } from '../../../core/wire/index.ts'
import { type Comparison, type Link, workOf } from '../accounts/comparison.ts'
import { ownEntry } from '../accounts/entries.ts'
import { growthOf } from '../accounts/time.ts'
import type { Degradation, Symptom } from '../detectors/degradation.ts'
import {
  type FabricPast,
  harmlessRollouts,
  precedingChanges,
} from '../detectors/preceding-change.ts'

const SYMPTOMS: Readonly<Record<Link['measure'], Symptom>> = {
  time: 'time',
  held: 'time',
  failures: 'failures',
  open: 'age',
  running: 'age',
  rate: 'surged',
  size: 'bytes',
}

/** @param placed Has the rows of the link's work with all their labels. */
export function changeBefore(
  placed: Comparison,
  link: Link,
  since: number,
  past: FabricPast,
): WorkChange | undefined {
  const series = workOf(link.work)
  const hasStopped = link.measure === 'rate' && growthOf(link.amount) < 0
  const excess = placed
    .rowsOf(hasStopped ? 'before' : 'now', series)
    .map((row) => ({ labels: row.labels, weight: Math.max(0, excessOf(row, link)) }))
  const sum = excess.reduce((all, { weight }) => all + weight, 0)
  if (sum === 0) return undefined
  const at = since - placed.before.seconds
  const degradation: Degradation = {
    ...{ series, since, seenAt: [], scope: undefined, affected: 0, operations: 0 },
    symptom: hasStopped ? 'stopped' : SYMPTOMS[link.measure],
    levels: { now: link.amount.now, usual: link.amount.before },
    contributions: excess.map(({ labels, weight }) => ({ labels, weight: weight / sum })),
    spared: placed
      .rowsOf('before', series)
      .map(({ cell, labels }) => ({ at, labels, weight: cell.count })),
  }
  const harmless = harmlessRollouts(degradation, past.changes)
  return precedingChanges(degradation, past, since - WORK_INTERVAL_SECONDS, harmless)[0]
}

function excessOf(row: WorkRow, { amount, measure }: Link): number {
  const { bytes, count, failures, ms, openMs } = ownEntry(row).sums
  if (measure === 'rate') return count
  if (measure !== 'time' && measure !== 'failures' && measure !== 'size') return ms + openMs
  return { time: ms, failures, size: bytes }[measure] - count * amount.before
}
