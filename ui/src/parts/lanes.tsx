/**
 * Shows the problems of the last 24 hours as bars on a shared time axis, so that it is easy to see
 * what happened first. Problems of the same kind share a row.
 */
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import { health, now } from '../data/fabric.ts'
import { clock, duration, whole } from '../words.ts'
import { plainly, problemPage } from './links.tsx'

const DAY_SECONDS = 86_400
const HOUR_SECONDS = 3_600

export function Lanes({ problems: known }: { readonly problems: readonly Problem[] }) {
  const end = now.value
  const problems = known.filter(({ until }) => (until ?? end) > end - DAY_SECONDS)
  if (problems.length === 0) return null
  // Start the axis near the first problem. On a full-day axis, the problems of the last hour would
  // be mere hairlines at the end.
  const first = Math.min(...problems.map(({ since }) => since))
  const hours = Math.ceil((end - first) / HOUR_SECONDS + 0.1)
  const length = Math.min(DAY_SECONDS, hours * HOUR_SECONDS)
  // Nothing is known about the time before the serving node started observing.
  const start = Math.max(end - length, Math.min(first, health.value?.known_since ?? 0))
  const kinds = [...Map.groupBy(problems, laneOf)]
    .map(([code, all]) => ({ code, all: all.toSorted((a, b) => b.since - a.since) }))
    .sort((a, b) => (a.all.at(-1)?.since ?? 0) - (b.all.at(-1)?.since ?? 0))
  return (
    <section>
      <div class="head">
        <h2>{length === DAY_SECONDS ? 'Last 24 hours' : `Since ${clock(start, end)}`}</h2>
        <span class="faint">the earliest is at the top</span>
      </div>
      <ul class="lanes">
        {kinds.map(({ all, code }) => (
          <Lane key={code} problems={all} start={start} end={end} />
        ))}
      </ul>
      <div class="axis lanes-axis" aria-hidden="true">
        {[0, 1, 2, 3].map((quarter) => (
          <span key={quarter}>{clock(start + (quarter * (end - start)) / 4, end)}</span>
        ))}
        <span>now</span>
      </div>
    </section>
  )
}

/** Problems of different queues, functions or topics never share a line, which has one name. */
function laneOf({ code, subjects }: Problem): string {
  const work = subjects.filter(({ kind }) => kind !== 'node' && kind !== 'cluster')
  return [code, ...work.map(({ id }) => id)].join(' ')
}

interface LaneProps {
  /** Problems of a single kind, newest first. */
  readonly problems: readonly Problem[]
  readonly start: number
  readonly end: number
}

function Lane({ end, problems, start }: LaneProps) {
  const [latest, ...others] = problems
  if (latest === undefined) return null
  const isSame =
    new Set(problems.map(({ subjects }) => subjects.map(({ id }) => id).join())).size === 1
  const at = (time: number): number =>
    Math.min(1, Math.max(0, (time - start) / (end - start))) * 100
  return (
    <li class="lane">
      <a href={problemPage(latest.id)} title={plainly(latest.summary)}>
        {headline(latest.summary)}
      </a>
      <span class="faint">
        {others.length > 0 && `${whole(problems.length)} ${isSame ? 'times' : 'alike'}`}
      </span>
      <div class="bar">
        {problems.map((problem) => {
          const { id, severity, since, summary, until, worst_severity: worst = severity } = problem
          const words = `${clock(since, end)}, ${until === null ? 'until now' : `for ${duration(until - since)}`}`
          return (
            <a
              key={id}
              class={`${worst} ${until === null ? '' : 'over'}`}
              href={problemPage(id)}
              title={`${words}: ${plainly(summary)}`}
              style={{ left: `${at(since)}%`, right: `${100 - at(until ?? end)}%` }}
            >
              <span class="unseen">{words}</span>
            </a>
          )
        })}
      </div>
    </li>
  )
}

/** Returns the first clause of a summary. The rest is shown on the problem's own page. */
function headline(summary: string): string {
  return plainly(summary.replace(/(?:[,;:] .*|\.)$/s, ''))
}
