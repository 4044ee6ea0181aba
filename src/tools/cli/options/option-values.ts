/** Parsers for option values. An invalid value causes a usage error that says what was expected. */
import { InvalidArgumentError } from 'commander'
import { listedNames } from '../../../core/base/index.ts'

/** Collects the values of a repeatable option. */
export function collect(word: string, before: readonly string[] = []): readonly string[] {
  return [...before, word]
}

/**
 * Collects the names of a repeatable option. Each occurrence may list several names, as in `--locs
 * cpu,gpu`.
 */
export function collectNames(word: string, before: readonly string[] = []): readonly string[] {
  const names = listedNames(word)
  if (names.includes(''))
    throw new InvalidArgumentError('Expected a name, or several separated by commas.')
  return [...before, ...names]
}

/** Returns the trimmed value of an environment variable, or undefined if it is unset or empty. */
export function environmentText(name: string): string | undefined {
  return process.env[name]?.trim() || undefined
}

/**
 * Creates a parser for a numeric option.
 * @param expected A description of the valid values, for the usage error.
 */
export function numberParser(
  expected: string,
  isOne: (number: number) => boolean,
): (word: string) => number {
  return (word) => {
    const number = Number(word)
    if (word.trim() === '' || !isOne(number))
      throw new InvalidArgumentError(`Expected ${expected}.`)
    return number
  }
}

export const positiveInteger = numberParser(
  'a whole number of 1 or more',
  (number) => Number.isSafeInteger(number) && number >= 1,
)

/** Parses a duration in seconds. Zero is rejected because it would cause a busy loop. */
export const positiveSeconds = numberParser(
  'a number of seconds above 0',
  (number) => Number.isFinite(number) && number > 0,
)

const SECONDS_OF: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600 }

/** Converts a duration such as `90s`, `10m` or `2h` to seconds. */
export function timeSpan(word: string): number {
  const [, number, unit = ''] = /^([1-9]\d{0,8})([smh])$/.exec(word.trim()) ?? []
  if (number === undefined)
    throw new InvalidArgumentError('Expected a time such as 90s, 10m or 2h.')
  return Number(number) * (SECONDS_OF[unit] ?? 1)
}

/** Creates a parser that matches one of `choices`, ignoring case. */
export function anyCase(choices: readonly string[]): (word: string) => string {
  return (word) => {
    const choice = choices.find((one) => one.toLowerCase() === word.toLowerCase())
    if (choice === undefined)
      throw new InvalidArgumentError(`Allowed choices are ${choices.join(', ')}.`)
    return choice
  }
}
