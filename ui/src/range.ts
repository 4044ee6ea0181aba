/** The time range of all charts and histories. A fixed one does not go on; "back" undoes it. */
import { computed } from '@preact/signals'
import { parameter, place } from './address.ts'
import { health, now } from './data/fabric.ts'
import { clock } from './words.ts'

export const RANGES = {
  '15m': ['15 min', 900, 'Last 15 minutes'],
  '1h': ['1 h', 3_600, 'Last hour'],
  '3h': ['3 h', 10_800, 'Last 3 hours'],
  '24h': ['24 h', 86_400, 'Last 24 hours'],
} as const
export type RangeName = keyof typeof RANGES
const DEFAULT: RangeName = '3h'

export interface Range {
  /** Undefined: from `since` to `until`. */
  readonly name: RangeName | undefined
  readonly since: number
  /** Undefined: now, whenever that is; also for a time that is still to come. */
  readonly until: number | undefined
}

export const rangeName = computed<RangeName | undefined>(() => {
  place.value
  if (Number(parameter('since')) > 0) return undefined
  const name = parameter('range') ?? DEFAULT
  return Object.hasOwn(RANGES, name) ? (name as RangeName) : DEFAULT
})

/** Where the range begins now. Reading it does not make a page follow the clock. */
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
 * Members of a question about a range: a moving one is asked by its length, so that the question
 * stays the same.
 */
export function rangeQuery(): Readonly<Record<string, number | undefined>> {
  const { name, since, until } = range()
  if (name === undefined) return { from: since, to: until }
  // Of a node that has just started, minutes are shown in detail rather than hours in which nothing
  // is known.
  const age = now.peek() - (health.peek()?.known_since ?? 0)
  const lengths = Object.values(RANGES).map(([, seconds]) => seconds)
  return {
    last: Math.min(RANGES[name][1], lengths.find((seconds) => seconds >= age) ?? RANGES[name][1]),
  }
}
