import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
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
    const long = extender.begin({ messageId: 'long', attempt: 1 }, 3_600)
    extender.begin({ messageId: 'lost', attempt: 1 }, 21)
    extender.end(extender.begin({ messageId: 'brief', attempt: 1 }, 30))
    await env.advance(39_000)
    extender.end(long)
    await env.advance(100_000)
    expect(asked).toEqual([
      `lost ${startedS + 7}`,
      `long ${startedS + 10}`,
      `long ${startedS + 20}`,
      `long ${startedS + 30}`,
    ])
    extender.begin({ messageId: 'late', attempt: 1 }, 30)
    extender.close()
    await env.advance(100_000)
    expect(asked).toHaveLength(4)
  })
})
