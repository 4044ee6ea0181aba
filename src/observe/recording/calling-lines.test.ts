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
  return (count: number, summary: string, ms: number, isAwaited = false): number => {
    capture.mockClear()
    for (let n = 0; n < count; n++) {
      const scope = { startedMs: 0, now: () => ms } as WorkScope
      const step = new RequestStep(scope, 'db', summary, ms)
      const origin = new CallOrigin(lines, 'call:list')
      origin.began(step, summary, true)
      if (isAwaited) origin.expectPromise()
      step.end({ name: undefined, error: undefined, answer: undefined, agoMs: 0 })
      origin.ended(step, false)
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
