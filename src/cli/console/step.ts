/**
 * The grammar of the console: a step says which words can follow, and what runs when nothing does.
 * Reading a command, `?` and Tab all go by it.
 */
import { nearestName } from '../../telemetry/index.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import type { Format } from '../output/body-output.ts'
import { UsageError } from '../output/outcome.ts'
import { asWord, type LineWord } from './line.ts'

export interface Step {
  readonly words?: readonly StepWord[]
  /** What can follow in place of a word: a name, a number. */
  readonly value?: StepValue
  /** Undefined: something has to follow. */
  readonly run?: (asked: Asked) => Promise<void>
}

export interface StepWord {
  readonly word: string
  /** For `?`. */
  readonly about: string
  /** Its beginning is not enough. */
  readonly isWhole?: boolean
  next(): Step | Promise<Step>
}

export interface StepValue {
  /** `a node` */
  readonly what: string
  /** Those that there are. */
  names?(): Promise<readonly string[]>
  /** How it can begin. */
  readonly beginnings?: readonly Suggestion[]
  next(text: string): Step | Promise<Step>
}

/** What a command works with. */
export interface Asked {
  /** Its requests end with `signal`. */
  readonly client: MonitorClient
  readonly format: Format
  /** Lines are selected from what is printed. */
  readonly isFiltered: boolean
  /** By Ctrl-C. */
  readonly signal: AbortSignal
  /** Nobody wants to be asked before a change. */
  readonly isSure: boolean
  /** Undefined: nobody can be asked. */
  readonly confirm: ((question: string) => Promise<boolean>) | undefined
  readonly print: (text: string) => void
  /** The same, and never page by page: the next text must not wait for a key. */
  readonly printLive: (text: string) => void
}

export interface Suggestion {
  readonly text: string
  readonly about: string
}

/** @throws UsageError for a word that can not stand there */
export async function stepAfter(start: Step, words: readonly LineWord[]): Promise<Step> {
  let step = start
  for (const [index, word] of words.entries()) {
    const meant = word.isQuoted ? undefined : meantWord(step, word.text)
    if (meant !== undefined) step = await meant.next()
    else if (step.value !== undefined) step = await step.value.next(word.text)
    else throw unknown(step, word.text, textOf(words.slice(0, index)))
  }
  return step
}

/** @throws UsageError where something has to follow, with what that can be */
export async function runOf(
  start: Step,
  words: readonly LineWord[],
): Promise<NonNullable<Step['run']>> {
  const step = await stepAfter(start, words)
  if (step.run !== undefined) return step.run
  const what = words.length === 0 ? 'It' : `'${textOf(words)}'`
  throw new UsageError(`${what} needs more: ${choicesOf(step)}.`)
}

/** A number that has to follow. */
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

/** What can stand in place of a word that begins with `part`. */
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
 * The word itself, or the only one that begins so.
 * @throws UsageError where several do
 */
function meantWord({ words = [] }: Step, text: string): StepWord | undefined {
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
