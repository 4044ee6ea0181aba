/**
 * Extends the charts of calls to the time before this node sampled them. The samples begin at the
 * node's start and last for a day, but the history of measurements survives restarts for 30 days.
 */

import { mergeCells } from '../../../core/telemetry/index.ts'
import type { Timeline, WorkNumbers } from '../../../core/wire/index.ts'
import type { TimeRange } from '../../../observe/http-api/index.ts'
import { joinGaps } from '../work/gap-list.ts'
import { knownSeconds, type SteppedWork } from '../work/work-lines.ts'
import { numbersOf } from '../work/work-numbers.ts'

const MEASURES: ReadonlyMap<string, (numbers: WorkNumbers) => number | null> = new Map([
  ['calls_per_second', (numbers: WorkNumbers): number | null => numbers.per_second],
  ['failed_percent', (numbers) => numbers.failed_percent],
  ['p95_ms', (numbers) => numbers.p95_ms],
])
const SAMPLED_SECONDS = 86_400

/** @param callsIn Returns the measured calls of the timeline's scope. */
export async function withEarlierCalls(
  timeline: Timeline,
  now: number,
  callsIn: (range: TimeRange) => Promise<SteppedWork>,
): Promise<Timeline> {
  const { series, step_seconds: step, times } = timeline
  const sampledSince = Math.max(timeline.known_since, now - SAMPLED_SECONDS)
  const [first = sampledSince] = times
  const metrics = Object.keys(series)
  if (first >= sampledSince || !metrics.some((metric) => MEASURES.has(metric))) return timeline
  const work = await callsIn({ since: first - step, until: sampledSince })
  if (!work.steps.some(([start]) => start + work.step <= sampledSince)) return timeline

  const points = times.map((end) =>
    end > sampledSince || end <= work.knownSince
      ? undefined
      : numbersBetween(work, end - step, end),
  )
  const extended = (metric: string) =>
    (series[metric] ?? []).map((value, index) => {
      const numbers = points[index]
      return value ?? (numbers && MEASURES.get(metric)?.(numbers)) ?? null
    })
  return {
    ...timeline,
    // Programs rely on the zeros of this path, so it is the dashboard that leaves them out.
    ...joinGaps(work),
    known_since: Math.min(timeline.known_since, work.knownSince),
    series: Object.fromEntries(metrics.map((metric) => [metric, extended(metric)])),
  }
}

/** Adds up the steps that overlap a range, which may be shorter or longer than a step. */
function numbersBetween(work: SteppedWork, from: number, to: number): WorkNumbers | undefined {
  const since = Math.floor(from / work.step) * work.step
  const until = Math.min(work.until, Math.ceil(to / work.step) * work.step)
  if (until <= since) return undefined
  const cells = work.steps
    .filter(([start]) => start >= since && start < until)
    .flatMap(([, rows]) => rows.filter(({ labels }) => labels.operation === undefined))
    .map(({ cell }) => cell)
  return numbersOf(mergeCells(cells), knownSeconds(since, until, work.knownSince))
}
