/** A helper for the time series that charts and sparklines draw. */
import type { Timeline } from '../../../src/core/wire/monitoring/management-history.ts'

/** Removes the part of a timeline from before the serving node started observing. */
export function knownPart(timeline: Timeline): Timeline {
  const { known_since: since, series, step_seconds: step, times } = timeline
  const first = times.findIndex((time) => time + step > since)
  if (first <= 0) return timeline
  return {
    ...timeline,
    times: times.slice(first),
    series: Object.fromEntries(
      Object.entries(series).map(([name, values]) => [name, values.slice(first)]),
    ),
  }
}
