/**
 * The kinds of answer that a dependency gives without failing. Besides those below, a kind is an
 * HTTP status or the code of an error, such as `HTTP 404` or `SQLSTATE 23505`.
 */
import { type AnswerCounts, OTHER_WORK, UNKNOWN_OUTCOME } from '../../wire/index.ts'

export const ANSWERS = {
  rows: 'rows',
  noRow: 'no row',
  value: 'value',
  nil: 'nil',
  /** The answer to a statement or command that reads nothing. */
  done: 'done',
} as const

/** The kinds that describe the content of an answer begin with this. See shapes.ts. */
export const SHAPE = 'shape '
/** Stands for the shapes that a row has no room for. */
export const OTHER_SHAPE = `${SHAPE}${OTHER_WORK}`

/** An answer may have a shape besides its ordinary kind, so the two are counted apart. */
export function isShape(kind: string): boolean {
  return kind.startsWith(SHAPE)
}

/** A cell keeps this many kinds and this many shapes, and counts the rarer ones as "other". */
export const ANSWERS_MAX = 12
export const SHAPES_MAX = 6

const POSITIVE = /^(?:rows$|value$|done$|exit code 0$|HTTP [23])/

/** Returns whether the caller did not get what it had asked for. */
export function isNegativeAnswer(kind: string): boolean {
  return kind !== OTHER_WORK && kind !== UNKNOWN_OUTCOME && !POSITIVE.test(kind)
}

type Counts = AnswerCounts | undefined

/** @param weight The factor for `answers`. */
export function addedAnswers(answers: Counts, more: Counts, weight = 1): Counts {
  return addedCounts(answers, more, weight, OTHER_WORK, ANSWERS_MAX)
}

/** Like {@link addedAnswers}. */
export function addedShapes(shapes: Counts, more: Counts, weight = 1): Counts {
  return addedCounts(shapes, more, weight, OTHER_SHAPE, SHAPES_MAX)
}

function addedCounts(answers: Counts, more: Counts, weight: number, other: string, max: number) {
  if (answers === undefined && more === undefined) return undefined
  const sums = new Map<string, AnswerCounts[string]>()
  function add(kind: string, one: AnswerCounts[string], factor = 1): void {
    const known = sums.get(kind)
    const count = (known?.count ?? 0) + factor * one.count
    const tolerated = (known?.tolerated ?? 0) + factor * (one.tolerated ?? 0)
    sums.set(kind, tolerated > 0 ? { count, tolerated } : { count })
  }
  for (const [kind, one] of Object.entries(answers ?? {})) add(kind, one, weight)
  for (const [kind, one] of Object.entries(more ?? {})) add(kind, one)
  if (sums.size > max) {
    const named = [...sums].filter(([kind]) => kind !== other)
    for (const [kind, one] of named.sort(([, a], [, b]) => b.count - a.count).slice(max)) {
      sums.delete(kind)
      add(other, one)
    }
  }
  return Object.fromEntries(sums)
}
