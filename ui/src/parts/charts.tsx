/**
 * A group of small charts on a shared time axis, with a marker where each problem began. The data
 * can also be viewed as a table.
 */
import { useSignal } from '@preact/signals'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type { Timeline } from '../../../src/core/wire/monitoring/management-history.ts'
import { useAnswer } from '../data/answer.ts'
import { Refusal } from '../data/api.ts'
import { faults, now } from '../data/fabric.ts'
import { useChanges, type WorkScope } from '../data/work-changes.ts'
import { rangeQuery, rangeTitle } from '../range.ts'
import { clock, visible } from '../words.ts'
import { Chart } from './chart.tsx'
import { knownPart } from './known-part.ts'
import { shownOf } from './metrics.ts'

const EVERY_MS = 10_000

interface ChartsProps {
  /** The scope of the timeline request, such as `node:ws://…`. */
  readonly scope: string
  readonly metrics: readonly string[]
  /** The problems whose start times are marked. Defaults to all faults. */
  readonly marked?: readonly Problem[]
  /** Only the changes that may have touched this work are marked. */
  readonly touched?: WorkScope
  /** The subheading, if the charts are a part of the page's charts of work. */
  readonly title?: string
}

export function Charts({ marked = faults.value, metrics, scope, title, touched }: ChartsProps) {
  const { answer, problem } = useAnswer(
    '/metrics/timeline',
    { query: { scope, metric: metrics.join(), ...rangeQuery() } },
    EVERY_MS,
  ).value
  const isTable = useSignal(false)
  const changes = useChanges(rangeQuery(), touched)
  const timeline = answer && knownPart(answer.timeline)
  const shown = timeline && hasNumbers(timeline, metrics) ? timeline : undefined
  return (
    <section class={title === undefined ? undefined : 'operation'}>
      <div class="head">
        {title === undefined ? <h2>{rangeTitle()}</h2> : <h3>{title}</h3>}
        {timeline !== undefined && timeline !== answer?.timeline && (
          <span class="faint">{`known since ${clock(timeline.known_since, now.value)}`}</span>
        )}
        <button
          type="button"
          class="end"
          aria-pressed={isTable.value}
          onClick={() => (isTable.value = !isTable.value)}
        >
          {isTable.value ? 'As charts' : 'As a table'}
        </button>
      </div>
      {shown === undefined && (
        <p class="charts-wait faint">
          {timeline === undefined ? whyUnknown(problem) : 'There is no data for this time range.'}
        </p>
      )}
      {shown !== undefined && isTable.value && <ValuesTable timeline={shown} metrics={metrics} />}
      {shown !== undefined && !isTable.value && (
        <div class={title === undefined ? 'charts' : `charts large of-${metrics.length}`}>
          {metrics.map((metric, place) => (
            <Chart
              key={metric}
              isFirst={place === 0}
              shown={shownOf(metric)}
              times={shown.times}
              step={shown.step_seconds}
              values={shown.series[metric] ?? []}
              changes={changes}
              marked={marked}
            />
          ))}
        </div>
      )}
    </section>
  )
}

/** Explains why there is no data. Returns an empty string while the first response is pending. */
export function whyUnknown(problem: Error | undefined): string {
  if (problem === undefined) return ''
  if (problem instanceof Refusal && problem.status === 404) return 'There is no data.'
  return `Could not load the data: ${visible(problem.message)}.`
}

function hasNumbers({ series }: Timeline, metrics: readonly string[]): boolean {
  return metrics.some((metric) => series[metric]?.some((value) => value !== null))
}

const TABLE_ROWS_MAX = 60

function ValuesTable({
  metrics,
  timeline,
}: {
  readonly timeline: Timeline
  readonly metrics: readonly string[]
}) {
  const { series, step_seconds: step, times } = timeline
  const every = Math.max(1, Math.ceil(times.length / TABLE_ROWS_MAX))
  return (
    <table>
      <thead>
        <tr>
          <th>Time</th>
          {metrics.map((metric) => (
            <th key={metric} class="num">
              {shownOf(metric).title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {times
          .map((time, i) => ({ time, i }))
          .filter(({ i }) => (times.length - 1 - i) % every === 0)
          .reverse()
          .map(({ i, time }) => (
            <tr key={time}>
              <td>{clock(time, now.value, step * every < 60)}</td>
              {metrics.map((metric) => (
                <td key={metric} class="num">
                  {shownOf(metric).write(series[metric]?.[i])}
                </td>
              ))}
            </tr>
          ))}
      </tbody>
    </table>
  )
}
