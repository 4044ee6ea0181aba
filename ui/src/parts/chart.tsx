/**
 * One chart, with marks for the changes and problems of its time. Pointing at it shows the values,
 * and a drag over it chooses that time for the whole page.
 */
import { useSignal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type {
  ListedChange,
  WorkExample,
} from '../../../src/core/wire/monitoring/management-work.ts'
import { go, link } from '../address.ts'
import { now } from '../data/fabric.ts'
import { isDark } from '../preferences.ts'
import { clock, named, visible } from '../words.ts'
import { plainly, problemPage } from './links.tsx'
import type { Shown } from './metrics.ts'
import type { PlotCanvas, PlotData, PlotLine } from './plot-canvas.ts'
import { tracePage } from './work-evidence.tsx'

/** A latest value that is more steps old than this is not a value of now. */
const OLD_STEPS = 4
/** Changes that are closer than this share of the width have one mark. */
const MARK_SHARE = 0.015
/** The same for examples, whose marks are links and need more room. */
const EXAMPLE_SHARE = 0.05
const CHANGES_TOLD_MAX = 3

export interface ChartLine extends PlotLine {
  readonly label: string
}

interface ChartProps {
  readonly shown: Shown
  readonly times: readonly number[]
  readonly step: number
  /** The values of the whole, of which the caption shows the latest. */
  readonly values: readonly (number | null)[]
  /** If there are parts, they are drawn instead of the whole. */
  readonly parts?: readonly ChartLine[]
  /** Draws the whole too, because the usual range of a sum says nothing about its parts. */
  readonly isSum?: boolean
  readonly usual?: PlotData['usual']
  readonly changes: readonly ListedChange[]
  readonly marked: readonly Problem[]
  readonly examples?: readonly WorkExample[]
  /** The other charts have the same marks, and one set is enough for keys and screen readers. */
  readonly isFirst: boolean
}

export function Chart(props: ChartProps) {
  const { changes, isFirst, isSum, marked, parts = [], shown, step, times, usual, values } = props
  const { least = 1, limit, title, unit = 1, write } = shown
  const whole = { label: parts.length > 0 ? 'All' : '', values, colour: '--ink-quiet' }
  const lines = parts.length === 0 || (isSum && parts.length > 1) ? [whole, ...parts] : parts
  const since = (times[0] ?? 0) - step
  const until = times.at(-1) ?? 0
  const [canvas, at] = usePlot({ times, since, lines, usual, least, limit, unit }, step)
  const latestAt = values.findLastIndex((value) => value !== null)
  const isOld = at === undefined && latestAt >= 0 && latestAt < values.length - OLD_STEPS
  const value = values[at ?? latestAt]
  const share = (time: number): number => Math.min(1, (time - since) / (until - since))
  // What happened during the step that is still running is marked at the right edge.
  const isWithin = (time: number): boolean => time >= since && time <= until + 2 * step
  const marks = Map.groupBy(
    changes.filter((change) => isWithin(change.at)),
    (change) => Math.round(share(change.at) / MARK_SHARE),
  )
  // The slowest example comes last, and so takes the place.
  const examples = new Map(
    props.examples
      ?.toSorted((a, b) => (a.ms ?? 0) - (b.ms ?? 0))
      .map((one) => [Math.round(share(one.at) / EXAMPLE_SHARE), one]),
  )
  const time = at === undefined ? undefined : times[at]
  const near = Math.max(step, MARK_SHARE * (until - since))
  const known = values.filter((one) => one !== null)
  return (
    <figure class="chart">
      <figcaption>
        <span>
          {title}
          {usual && usual.high > 0 && (
            <small class="faint">{` usually ${[...new Set([write(usual.low), write(usual.high)])].join(' to ')}`}</small>
          )}
        </span>
        <b
          class={isOld ? 'faint' : toneOf(value, limit)}
          title={isOld ? `at ${clock(times[latestAt], now.value)}` : undefined}
        >
          {write(value)}
        </b>
      </figcaption>
      <div class="plot">
        <div
          ref={canvas}
          class="canvas"
          role="img"
          aria-label={`${title}: now ${write(values[latestAt])}, at most ${write(known.length > 0 ? Math.max(...known) : null)}`}
        />
        <div class="marks" aria-hidden={!isFirst}>
          {[...marks].map(([place, all]) => (
            <i
              key={place}
              class="change-mark"
              style={{ left: `${share(all[0]?.at ?? 0) * 100}%` }}
            />
          ))}
          {[...examples].map(([place, example]) => (
            <a
              key={place}
              class="example-mark"
              href={tracePage(example)}
              tabIndex={-1}
              title={`Example trace: ${example.ms === null ? 'failed' : `${example.ms} ms`}`}
              style={{ left: `${share(example.at) * 100}%` }}
            >
              <span class="unseen">Example trace</span>
            </a>
          ))}
          {marked
            .filter((problem) => isWithin(problem.since))
            .map(({ id, severity, since: began, summary, worst_severity: worst = severity }) => (
              <a
                key={id}
                class={`mark ${worst}`}
                href={problemPage(id)}
                title={plainly(summary)}
                tabIndex={isFirst ? undefined : -1}
                style={{ left: `${share(began) * 100}%` }}
              >
                <span class="unseen">{plainly(summary)}</span>
              </a>
            ))}
        </div>
        {time !== undefined && (
          <div class={`readout ${share(time) > 0.5 ? 'left' : ''}`}>
            <div class="faint">{clock(time, now.value, step < 60)}</div>
            {lines.map(({ colour, label, values: all }) => (
              <div key={label} class="value">
                <Swatch colour={colour} />
                <bdi>{named(label)}</bdi>
                <b>{write(all[at ?? 0])}</b>
              </div>
            ))}
            {changes
              .filter((change) => Math.abs(change.at - time) <= near)
              .slice(0, CHANGES_TOLD_MAX)
              .map(({ at: when, summary }) => (
                <div key={`${when} ${summary}`} class="changed">
                  {visible(summary)}
                </div>
              ))}
          </div>
        )}
      </div>
    </figure>
  )
}

/** @param colour The name of a CSS variable. */
export function Swatch({ colour }: { readonly colour: string }) {
  return <i class="swatch" style={{ background: `var(${colour})` }} />
}

/** Returns the element to draw in, and the index of the time under the pointer. */
function usePlot(data: PlotData, step: number) {
  const element = useRef<HTMLDivElement>(null)
  const plot = useRef<PlotCanvas | undefined>(undefined)
  const latest = useRef({ data, step })
  latest.current = { data, step }
  const at = useSignal<number | undefined>(undefined)
  useEffect(() => {
    let isRemoved = false
    void import('./plot-canvas.ts').then(
      ({ PlotCanvas: Canvas }) => {
        if (isRemoved || element.current === null) return
        plot.current = new Canvas(element.current, latest.current.data, {
          onPoint: (index) => (at.value = index),
          onZoom: (since, until) => zoom(since, until, latest.current.step),
        })
      },
      () => {
        if (element.current !== null)
          element.current.textContent = 'This chart could not be loaded. Reload the dashboard.'
      },
    )
    return () => {
      isRemoved = true
      plot.current?.remove()
      plot.current = undefined
    }
  }, [data.lines.length, isDark.value])
  // Pointing renders the chart again, which must not redraw the canvas.
  useEffect(
    () => plot.current?.show(data),
    [data.times, data.lines.map(({ colour }) => colour).join()],
  )
  return [element, at.value] as const
}

function zoom(since: number, until: number, step: number): void {
  if (until - since < 2 * step) return
  go(link(null, { range: null, since: `${Math.floor(since)}`, until: `${Math.ceil(until)}` }))
}

function toneOf(value: number | null | undefined, limit: number | undefined): string | undefined {
  return limit !== undefined && (value ?? 0) >= limit ? 'warn' : undefined
}
