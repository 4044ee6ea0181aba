/**
 * A single chart. Dragging across it selects that time range for the whole page.
 *
 * Lines are drawn in a 1000 x 100 box that is stretched to fit the available space. Only text and
 * markers have a fixed size.
 */
import type { Signal } from '@preact/signals'
import type { Problem, Timeline } from '../../../src/wire/monitoring/management.ts'
import { go, link } from '../address.ts'
import { now } from '../data/fabric.ts'
import { clock } from '../words.ts'
import { plainly, problemPage } from './links.tsx'
import { shownOf } from './metrics.ts'
import { useWidth } from './width.ts'

/**
 * The latest value only counts as stale if it is more than this many steps old, because the last
 * few steps may be incomplete.
 */
const OLD_STEPS = 4
/** The width of a time label on the axis, including spacing, in pixels. */
const LABEL_WIDTH = 40

interface ChartProps {
  readonly metric: string
  readonly timeline: Timeline
  readonly marked: readonly Problem[]
  /**
   * Whether this is the first chart of its group. All charts have the same markers, so only the
   * first exposes them to the keyboard and to screen readers.
   */
  readonly isFirst: boolean
  /** The position of the pointer, as an index into `times`. */
  readonly at: Signal<number | undefined>
  /** The index at which the current drag began. */
  readonly from: Signal<number | undefined>
}

export function Chart({
  at,
  from,
  isFirst,
  marked,
  metric,
  timeline: { series, step_seconds: step, times },
}: ChartProps) {
  const [axis, width] = useWidth<HTMLDivElement>()
  const { least = 1, limit, title, write } = shownOf(metric)
  const values = series[metric] ?? []
  const known = values.filter((value) => value !== null)
  const top = Math.max(...known, least)
  const start = times[0] ?? now.value
  const end = times.at(-1) ?? now.value
  const x = (time: number): number => ((time - start) / Math.max(1, end - start)) * 1000
  const picked = at.value === undefined ? undefined : times[at.value]
  const latestAt = values.findLastIndex((value) => value !== null)
  const latest = values[latestAt]
  // The last value from a node that is down must not be presented as current.
  const isOld = at.value === undefined && latestAt >= 0 && latestAt < values.length - OLD_STEPS
  const shown = at.value === undefined ? latest : values[at.value]
  const marks = marked.filter(({ since }) => since >= start && since <= end)
  const chosen =
    from.value === undefined || at.value === undefined
      ? undefined
      : [from.value, at.value].sort((a, b) => a - b)
  const [left, right] = (chosen ?? []).map((i) => x(times[i] ?? start) / 10)

  const point = (event: PointerEvent): void => {
    const box = (event.currentTarget as Element).getBoundingClientRect()
    at.value = Math.max(
      0,
      Math.min(
        times.length - 1,
        Math.round(((event.clientX - box.left) / box.width) * (times.length - 1)),
      ),
    )
  }
  const press = (event: PointerEvent): void => {
    if (
      event.button !== 0 ||
      event.pointerType !== 'mouse' ||
      (event.target as Element).closest('a') !== null
    )
      return
    ;(event.currentTarget as Element).setPointerCapture(event.pointerId)
    from.value = at.value
  }
  const release = (): void => {
    from.value = undefined
    const [first, last] = (chosen ?? []).map((i) => times[i])
    if (first === undefined || last === undefined || last - first < 2 * step) return
    go(
      link(null, { range: null, since: String(Math.floor(first)), until: String(Math.ceil(last)) }),
    )
  }
  return (
    <figure class="chart">
      <figcaption>
        <span>{title}</span>
        <b
          class={isOld ? 'faint' : toneOf(shown, limit)}
          title={isOld ? `at ${clock(times[latestAt], now.value)}` : undefined}
        >
          {write(shown)}
        </b>
      </figcaption>
      <div
        class="plot"
        onPointerMove={point}
        onPointerLeave={() => (at.value = undefined)}
        onPointerDown={press}
        onPointerUp={release}
      >
        <span class="top-value">{known.length > 0 ? write(top) : ''}</span>
        <svg
          viewBox="0 0 1000 100"
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title}: now ${write(latest)}, at most ${write(known.length > 0 ? Math.max(...known) : null)}`}
        >
          {limit !== undefined && limit < top && (
            <path class="limit" d={`M0 ${100 - (limit / top) * 100}H1000`} />
          )}
          <path d={lineOf(times, values, x, top)} />
        </svg>
        <div aria-hidden={!isFirst}>
          {marks.map(({ id, severity, since, summary }) => (
            <a
              key={id}
              class={`mark ${severity}`}
              href={problemPage(id)}
              title={plainly(summary)}
              tabIndex={isFirst ? undefined : -1}
              style={{ left: `${x(since) / 10}%` }}
            >
              <span class="unseen">{plainly(summary)}</span>
            </a>
          ))}
        </div>
        {left !== undefined && right !== undefined && (
          <i class="chosen" style={{ left: `${left}%`, width: `${right - left}%` }} />
        )}
        {picked !== undefined && <i class="cross" style={{ left: `${x(picked) / 10}%` }} />}
      </div>
      <div ref={axis} class="axis" aria-hidden="true">
        <span>{clock(start, now.value)}</span>
        {labelled(marks, ({ since }) => (x(since) / 1000) * width, width).map(({ id, since }) => (
          <span key={id} class="at" style={{ left: `${x(since) / 10}%` }}>
            {clock(since, now.value)}
          </span>
        ))}
        <span>{now.value - end < 3 * step ? 'now' : clock(end, now.value)}</span>
      </div>
    </figure>
  )
}

function toneOf(value: number | null | undefined, limit: number | undefined): string | undefined {
  return limit !== undefined && (value ?? 0) >= limit ? 'warn' : undefined
}

/**
 * Returns the critical problems whose time labels fit on the axis without overlapping its end
 * labels or each other.
 *
 * @param at Returns the position of a problem on the axis, in pixels.
 */
function labelled(
  marks: readonly Problem[],
  at: (problem: Problem) => number,
  width: number,
): readonly Problem[] {
  let last = LABEL_WIDTH / 2
  return marks
    .filter(({ severity }) => severity === 'critical')
    .sort((a, b) => a.since - b.since)
    .filter((problem) => {
      const fits = at(problem) - last > LABEL_WIDTH && at(problem) < width - LABEL_WIDTH
      if (fits) last = at(problem)
      return fits
    })
}

/**
 * Returns the SVG path for a series. Missing values leave a gap in the line, and an isolated value
 * is drawn as a dot.
 */
function lineOf(
  times: readonly number[],
  values: readonly (number | null)[],
  x: (time: number) => number,
  top: number,
): string {
  let path = ''
  let isDrawing = false
  values.forEach((value, i) => {
    if (value !== null)
      path += `${isDrawing ? 'L' : 'M'}${x(times[i] ?? 0).toFixed(1)} ${(100 - (value / top) * 100).toFixed(1)}${isDrawing ? '' : 'h0'}`
    isDrawing = value !== null
  })
  return path
}
