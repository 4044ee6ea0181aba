/**
 * Limits the time before a rollout to the work of the previous release. Otherwise the fault of a
 * release that was rolled back would count as usual, and excuse the same fault in the next one.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkChange } from '../../../core/wire/index.ts'
import { BASELINE_OPERATIONS_MIN } from '../detectors/baselines.ts'
import type { Period } from '../investigation/sources.ts'
import { countOf, isExecuted, keyOf, type Rollout, type RolloutHistory } from './rollout.ts'

const BASELINE_INTERVALS_MIN = 3

/**
 * Leaves out whole intervals, because backlogs and lost calls do not name the release that caused
 * them. If the previous release has hardly worked alone, the history stays as it is.
 */
export function withoutEarlierReleases(rollout: Rollout): RolloutHistory {
  const { firstAt, history, previous, release } = rollout
  const earlier = earlierReleases(rollout)
  const past = history.rows.filter(({ at }) => at < firstAt)
  const times = past.filter(({ labels }) => earlier.has(labels.release)).map(({ at }) => at)
  const omitted = new Set(times)
  const kept = past.filter(
    (row) => !omitted.has(row.at) && row.labels.release === previous && isExecuted(row),
  )
  const isEnough =
    countOf(kept) >= BASELINE_OPERATIONS_MIN &&
    new Set(kept.map(({ at }) => at)).size >= BASELINE_INTERVALS_MIN
  if (omitted.size === 0 || !isEnough) return history
  // A rollback brings no new code, so it explains a later fault no better than any other start.
  const isRollback = ({ at, kind, labels }: WorkChange): boolean =>
    kind === 'release' && labels.release === previous && at > (kept[0]?.at ?? at)
  return {
    ...history,
    omitted,
    rows: history.rows.filter(
      ({ at, labels }) =>
        !omitted.has(at) && (labels.release === release || !earlier.has(labels.release)),
    ),
    changes: history.changes
      .filter(({ at, labels }) => at >= firstAt || !earlier.has(labels.release))
      .map((change) => (isRollback(change) ? { ...change, kind: 'start' } : change)),
  }
}

/** Returns the time from the first to the last interval that is left out. */
export function omittedPeriod({ omitted }: RolloutHistory): Period | undefined {
  if (omitted === undefined) return undefined
  return { since: Math.min(...omitted), until: Math.max(...omitted) + WORK_INTERVAL_SECONDS }
}

/**
 * Returns the releases of the same service that the previous one has replaced. An earlier rollout
 * of the checked release can be among them.
 */
function earlierReleases(rollout: Rollout): ReadonlySet<string | undefined> {
  const { firstAt, history, previous, release } = rollout
  const executed = history.rows.filter((row) => isExecuted(row) && row.cell.count > 0)
  const service = new Set(
    executed.filter((row) => rollout.isOfEither(row.labels.release)).map(keyOf),
  )
  const previousAt =
    executed.findLast(({ at, labels }) => at <= firstAt && labels.release === previous)?.at ?? 0
  const others = executed.filter(({ at, labels }) =>
    labels.release === release ? at < firstAt : labels.release !== previous,
  )
  const replaced = [...Map.groupBy(others, ({ labels }) => labels.release)].filter(
    ([name, rows]) =>
      name !== undefined &&
      rows.some((row) => service.has(keyOf(row))) &&
      rows.every(({ at }) =>
        name === release ? at + WORK_INTERVAL_SECONDS < previousAt : at <= previousAt,
      ),
  )
  return new Set(replaced.map(([name]) => name))
}
