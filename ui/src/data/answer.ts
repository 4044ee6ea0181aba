/**
 * Hooks for data that a page needs in addition to the state shared by all pages. The data is
 * fetched when the page opens, and again every few seconds while it is visible.
 */
import { type ReadonlySignal, type Signal, useComputed, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type {
  ManagementAnswer,
  ManagementPath,
} from '../../../src/core/wire/monitoring/management-answers.ts'
import type { SystemRow } from '../../../src/core/wire/monitoring/management-systems.ts'
import { actionsDone } from './actions.ts'
import { ask, type Question, Refusal } from './api.ts'
import { connection } from './live.ts'
import { isPaused } from './updates.ts'

export interface Answered<T> {
  /** The latest response. It is kept when a later request fails. */
  readonly answer: T | undefined
  /** The time of the response, in Unix seconds. */
  readonly at: number
  /** The error that explains why there is no response, or no newer one. */
  readonly problem: Error | undefined
}

const EVERY_MS = 2_000

/**
 * Polls the rows of a table that a system declares.
 *
 * @template Row The row type, with the table's columns.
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

/**
 * Polls an endpoint of the management API.
 *
 * @param everyMs The polling interval, or 0 to fetch only once.
 */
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
  // `key` represents both the path and the request options in the dependency list.
  const key = JSON.stringify([path, question])
  useEffect(() => poll(state, path, question, everyMs), [key, actionsDone.value])
  return state
}

/** Fetches immediately and then every few seconds, until the returned function is called. */
function poll<P extends ManagementPath>(
  state: Signal<Answered<ManagementAnswer<P>>>,
  path: P,
  question: Omit<Question, 'signal'>,
  everyMs: number,
): () => void {
  const stop = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  // The response to the previous query stays visible until the new one arrives, because a page that
  // flickers with every letter typed into a filter is unreadable.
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
      // If the resource no longer exists, drop its old data.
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
    timer = setTimeout(repeat, isGone ? Math.max(everyMs, 5 * EVERY_MS) : everyMs || EVERY_MS)
  }
  void repeat()
  return () => {
    stop.abort()
    clearTimeout(timer)
  }
}
