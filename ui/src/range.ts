/**
 * The time range shared by all charts and histories. A fixed range does not advance with the clock,
 * and the browser's back button undoes its selection.
 */
import { computed } from '@preact/signals'
import { parameter, place } from './address.ts'
import { health, now } from './data/fabric.ts'
import { clock } from './words.ts'

export const RANGES = {
  '5m': ['5 min', 300, 'Last 5 minutes'],
  '15m': ['15 min', 900, 'Last 15 minutes'],
  '1h': ['1 h', 3_600, 'Last hour'],
  '3h': ['3 h', 10_800, 'Last 3 hours'],
  '24h': ['24 h', 86_400, 'Last 24 hours'],
  '7d': ['7 d', 604_800, 'Last 7 days'],
  '30d': ['30 d', 2_592_000, 'Last 30 days'],
} as const
export type RangeName = keyof typeof RANGES

export interface Range {
  /** The name of a preset range, or undefined for a fixed range from `since` to `until`. */
  readonly name: RangeName | undefined
  readonly since: number
  /**
   * The end of the range. It is undefined if the range extends to the current time, which includes
   * an end that is still in the future.
   */
  readonly until: number | undefined
}

export type RangeQuery = Readonly<Record<string, number | undefined>>

export const rangeName = computed<RangeName | undefined>(() => {
  // A map has no time axis, so a long range would mix faults that have ended into the present.
  const usual = place.value.path[0] === 'call-map' ? '5m' : '3h'
  if (Number(parameter('since')) > 0) return undefined
  const name = parameter('range') ?? usual
  return Object.hasOwn(RANGES, name) ? (name as RangeName) : usual
})

/** Returns the current range. Calling this does not subscribe the page to the clock. */
function range(): Range {
  const name = rangeName.value
  if (name !== undefined) return { name, since: now.peek() - RANGES[name][1], until: undefined }
  const until = Number(parameter('until'))
  return {
    name,
    since: Number(parameter('since')),
    until: until > 0 && until < now.peek() ? until : undefined,
  }
}

export function rangeTitle(): string {
  const { name, since, until } = range()
  if (name !== undefined) return RANGES[name][2]
  return `${clock(since, now.peek())} to ${until === undefined ? 'now' : clock(until, now.peek())}`
}

/**
 * Returns the query parameters for the range. A moving range is requested by its length, so that
 * the query stays the same as time passes.
 */
export function rangeQuery(): RangeQuery {
  const { name, since, until } = range()
  if (name === undefined) return { from: since, to: until }
  // If the node has only just started, show the last minutes in detail instead of hours without
  // data.
  const age = Math.max(RANGES['15m'][1], now.peek() - (health.peek()?.known_since ?? 0))
  const lengths = Object.values(RANGES).map(([, seconds]) => seconds)
  return {
    last: Math.min(RANGES[name][1], lengths.find((seconds) => seconds >= age) ?? RANGES[name][1]),
  }
}

/** The same for the history of measurements, which reaches back before the node's own start. */
export function wholeRangeQuery(): RangeQuery {
  const { name, since, until } = range()
  return name === undefined ? { from: since, to: until } : { last: RANGES[name][1] }
}

/** Whether the address names a range, or leaves it to the page. */
export function isRangeChosen(): boolean {
  return (parameter('range') ?? parameter('since')) !== undefined
}
