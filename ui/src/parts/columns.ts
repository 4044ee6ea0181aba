/** Derives a table column's heading and format from its name, whose suffix gives the unit. */
import { now } from '../data/fabric.ts'
import { amount, capitalized, clock, duration, megabytes, visible } from '../words.ts'

export interface Column {
  readonly heading: string
  /**
   * Formats a numeric value. It is undefined for columns without a unit, which hold text or other
   * values.
   */
  readonly write: ((value: number | null) => string) | undefined
  readonly isTime: boolean
}

const UNITS: readonly (readonly [
  end: RegExp,
  unit: string,
  write: (value: number | null) => string,
])[] = [
  [/_per_second$/, '/s', amount],
  [/_percent$/, ', %', amount],
  [/_bytes$/, ', MB', megabytes],
  [/_ms$/, ', ms', amount],
  [/_seconds$/, '', duration],
]

export function columnOf(name: string): Column {
  const isTime = /(?:^since|_since|_at)$/.test(name)
  const [end, unit, write] = UNITS.find(([ending]) => ending.test(name)) ?? [/_at$/, '', undefined]
  const words = visible(name.replace(end, '').replaceAll('_', ' '))
  return {
    heading: capitalized(words) + unit,
    write: isTime ? (value) => clock(value, now.value) : write,
    isTime,
  }
}
