import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { type CacheWaitingDeps, waitingFunction } from './waiting.ts'

it('a caller waiting for a value gets it immediately, even if it was written during the lookup', async () => {
  const env = createVirtualEnv({ seed: 1 })
  let written: { readonly value: string; readonly writtenAt: number } | undefined
  const { run } = waitingFunction({
    env,
    copies: { stamp: () => written },
    levels: {
      async find() {
        const copy = written
        written = { value: 'ripe', writtenAt: 1 }
        return copy && { copy }
      },
    },
    others: () => undefined,
  } as unknown as CacheWaitingDeps)
  const answers: unknown[] = []
  const wait = run as unknown as (...args: unknown[]) => Promise<unknown>
  void wait({ signal: new AbortController().signal }, 'prices:fig', null, 20).then((answer) =>
    answers.push(answer),
  )
  await env.advance(100)
  expect(answers).toMatchObject([{ found: true, value: 'ripe' }])
})
