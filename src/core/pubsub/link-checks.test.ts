import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../base/index.ts'
import { LinkChecks } from './link-checks.ts'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const link = { isFull: false, frames: 0 }
  const linkedTo = (other: () => LinkChecks): LinkChecks =>
    new LinkChecks({
      env,
      checkedNodes: () => ['other'],
      send(_node, { text }) {
        if (link.isFull) return false
        link.frames++
        other().receive('other', JSON.parse(text).payload)
        return true
      },
    })
  const receiver: LinkChecks = linkedTo(() => sender)
  const sender = linkedTo(() => receiver)
  const gaps: string[] = []
  const stop = receiver.watch((reason) => gaps.push(reason))
  return { env, gaps, link, receiver, sender, startMs: env.clock.monotonic(), stop }
}

describe('the checks of a link', () => {
  it('hold the time back until the refusals of a full link are reported', async () => {
    const { env, gaps, link, receiver, sender, startMs } = setUp()
    link.isFull = true
    sender.refused('other')
    await env.advance(10_000)
    link.isFull = false
    await env.advance(4_000)
    expect([gaps, receiver.completeUntilMs]).toEqual([[], startMs])
    await env.advance(10_000)
    expect([gaps, receiver.completeUntilMs]).toEqual([['dropped'], env.clock.monotonic()])
  })

  it('report a minute of silence', async () => {
    const { env, gaps, link } = setUp()
    link.isFull = true
    await env.advance(100_000)
    expect(gaps).toEqual(['unanswered'])
  })

  it('end with the last subscriber', async () => {
    const { env, link, stop } = setUp()
    stop()
    link.frames = 0
    await env.advance(100_000)
    expect(link.frames).toBe(0)
  })
})
