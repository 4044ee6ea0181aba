import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { runHandler } from './run-handler.ts'

/** Runs a handler that takes `ms`, in a process that survives uncaught errors. */
function start(ms: number) {
  const env = createVirtualEnv({ seed: 1 })
  const seen = { throwOutside: (_error: unknown) => {}, givenUp: [] as Error[], outcome: '' }
  const uncaught = {
    areSurvived: () => true,
    trace<T>(work: () => T, onError: (error: unknown) => void): T {
      seen.throwOutside = onError
      return work()
    },
  }
  const result = runHandler(
    { timers: env.timers, uncaught },
    {
      timeoutMs: undefined,
      handle: () => new Promise((resolve) => env.timers.after(ms, () => resolve('done'))),
      onGiveUp: (error) => seen.givenUp.push(error),
    },
  ) as Promise<string>
  void result.catch(String).then((outcome) => Object.assign(seen, { outcome }))
  return { env, seen }
}

describe('a handler whose callback throws outside its promise', () => {
  it('fails with that error if it does not end within a second', async () => {
    const { env, seen } = start(60_000)
    seen.throwOutside(new Error('outside'))
    await env.advance(999)
    expect(seen.outcome).toBe('')
    await env.advance(1)
    expect(seen).toMatchObject({ outcome: 'Error: outside', givenUp: [new Error('outside')] })
  })

  it('keeps its result if it ends all the same, whatever is thrown later', async () => {
    const { env, seen } = start(500)
    seen.throwOutside(new Error('before the end'))
    await env.advance(500)
    seen.throwOutside(new Error('after the end'))
    await env.advance(5_000)
    expect(seen).toMatchObject({ outcome: 'done', givenUp: [] })
  })
})
