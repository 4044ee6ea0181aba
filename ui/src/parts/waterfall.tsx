/** Draws the rows of a trace as bars on a time axis. */
import {
  type TraceRow,
  traceRowDetails,
  traceRowTitle,
} from '../../../src/core/wire/monitoring/trace-rows.ts'
import { amount, named, visible } from '../words.ts'

interface WaterfallProps {
  readonly rows: readonly TraceRow[]
  /** The length of the axis, which two traces share if they stand beside each other. */
  readonly axisMs: number
}

/** Deeper rows would leave no room for their names. */
const INDENTS_MAX = 8

export function Waterfall({ axisMs, rows }: WaterfallProps) {
  const start = startOf(rows)
  return (
    <div class="waterfall">
      <ul class="lanes">
        {rows.map((row, at) => {
          const left = ((row.started_at - start) * 1000 * 100) / axisMs
          const placeOf = (widthMs: number) => ({
            left: `${left}%`,
            right: `${100 - left - Math.max(0.3, (widthMs / axisMs) * 100)}%`,
          })
          const ms = row.repeats?.total_ms ?? row.duration_ms
          const details = traceRowDetails(row)
          return (
            <li key={at} class="lane timed">
              <span style={{ paddingLeft: `${Math.min(row.depth, INDENTS_MAX) * 12}px` }}>
                <RowName row={row} />
                {row.error !== '' && <span class="crit"> failed</span>}
                {details !== '' && <div class="faint">{visible(details)}</div>}
              </span>
              <div class="bar" title={visible(row.error)}>
                {row.repeats && <i class="waited" style={placeOf(row.duration_ms)} />}
                <i
                  class={row.error === '' ? '' : 'critical'}
                  style={placeOf(Math.min(ms, row.duration_ms))}
                />
              </div>
              <span class="num">{`${amount(ms)} ms`}</span>
            </li>
          )
        })}
      </ul>
      <div class="axis lanes-axis timed-axis" aria-hidden="true">
        <span>0</span>
        <span>{`${amount(axisMs)} ms`}</span>
      </div>
    </div>
  )
}

export function RowName({ row }: { readonly row: TraceRow }) {
  return (
    <>
      <bdi>{row.summary || row.repeats ? visible(traceRowTitle(row)) : named(row.name)}</bdi>
      <span class="faint">{` on ${named(row.node_name)}`}</span>
    </>
  )
}

/** Returns the time from the start of the first row to the end of the last one. */
export function lengthMsOf(rows: readonly TraceRow[]): number {
  const start = startOf(rows)
  return Math.max(1e-3, ...rows.map((row) => (row.started_at - start) * 1000 + row.duration_ms))
}

function startOf(rows: readonly TraceRow[]): number {
  return Math.min(...rows.map((row) => row.started_at))
}
