import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { WayCheck } from './way-check.ts'

function setUp(answersOf: (nodeId: string, round: number) => number | undefined) {
  const env = createVirtualEnv({ seed: 1 })
  const asked: string[] = []
  const check = new WayCheck({
    clock: env.clock,
    async measure(id) {
      asked.push(id)
      return answersOf(id, asked.filter((one) => one === id).length)
    },
    done() {},
  })
  return { env, asked, check }
}

describe('the latency check of the path to a cluster', () => {
  it('uses the best link, so that one busy node does not make the cluster look slow', async () => {
    const { check, env } = setUp((id) => (id === 'a' ? 900 : 2))
    check.begin('us', ['a', 'b'])
    await env.advance(0)
    expect(check.roundTripMs('us')).toBe(2)
  })

  it('measures again, so that a briefly frozen node does not make the cluster look slow', async () => {
    const { check, env } = setUp((_, round) => (round === 1 ? 2_500 : 2))
    check.begin('us', ['a'])
    await env.advance(0)
    expect(check.roundTripMs('us')).toBe(2)
  })

  it('has no result if no node answers or the measurement is old, and waits before probing again', async () => {
    let ms: number | undefined
    const { asked, check, env } = setUp(() => ms)
    check.begin('us', ['a'])
    await env.advance(0)
    expect(check.roundTripMs('us')).toBeUndefined()
    check.begin('us', ['a'])
    expect(asked).toHaveLength(2)
    ms = 1_800
    await env.advance(5_000)
    check.begin('us', ['a'])
    await env.advance(0)
    expect(check.roundTripMs('us')).toBe(1_800)
    await env.advance(20_000)
    expect(check.roundTripMs('us')).toBeUndefined()
  })
})
