/**
 * The grammar of the console. A step defines which words can come next, and what runs if the
 * command ends there. Parsing, `?` and Tab completion all use this grammar.
 */
import { nearestName } from '../../../core/telemetry/index.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import type { Format } from '../output/body-output.ts'
import { UsageError } from '../output/outcome.ts'
import { asWord, type LineWord } from './line.ts'

export interface Step {
  readonly words?: readonly StepWord[]
  /** A value, such as a name or a number, that can come next instead of a keyword. */
  readonly value?: StepValue
  /** Runs the command if it ends at this step. It is absent if more words are required. */
  readonly run?: (asked: Asked) => Promise<void>
}

export interface StepWord {
  readonly word: string
  /** The description that `?` shows. */
  readonly about: string
  /** Whether the keyword must be typed in full rather than abbreviated. */
  readonly isWhole?: boolean
  next(): Step | Promise<Step>
}

export interface StepValue {
  /** The description of the value in help and error messages, such as `a node`. */
  readonly what: string
  /** Returns the existing names, for completion. */
  names?(): Promise<readonly string[]>
  /** Prefixes to suggest for the value, such as `reason=`. */
  readonly beginnings?: readonly Suggestion[]
  next(text: string): Step | Promise<Step>
}

/** The context in which a console command runs. */
export interface Asked {
  /** A client whose requests are aborted by `signal`. */
  readonly client: MonitorClient
  readonly format: Format
  /** Whether the output passes through a line filter. */
  readonly isFiltered: boolean
  /** Aborted when the user presses Ctrl-C. */
  readonly signal: AbortSignal
  /** Whether to skip confirmation before a change (`--yes`). */
  readonly isSure: boolean
  /** Asks the user a yes/no question. It is set only in interactive sessions. */
  readonly confirm: ((question: string) => Promise<boolean>) | undefined
  readonly print: (text: string) => void
  /** Like `print`, but never uses the pager, because later output must not wait for a key press. */
  readonly printLive: (text: string) => void
}

export interface Suggestion {
  readonly text: string
  readonly about: string
}

/**
 * Follows `words` through the grammar and returns the step that they lead to.
 * @throws {UsageError} If a word is not valid at its position.
 */
export async function stepAfter(start: Step, words: readonly LineWord[]): Promise<Step> {
  let step = start
  for (const [index, word] of words.entries()) {
    const meant = word.isQuoted ? undefined : matchKeyword(step, word.text)
    if (meant !== undefined) step = await meant.next()
    else if (step.value !== undefined) step = await step.value.next(word.text)
    else throw unknown(step, word.text, textOf(words.slice(0, index)))
  }
  return step
}

/**
 * Parses a complete command and returns the function that runs it.
 * @throws {UsageError} If the command is incomplete. The message lists what can follow.
 */
export async function runOf(
  start: Step,
  words: readonly LineWord[],
): Promise<NonNullable<Step['run']>> {
  const step = await stepAfter(start, words)
  if (step.run !== undefined) return step.run
  const what = words.length === 0 ? 'It' : `'${textOf(words)}'`
  throw new UsageError(`${what} needs more: ${choicesOf(step)}.`)
}

/** Returns a step that requires a positive number. */
export function numberStep(then: (number: number) => Step): Step {
  return {
    value: {
      what: 'a number above 0',
      next(text) {
        const number = Number(text)
        if (number > 0 && Number.isFinite(number)) return then(number)
        throw new UsageError(`'${text}' is not a number above 0.`)
      },
    },
  }
}

/** Returns the completions of the partial word `part` at a step. */
export async function suggestionsFor(step: Step, part: string): Promise<readonly Suggestion[]> {
  const { value, words = [] } = step
  const names = (await value?.names?.()) ?? []
  return [
    ...words.map(({ about, word }) => ({ text: word, about })),
    ...names.map((name) => ({ text: asWord(name), about: '' })),
    ...(value?.beginnings ?? []),
  ].filter(({ text }) => text.startsWith(part))
}

/**
 * Finds the keyword that equals `text`, or else the only keyword that begins with it.
 * @throws {UsageError} If the abbreviation is ambiguous.
 */
function matchKeyword({ words = [] }: Step, text: string): StepWord | undefined {
  const exact = words.find(({ word }) => word === text)
  if (exact !== undefined) return exact
  const [first, ...others] = words.filter(({ isWhole, word }) => !isWhole && word.startsWith(text))
  if (others.length === 0) return first
  const all = [first, ...others].map((one) => one?.word).join(', ')
  throw new UsageError(`'${text}' can be ${all}: type more of it.`)
}

function unknown(step: Step, text: string, before: string): UsageError {
  const { words = [] } = step
  const place = before === '' ? 'The console has' : `After '${before}' there is`
  if (words.length === 0) return new UsageError(`${place} nothing more: '${text}' is too much.`)
  const nearest = nearestName(
    text,
    words.map(({ word }) => word),
  )
  const guess =
    nearest === undefined ? `Choose from ${choicesOf(step)}.` : `Did you mean '${nearest}'?`
  return new UsageError(`${place} no '${text}'. ${guess}`)
}

function choicesOf({ value, words = [] }: Step): string {
  return [...(value === undefined ? [] : [value.what]), ...words.map(({ word }) => word)].join(', ')
}

function textOf(words: readonly LineWord[]): string {
  return words.map(({ text }) => text).join(' ')
}
