/**
 * Formats numbers, times and names. Null means "unknown" and is shown as `–`. Only an exact zero is
 * shown as `0`, not a small value that would round to it.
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
/** Further away, a weekday could be taken for that of this week, or for today. */
const WEEKDAY_SECONDS = 2 * 86_400
/** Further away, a date needs its year. */
const YEARLESS_SECONDS = 180 * 86_400

type Known = number | null | undefined

export function whole(value: Known): string {
  return value === null || value === undefined ? NONE : SEPARATED.format(value)
}

/** Formats a number with one decimal below a thousand, and with none from there on. */
export function amount(value: Known): string {
  if (value === null || value === undefined) return NONE
  if (value === 0 || value >= 1_000) return SEPARATED.format(value)
  return value < 0.05 ? '< 0.1' : TENTHS.format(value)
}

/** Formats integers without decimals, and all other numbers like {@link amount}. */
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

/** Returns the words for all of `count` items, such as `Both` or `All 12`. */
export function allOf(count: number): string {
  return count === 2 ? 'Both' : `All ${whole(count)}`
}

/** Returns a list such as `a, b or c`. */
export function joined(items: readonly string[], word: 'and' | 'or'): string {
  return [items.slice(0, -1).join(', '), items.at(-1)].filter(Boolean).join(` ${word} `)
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

const COLLATOR = new Intl.Collator('en', { numeric: true })

/**
 * Compares names in natural order, so `web-2` comes before `web-10`. It uses a shared collator,
 * because `localeCompare` with options creates a new one for every comparison.
 */
export function compareNames(a: string, b: string): number {
  return COLLATOR.compare(a, b)
}

/**
 * Formats a time, such as `02:41`, `02:41:13`, `Wed 21:12` or `3 Jan 21:12`. The day is only
 * included if it is not today.
 *
 * @param at The time in Unix seconds.
 */
export function clock(at: Known, now: number, withSeconds = false): string {
  if (at === null || at === undefined) return NONE
  const date = new Date(at * 1000)
  const two = (value: number): string => String(value).padStart(2, '0')
  const time = `${two(date.getHours())}:${two(date.getMinutes())}${withSeconds ? `:${two(date.getSeconds())}` : ''}`
  if (date.toDateString() === new Date(now * 1000).toDateString()) return time
  if (Math.abs(now - at) > YEARLESS_SECONDS)
    return `${DAY.format(date)} ${date.getFullYear()} ${time}`
  return `${(Math.abs(now - at) < WEEKDAY_SECONDS ? WEEKDAY : DAY).format(date)} ${time}`
}

/** Formats a duration, such as `8 s`, `31 min`, `3 h 20 min` or `2 d 4 h`. */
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

/** Like {@link duration}, but precise enough for work that takes less than a second. */
export function elapsed(seconds: number): string {
  if (seconds < 1) return `${Math.max(0, Math.round(seconds * 1000))} ms`
  return seconds < 10 ? `${TENTHS.format(seconds)} s` : duration(seconds)
}

/**
 * Matches adjacent characters that make a name part of a longer word. For example, `us` is a whole
 * word in `of us.`, but not in `cluster`, `us-pay-1` or `us/payments`.
 */
const NAME_CONTINUATION = {
  before: /[\p{L}\p{N}_./@-]$/u,
  after: /^(?:[\p{L}\p{N}_/@-]|[.:][\p{L}\p{N}])/u,
}

/** Returns the position at which a name occurs in a text as a whole word, or -1 if it does not. */
export function wordAt(text: string, name: string, from = 0): number {
  if (name === '') return -1
  for (let at = text.indexOf(name, from); at >= 0; at = text.indexOf(name, at + 1)) {
    const isPart =
      NAME_CONTINUATION.before.test(text.slice(Math.max(0, at - 2), at)) ||
      NAME_CONTINUATION.after.test(text.slice(at + name.length, at + name.length + 3))
    if (!isPart) return at
  }
  return -1
}

/** Returns a caller's address without the port, which changes with every connection. */
export function machineOf(caller: string): string {
  return caller.replace(/^([\d.]+|\[[\da-f:]+\]):\d+$/i, '$1')
}

/**
 * Escapes the control characters in text that another node sent, so that they are visible and the
 * text stays on one line.
 */
export function visible(text: string): string {
  return text
    .replace(/\r?\n/g, '↵')
    .replace(
      /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
      (character) => `\\u${character.codePointAt(0)?.toString(16).padStart(4, '0')}`,
    )
}

/**
 * Formats a name that another node sent. It is escaped with {@link visible} and truncated to a
 * maximum length.
 */
export function named(text: string): string {
  const line = visible(text)
  return line.length > NAME_CHARACTERS_MAX
    ? `${line.slice(0, NAME_CHARACTERS_MAX - 1).replace(/[\ud800-\udbff]$/, '')}…`
    : line
}
