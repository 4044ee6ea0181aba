/**
 * Parsers for the values of options. An invalid value is a usage error that says what was expected.
 */
import { InvalidArgumentError } from 'commander'
import { listedNames } from '../../base/index.ts'

/** For a repeatable option. */
export function collect(word: string, before: readonly string[] = []): readonly string[] {
  return [...before, word]
}

/** For names in a repeatable option, which may also have several at a time: `--locs cpu,gpu`. */
export function collectNames(word: string, before: readonly string[] = []): readonly string[] {
  const names = listedNames(word)
  if (names.includes(''))
    throw new InvalidArgumentError('Expected a name, or several separated by commas.')
  return [...before, ...names]
}

/** A variable of the environment without surrounding blanks; undefined if it is empty. */
export function environmentText(name: string): string | undefined {
  return process.env[name]?.trim() || undefined
}

/**
 * A parser of numbers.
 * @param expected in words, for the usage error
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

/** A duration in seconds; 0 would cause a busy loop. */
export const positiveSeconds = numberParser(
  'a number of seconds above 0',
  (number) => Number.isFinite(number) && number > 0,
)

const SECONDS_OF: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600 }

/** `90s`, `10m` or `2h`, as seconds. */
export function timeSpan(word: string): number {
  const [, number, unit = ''] = /^([1-9]\d{0,8})([smh])$/.exec(word.trim()) ?? []
  if (number === undefined)
    throw new InvalidArgumentError('Expected a time such as 90s, 10m or 2h.')
  return Number(number) * (SECONDS_OF[unit] ?? 1)
}

/** For options whose choices ignore case. */
export function anyCase(choices: readonly string[]): (word: string) => string {
  return (word) => {
    const choice = choices.find((one) => one.toLowerCase() === word.toLowerCase())
    if (choice === undefined)
      throw new InvalidArgumentError(`Allowed choices are ${choices.join(', ')}.`)
    return choice
  }
}
