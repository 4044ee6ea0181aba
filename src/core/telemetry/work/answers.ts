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

/** A cell keeps this many kinds, and counts the rarer ones as "other". */
export const ANSWERS_MAX = 12

const POSITIVE = /^(?:rows$|value$|done$|exit code 0$|HTTP [23])/

/** Returns whether the caller did not get what it had asked for. */
export function isNegativeAnswer(kind: string): boolean {
  return kind !== OTHER_WORK && kind !== UNKNOWN_OUTCOME && !POSITIVE.test(kind)
}

/** @param weight The factor for `answers`. */
export function addedAnswers(
  answers: AnswerCounts | undefined,
  more: AnswerCounts | undefined,
  weight = 1,
): AnswerCounts | undefined {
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
  if (sums.size > ANSWERS_MAX) {
    const named = [...sums].filter(([kind]) => kind !== OTHER_WORK)
    for (const [kind, one] of named.sort(([, a], [, b]) => b.count - a.count).slice(ANSWERS_MAX)) {
      sums.delete(kind)
      add(OTHER_WORK, one)
    }
  }
  return Object.fromEntries(sums)
}
