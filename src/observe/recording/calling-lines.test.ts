import { expect, it, onTestFinished, vi } from 'vitest'
import type { Env, WorkScope } from '../../core/base/index.ts'
import { CallingLines, CallOrigin } from './calling-lines.ts'
import { RequestStep } from './request-step.ts'

/** Returns a function that makes requests without time passing between them. */
function requester() {
  const capture = vi.spyOn(Error, 'captureStackTrace').mockImplementation((target) => {
    Object.assign(target, { stack: 'Error\n    at list (/app/list.js:1:1)' })
  })
  onTestFinished(() => capture.mockRestore())
  const env = { clock: { monotonic: () => 0 }, timers: { after: () => () => {} } }
  const lines = new CallingLines(env as unknown as Env)
  return (
    count: number,
    summary: string,
    ms: number,
    isAwaited = false,
    isPooled = false,
  ): number => {
    capture.mockClear()
    for (let n = 0; n < count; n++) {
      const origin = new CallOrigin(lines, 'call:list')
      const request = (kind: string, tookMs: number) => {
        const scope = { startedMs: 0, now: () => tookMs } as WorkScope
        const step = new RequestStep(scope, 'db', kind, tookMs)
        origin.began(step, kind, true)
        if (isAwaited) origin.expectPromise()
        step.end({ name: undefined, error: undefined, answer: undefined, agoMs: 0 })
        origin.ended(step, false)
      }
      if (isPooled) request('wait for a connection', 0)
      request(summary, ms)
      origin.settled()
    }
    return capture.mock.calls.length
  }
}

it('takes only a sample of the stacks of fast requests', () => {
  const stacksOf = requester()
  expect(stacksOf(1_000, 'GET', 1)).toBe(100)
  expect(stacksOf(1_000, 'GET', 1, true)).toBe(0)
})

it('takes the stacks of the kind of request that has gone wrong, within a budget', () => {
  const stacksOf = requester()
  stacksOf(10_000, 'SET', 1)
  expect(stacksOf(1, 'SET', 20)).toBe(0)
  expect(stacksOf(10, 'GET', 1)).toBe(0)
  expect(stacksOf(1_000, 'SET', 1)).toBe(10)
  expect(stacksOf(1_000, 'SET', 20)).toBe(90)
})

it.each([false, true])(
  'takes only a sample of requests that take their usual time',
  (isAwaited) => {
    const stacksOf = requester()
    expect(stacksOf(1_000, 'GET', 200, isAwaited)).toBe(isAwaited ? 200 : 100)
    expect(stacksOf(10, 'GET', 300, isAwaited)).toBe(0)
    expect(stacksOf(10, 'GET', 900, isAwaited)).toBe(isAwaited ? 10 : 9)
  },
)

it('keeps a budget for very slow requests during a flood of slow ones', () => {
  const stacksOf = requester()
  stacksOf(1_000, 'GET', 20, true)
  expect(stacksOf(10, 'GET', 20, true)).toBe(0)
  expect(stacksOf(10, 'GET', 200, true)).toBe(10)
})

it('does not compare a query with the wait for its pool', () => {
  const stacksOf = requester()
  expect(stacksOf(1_000, 'SELECT orders', 20, true, true)).toBe(200)
})
