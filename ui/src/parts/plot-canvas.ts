/**
 * Draws the lines and axes of a chart with uPlot. It is loaded when the first chart appears. uPlot
 * sets styles through the DOM only, which the page's content policy allows.
 */
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import { clock } from '../words.ts'

export interface PlotLine {
  readonly values: readonly (number | null)[]
  /** The name of a CSS variable. */
  readonly colour: string
}

export interface PlotData {
  readonly times: readonly number[]
  /** The time at the left edge. */
  readonly since: number
  readonly lines: readonly PlotLine[]
  readonly usual: { readonly low: number; readonly high: number } | null | undefined
  /** The scale reaches at least this far, so that noise does not look like trouble. */
  readonly least: number
  /** A value at which something is wrong. It is drawn as a dashed line. */
  readonly limit: number | undefined
  /** The axis shows values in units of this size. */
  readonly unit: number
}

export interface PlotEvents {
  /** Called with the index of the time under the pointer, or undefined when the pointer leaves. */
  onPoint(index: number | undefined): void
  onZoom(since: number, until: number): void
}

/** The room for the axes, in pixels. charts.css places the marks by the same numbers. */
const AXIS = { left: 40, bottom: 22, top: 8, right: 8 }
/** A time whose label would be cut off at the right edge gets none. */
const HALF_LABEL_WIDTH = 26
const FONT = '11px Inter, -apple-system, "Segoe UI", Roboto, "Liberation Sans", sans-serif'
const COMPACT = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 })

export class PlotCanvas {
  readonly #element: HTMLElement
  readonly #plot: uPlot
  readonly #resizes: ResizeObserver
  #data: PlotData

  /** The number of lines is fixed. Everything else can change with {@link show}. */
  constructor(element: HTMLElement, data: PlotData, events: PlotEvents) {
    this.#element = element
    this.#data = data
    this.#plot = new uPlot(this.#options(events), columnsOf(data), element)
    this.#resizes = new ResizeObserver(() => this.#plot.setSize(this.#size()))
    this.#resizes.observe(element)
  }

  show(data: PlotData): void {
    this.#data = data
    this.#plot.setData(columnsOf(data))
  }

  remove(): void {
    this.#resizes.disconnect()
    this.#plot.destroy()
  }

  #size() {
    return { width: this.#element.clientWidth, height: this.#element.clientHeight }
  }

  #colour(name: string): string {
    return getComputedStyle(this.#element).getPropertyValue(name)
  }

  #options({ onPoint, onZoom }: PlotEvents): uPlot.Options {
    const axis = {
      font: FONT,
      gap: 4,
      stroke: () => this.#colour('--ink-faint'),
      ticks: { show: false },
      grid: { stroke: () => this.#colour('--line'), width: 1 },
    }
    return {
      ...this.#size(),
      padding: [AXIS.top, AXIS.right, 0, 0],
      legend: { show: false },
      // All charts of a page follow the pointer, but only the one under it reports a drag.
      cursor: {
        y: false,
        drag: { setScale: false, dist: 6 },
        sync: {
          key: 'page',
          filters: { pub: (type) => type === 'mousemove' || type === 'mouseleave' },
        },
      },
      scales: {
        x: { range: () => [this.#data.since, this.#data.times.at(-1) ?? 0] },
        y: { range: (_plot, _min, max) => [0, 1.08 * this.#top(max)] },
      },
      axes: [
        {
          ...axis,
          size: AXIS.bottom,
          space: 84,
          values: (plot, times, _axis, _space, step) => timeLabels(plot, times, step),
        },
        {
          ...axis,
          size: AXIS.left,
          space: 24,
          values: (_plot, values) => values.map((value) => COMPACT.format(value)),
        },
      ],
      series: [
        {},
        ...this.#data.lines.map((_, index): uPlot.Series => {
          const colour = () => this.#colour(this.#data.lines[index]?.colour ?? '--ink')
          return {
            stroke: colour,
            width: 1.5,
            points: { show: false, filter: isolated, size: 4, fill: colour },
          }
        }),
      ],
      hooks: {
        drawClear: [(plot) => this.#drawReferences(plot)],
        setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)],
        setSelect: [
          (plot) => {
            const { left, width } = plot.select
            plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false)
            if (width > 0) onZoom(plot.posToVal(left, 'x'), plot.posToVal(left + width, 'x'))
          },
        ],
      },
    }
  }

  #top(max: number | null): number {
    const { least, unit, usual } = this.#data
    return Math.max(max ?? 0, least / unit, (usual?.high ?? 0) / unit)
  }

  /** Draws the usual range and the limit behind the lines. */
  #drawReferences(plot: uPlot): void {
    const { limit, unit, usual } = this.#data
    const { bbox, ctx } = plot
    const y = (value: number): number => plot.valToPos(value / unit, 'y', true)
    if (usual) {
      const thickness = 2 * devicePixelRatio
      ctx.fillStyle = this.#colour('--usual')
      ctx.fillRect(
        bbox.left,
        y(usual.high) - thickness,
        bbox.width,
        y(usual.low) - y(usual.high) + 2 * thickness,
      )
    }
    if (limit === undefined || y(limit) < bbox.top) return
    ctx.fillStyle = this.#colour('--warning-fill')
    for (let x = 0; x < bbox.width; x += 6 * devicePixelRatio)
      ctx.fillRect(bbox.left + x, Math.round(y(limit)), 3 * devicePixelRatio, devicePixelRatio)
  }
}

function columnsOf({ lines, times, unit }: PlotData): uPlot.AlignedData {
  return [[...times], ...lines.map(({ values }) => values.map((value) => value && value / unit))]
}

/** A value between two gaps has no line, so it gets a dot. */
function isolated(plot: uPlot, series: number): number[] {
  const values = Array.from<number | null | undefined>(plot.data[series] ?? [])
  const isGap = (index: number): boolean => typeof values[index] !== 'number'
  return [...values.keys()].filter((at) => !isGap(at) && isGap(at - 1) && isGap(at + 1))
}

function timeLabels(plot: uPlot, times: readonly number[], stepSeconds: number): string[] {
  const lastFitting = plot.width - AXIS.left - HALF_LABEL_WIDTH
  return times.map((time) => {
    if (plot.valToPos(time, 'x') > lastFitting) return ''
    const label = clock(time, Date.now() / 1000, stepSeconds < 60)
    return stepSeconds < 86_400 ? label : label.replace(/ ?00:00$/, '') || 'Today'
  })
}
