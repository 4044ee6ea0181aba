/**
 * What a page asks for besides the common knowledge: asked when it opens, and again every few
 * seconds while somebody looks.
 */
import { type ReadonlySignal, type Signal, useComputed, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { SystemRow } from '../../../src/wire/monitoring/management.ts'
import type {
  ManagementAnswer,
  ManagementPath,
} from '../../../src/wire/monitoring/management-answers.ts'
import { actionsDone } from './actions.ts'
import { ask, type Question, Refusal } from './api.ts'
import { connection, isPaused } from './live.ts'

export interface Answered<T> {
  /** The latest answer; it stays when a later question fails. */
  readonly answer: T | undefined
  /** When it came, Unix seconds. */
  readonly at: number
  /** Why there is none, or no newer one. */
  readonly problem: Error | undefined
}

const EVERY_MS = 2_000

/**
 * The rows of a table that a system declares.
 * @template Row with its columns
 */
export function useSystemList<Row extends SystemRow>(
  type: string,
  everyMs: number,
): ReadonlySignal<Answered<readonly Row[]>> {
  const state = useAnswer('/catalog', { query: { type, limit: 1000 } }, everyMs)
  return useComputed(() => {
    const { answer, ...about } = state.value
    return {
      ...about,
      answer: (answer as Readonly<Record<string, unknown>> | undefined)?.[type] as
        | readonly Row[]
        | undefined,
    }
  })
}

/** @param everyMs 0: only once */
export function useAnswer<P extends ManagementPath>(
  path: P,
  question: Omit<Question, 'signal'> = {},
  everyMs = EVERY_MS,
): ReadonlySignal<Answered<ManagementAnswer<P>>> {
  const state = useSignal<Answered<ManagementAnswer<P>>>({
    answer: undefined,
    at: 0,
    problem: undefined,
  })
  // `key` stands for path and question.
  const key = JSON.stringify([path, question])
  useEffect(() => poll(state, path, question, everyMs), [key, actionsDone.value])
  return state
}

/** Asks now, and again every few seconds, until the function that it returns is called. */
function poll<P extends ManagementPath>(
  state: Signal<Answered<ManagementAnswer<P>>>,
  path: P,
  question: Omit<Question, 'signal'>,
  everyMs: number,
): () => void {
  const stop = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  // The answer to the question before this one stays until there is a new one: a page that flashes
  // at each letter of a filter can not be read.
  let isAnswered = false
  const isIdle = (): boolean =>
    document.hidden || (isAnswered && (isPaused.peek() || connection.peek().state !== 'live'))
  const read = async (): Promise<void> => {
    try {
      const answer = await ask(path, { ...question, signal: stop.signal })
      isAnswered = true
      state.value = { answer, at: answer.observed_at, problem: undefined }
    } catch (error) {
      if (stop.signal.aborted) return
      const { answer, at } = state.peek()
      // What is not there any more has no numbers of before.
      const isGone = error instanceof Refusal && error.status === 404
      state.value = {
        answer: isAnswered && !isGone ? answer : undefined,
        at,
        problem: error as Error,
      }
    }
  }
  const repeat = async (): Promise<void> => {
    if (!isIdle()) await read()
    if (stop.signal.aborted || (everyMs === 0 && isAnswered)) return
    const isGone = state.peek().problem instanceof Refusal
    timer = setTimeout(repeat, isGone ? 5 * EVERY_MS : everyMs || EVERY_MS)
  }
  void repeat()
  return () => {
    stop.abort()
    clearTimeout(timer)
  }
}
