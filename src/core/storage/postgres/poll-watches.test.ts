import { AsyncLocalStorage } from 'node:async_hooks'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { StorageError } from '../errors.ts'
import { PollWatches, type Question } from './poll-watches.ts'
import type { Query } from './query.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

/** A feature looks every two seconds. */
function setUp(kind: Question['kind']) {
  const state = { answer: 'false', pollMs: 0, questionMs: 0, isLookFailing: false }
  const looks: [atMs: number, isDue: boolean][] = []
  const polls: ('alone' | 'together')[] = []
  const watches = new PollWatches()
  const beganMs = performance.now()
  const cancel = watches.add(2_000, { kind, ask: (query) => query('SELECT 1') }, (isDue) => {
    looks.push([performance.now() - beganMs, isDue])
    if (state.isLookFailing) throw new Error('down')
  })
  const query = watches.carriedBy((async (text) => {
    const isAlone = text === 'SELECT'
    const tookMs = state.pollMs + (isAlone ? 0 : state.questionMs)
    polls.push(isAlone ? 'alone' : 'together')
    if (tookMs > 0) await sleep(tookMs)
    return isAlone ? [] : [{ pollAnswers: JSON.stringify([state.answer]), pollRow: null }]
  }) as Query)
  async function poll(times: number): Promise<void> {
    for (let done = 0; done < times; done++) {
      await vi.advanceTimersByTimeAsync(500)
      const polled = query('SELECT')
      await vi.advanceTimersByTimeAsync(state.pollMs + Math.min(500, state.questionMs))
      expect(await polled).toEqual([])
    }
  }
  return { cancel, looks, poll, polls, state, dues: () => looks.map(([, isDue]) => isDue) }
}

it('spares the statements of a feature until its flag is set', async () => {
  const { looks, poll, state } = setUp('flag')
  await poll(6)
  state.answer = 'true'
  await poll(3)
  expect(looks).toEqual([
    [1_500, false],
    [3_000, false],
    [4_500, true],
  ])
})

it('reports each change of a fingerprint once, and again if the look has failed', async () => {
  const { dues, poll, state } = setUp('fingerprint')
  await poll(6)
  Object.assign(state, { answer: 'other', isLookFailing: true })
  await poll(3)
  state.isLookFailing = false
  await poll(6)
  expect(dues()).toEqual([true, false, true, true, false])
})

it('logs an error that is not of the storage, once until the feature has worked again', async () => {
  const error = vi.fn()
  const watches = new PollWatches({ scope: () => ({ error }) } as never)
  const outage = new StorageError('storage_unavailable', 'down')
  const [first, second] = [new TypeError('first'), new TypeError('second')]
  const outcomes = [outage, first, first, undefined, outage, second]
  const cancel = watches.add(2_000, { kind: 'flag', ask() {} }, async () => {
    const outcome = outcomes.shift()
    if (outcome !== undefined) throw outcome
  })
  await vi.advanceTimersByTimeAsync(14_000)
  cancel()
  expect(outcomes).toEqual([])
  expect(error.mock.calls.map(([, logged]) => logged)).toEqual([first, second])
})

it('lets a feature look at its own interval without a poll, until it cancels', async () => {
  const { cancel, looks } = setUp('flag')
  await vi.advanceTimersByTimeAsync(5_000)
  cancel()
  await vi.advanceTimersByTimeAsync(5_000)
  expect(looks).toEqual([
    [2_000, true],
    [4_000, true],
  ])
})

it('adds nothing to polls that a backlog makes slow', async () => {
  const { dues, poll, polls, state } = setUp('flag')
  state.pollMs = 1_000
  await poll(3)
  expect(polls).toEqual(['alone', 'alone', 'alone'])
  expect(dues()).toEqual([true, true])
})

it('repeats a poll that a question holds up, and omits the questions meanwhile', async () => {
  const { dues, poll, polls, state } = setUp('flag')
  await poll(2)
  state.questionMs = 60_000
  await poll(1)
  state.questionMs = 0
  await poll(3)
  expect(polls.slice(2)).toEqual(['together', 'alone', 'alone', 'alone', 'alone'])
  expect(dues()).toEqual([true])
  await poll(60)
  expect(dues().at(-1)).toBe(false)
})

it('ignores a late answer, but asks again once it has come', async () => {
  const { looks, poll, polls, state } = setUp('flag')
  await poll(2)
  state.questionMs = 1_000
  await poll(1)
  state.questionMs = 0
  await poll(3)
  expect(polls.slice(2)).toEqual(['together', 'alone', 'alone', 'alone', 'together'])
  expect(looks).toEqual([
    [2_000, true],
    [3_500, false],
  ])
})

it("keeps a look out of the context of the poll's caller", async () => {
  const [context, watches, seen] = [new AsyncLocalStorage<string>(), new PollWatches(), vi.fn()]
  const question: Question = { kind: 'flag', ask: (query) => query('SELECT 1') }
  context.run('node', () => watches.add(2_000, question, () => seen(context.getStore())))
  await vi.advanceTimersByTimeAsync(1_500)
  const poll = watches.carriedBy((async () => [{ pollAnswers: '["true"]' }]) as Query)
  await context.run('application', () => poll('SELECT'))
  expect(seen.mock.calls).toEqual([['node']])
})
