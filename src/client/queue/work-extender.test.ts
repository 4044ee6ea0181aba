import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import { createWorkExtender, type Work } from './work-extender.ts'

describe('while a consumer is handling messages', () => {
  it('their visibility timeout is extended well before it expires, until each message is done or lost', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const asked: string[] = []
    const extender = createWorkExtender(env, async ({ messageId }: Work) => {
      asked.push(`${messageId} ${env.clock.monotonic() / 1000}`)
      return messageId !== 'lost'
    })
    const startedS = env.clock.monotonic() / 1000
    const long = extender.begin('long', 1, 30)
    extender.begin('lost', 1, 63)
    extender.end(extender.begin('brief', 1, 30))
    await env.advance(39_000)
    extender.end(long)
    await env.advance(100_000)
    expect(asked).toEqual([
      `long ${startedS + 10}`,
      `long ${startedS + 20}`,
      `lost ${startedS + 21}`,
      `long ${startedS + 30}`,
    ])
    extender.begin('late', 1, 30)
    extender.close()
    await env.advance(100_000)
    expect(asked).toHaveLength(4)
  })
})
