/**
 * A group of small charts on a shared time axis, with a marker where each problem began. The data
 * can also be viewed as a table.
 */
import { useSignal } from '@preact/signals'
import { knownValues } from '../../../src/core/wire/monitoring/gap-display.ts'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type { Timeline } from '../../../src/core/wire/monitoring/management-history.ts'
import type { ListedChange } from '../../../src/core/wire/monitoring/management-work.ts'
import { useAnswer } from '../data/answer.ts'
import { Refusal } from '../data/api.ts'
import { faults, now } from '../data/fabric.ts'
import { everyMsOf, useChanges, type WorkScope } from '../data/work-changes.ts'
import { rangeQuery, rangeTitle } from '../range.ts'
import { clock, visible } from '../words.ts'
import { Chart } from './chart.tsx'
import { GapNotice } from './gap-notice.tsx'
import { knownPart } from './known-part.ts'
import { type Shown, shownOf, WORK_METRICS } from './metrics.ts'

const EVERY_MS = 10_000

interface ChartsProps {
  /** The scope of the timeline request, such as `node:ws://…`. */
  readonly scope: string
  readonly metrics: readonly string[]
  /** Each of these kinds of work gets a row of charts above those of the metrics. */
  readonly kinds?: readonly (keyof typeof WORK_METRICS)[]
  /** The problems whose start times are marked. Defaults to all faults. */
  readonly marked?: readonly Problem[]
  /** Only the changes that may have touched this work are marked. */
  readonly touched?: WorkScope
  /** The subheading, if the charts are a part of the page's charts of work. */
  readonly title?: string
}

export function Charts({
  kinds,
  marked = faults.value,
  metrics,
  scope,
  title,
  touched,
}: ChartsProps) {
  // Without metrics, the answer still says since when the history is known.
  const { answer, problem } = useAnswer(
    '/metrics/timeline',
    { query: { scope, metric: metrics.join() || 'calls_per_second', ...rangeQuery() } },
    EVERY_MS,
  ).value
  const isTable = useSignal(false)
  const changes = useChanges(rangeQuery(), touched)
  const timeline = answer && knownPart(answer.timeline)
  const shown = timeline && hasNumbers(timeline, metrics) ? timeline : undefined
  const common = { changes, marked, isTable: isTable.value }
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
      {kinds?.map((kind) => (
        <WorkRow key={kind} kind={kind} {...common} />
      ))}
      <GapNotice answer={shown} />
      {shown === undefined && metrics.length > 0 && (
        <p class="charts-wait faint">
          {timeline === undefined ? whyUnknown(problem) : 'There is no data for this time range.'}
        </p>
      )}
      {shown !== undefined && (
        <Row
          {...common}
          isLarge={title !== undefined}
          times={shown.times}
          step={shown.step_seconds}
          lines={metrics.map((one) => ({
            shown: shownOf(one),
            values: knownValues(shown, shown.series[one]),
          }))}
        />
      )}
    </section>
  )
}

interface CommonProps {
  readonly changes: readonly ListedChange[]
  readonly marked: readonly Problem[]
  readonly isTable: boolean
}

function WorkRow({ kind, ...common }: CommonProps & { readonly kind: keyof typeof WORK_METRICS }) {
  const range = rangeQuery()
  const query = { kind, ...range }
  const { answer, problem } = useAnswer('/work/series', { query }, everyMsOf(range)).value
  if (answer === undefined) return <p class="charts-wait faint">{whyUnknown(problem)}</p>
  const { operations, step_seconds: step, times } = answer
  const lines = (['per_second', 'failed_percent', 'p95_ms', 'level'] as const).map((measure) => {
    const series = operations.find((one) => one.operation === (measure === 'level' ? 'open' : ''))
    // A step without work has no row. Its counts are zero, but it has no share and no duration.
    const idle = measure === 'level' || measure === 'per_second' ? 0 : null
    const values = times.map(
      (time, at) => series?.all.values[measure]?.[at] ?? (time > answer.known_since ? idle : null),
    )
    return { shown: WORK_METRICS[kind][measure], values: knownValues(answer, values) }
  })
  return (
    <>
      <GapNotice answer={answer} />
      <Row {...common} {...{ lines, step, times }} />
    </>
  )
}

interface RowProps extends CommonProps {
  readonly isLarge?: boolean
  readonly times: readonly number[]
  readonly step: number
  readonly lines: readonly { readonly shown: Shown; readonly values: readonly (number | null)[] }[]
}

function Row({ isLarge, isTable, lines, ...shared }: RowProps) {
  if (isTable) return <ValuesTable lines={lines} {...shared} />
  return (
    <div class={isLarge ? `charts large of-${lines.length}` : 'charts'}>
      {lines.map((line, place) => (
        <Chart key={line.shown.title} isFirst={place === 0} {...line} {...shared} />
      ))}
    </div>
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

function ValuesTable({ lines, step, times }: Pick<RowProps, 'lines' | 'step' | 'times'>) {
  const every = Math.max(1, Math.ceil(times.length / TABLE_ROWS_MAX))
  return (
    <table>
      <thead>
        <tr>
          <th>Time</th>
          {lines.map(({ shown }) => (
            <th key={shown.title} class="num">
              {shown.title}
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
              {lines.map(({ shown, values }) => (
                <td key={shown.title} class="num">
                  {shown.write(values[i])}
                </td>
              ))}
            </tr>
          ))}
      </tbody>
    </table>
  )
}
