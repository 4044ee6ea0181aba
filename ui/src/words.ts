/**
 * How numbers, times and names are written. Null is "not known" and reads `–`; zero is `0`, and
 * what rounds to it is not.
 */

const NONE = '–'
const SEPARATED = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 })
const TENTHS = new Intl.NumberFormat('en-US', {
  minimumFractionDigits: 1,
  maximumFractionDigits: 1,
})
const HUNDREDTHS = new Intl.NumberFormat('en-US', {
  minimumFractionDigits: 2,
  maximumFractionDigits: 2,
})
const WEEKDAY = new Intl.DateTimeFormat('en-GB', { weekday: 'short' })
const DAY = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' })
const NAME_CHARACTERS_MAX = 80
const WEEK_SECONDS = 7 * 86_400

type Known = number | null | undefined

export function whole(value: Known): string {
  return value === null || value === undefined ? NONE : SEPARATED.format(value)
}

/** Up to a thousand with a tenth. */
export function amount(value: Known): string {
  if (value === null || value === undefined) return NONE
  if (value === 0 || value >= 1_000) return SEPARATED.format(value)
  return value < 0.05 ? '< 0.1' : TENTHS.format(value)
}

/** Whole numbers as they are, all others as {@link amount}. */
export function plainNumber(value: Known): string {
  return Number.isInteger(value) ? whole(value) : amount(value)
}

export function percent(value: Known): string {
  if (value === null || value === undefined) return NONE
  if (value === 0) return '0'
  if (value >= 99.995) return SEPARATED.format(value)
  return value < 0.005 ? '< 0.01' : HUNDREDTHS.format(value)
}

export function megabytes(bytes: Known): string {
  if (bytes === null || bytes === undefined) return NONE
  return bytes > 0 && bytes < 2 ** 19 ? '< 1' : SEPARATED.format(bytes / 2 ** 20)
}

export function counted(
  count: number,
  one: string,
  many = one.endsWith('ss') ? `${one}es` : `${one}s`,
): string {
  return `${SEPARATED.format(count)} ${count === 1 ? one : many}`
}

/** Of several things: `Both`, `All 12`. */
export function allOf(count: number): string {
  return count === 2 ? 'Both' : `All ${whole(count)}`
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

const COLLATOR = new Intl.Collator('en', { numeric: true })

/**
 * For sorting: `web-2` comes before `web-10`. (`localeCompare` with options makes a collator of its
 * own for each pair.)
 */
export function compareNames(a: string, b: string): number {
  return COLLATOR.compare(a, b)
}

/**
 * `02:41`, `02:41:13`, `Wed 21:12`, `3 Jan 21:12`: the day only where it is not today.
 * @param at Unix seconds
 */
export function clock(at: Known, now: number, withSeconds = false): string {
  if (at === null || at === undefined) return NONE
  const date = new Date(at * 1000)
  const two = (value: number): string => String(value).padStart(2, '0')
  const time = `${two(date.getHours())}:${two(date.getMinutes())}${withSeconds ? `:${two(date.getSeconds())}` : ''}`
  if (date.toDateString() === new Date(now * 1000).toDateString()) return time
  return `${(Math.abs(now - at) < WEEK_SECONDS ? WEEKDAY : DAY).format(date)} ${time}`
}

/** `8 s`, `31 min`, `3 h 20 min`, `2 d 4 h`. */
export function duration(seconds: Known): string {
  if (seconds === null || seconds === undefined) return NONE
  const s = Math.max(0, Math.round(seconds))
  if (s < 60) return `${s} s`
  const minutes = Math.round(s / 60)
  if (minutes < 90) return `${minutes} min`
  const hours = Math.floor(minutes / 60)
  if (hours < 48) return `${hours} h${minutes % 60 > 0 && hours < 10 ? ` ${minutes % 60} min` : ''}`
  const days = Math.floor(hours / 24)
  return `${days} d${hours % 24 > 0 ? ` ${hours % 24} h` : ''}`
}

/**
 * What can stand beside a name without being a part of it: `us` is a word in `of us.`, and none in
 * `cluster`, `us-pay-1` or `us/payments`.
 */
const NAME_GOES_ON = {
  before: /[\p{L}\p{N}_./@-]$/u,
  after: /^(?:[\p{L}\p{N}_/@-]|[.:][\p{L}\p{N}])/u,
}

/** Where a name stands in a text as a whole word; -1: nowhere. */
export function wordAt(text: string, name: string, from = 0): number {
  if (name === '') return -1
  for (let at = text.indexOf(name, from); at >= 0; at = text.indexOf(name, at + 1)) {
    const isPart =
      NAME_GOES_ON.before.test(text.slice(Math.max(0, at - 2), at)) ||
      NAME_GOES_ON.after.test(text.slice(at + name.length, at + name.length + 3))
    if (!isPart) return at
  }
  return -1
}

/** The address of a caller without its port, which changes with each connection. */
export function machineOf(caller: string): string {
  return caller.replace(/^([\d.]+|\[[\da-f:]+\]):\d+$/i, '$1')
}

/** Text that another node sent, on one line and with its control characters visible. */
export function visible(text: string): string {
  return text.replace(
    /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u${character.codePointAt(0)?.toString(16).padStart(4, '0')}`,
  )
}

/** A name that another node sent: {@link visible}, and of bounded length. */
export function named(text: string): string {
  const line = visible(text)
  return line.length > NAME_CHARACTERS_MAX
    ? `${line.slice(0, NAME_CHARACTERS_MAX - 1).replace(/[\ud800-\udbff]$/, '')}…`
    : line
}
