import { describe, expect, it } from 'vitest'
import { killRepeatedly } from './kills.ts'

describe('durable queues that are killed under load', () => {
  it('lose no accepted message, redeliver no acknowledged message, and keep their order', async () => {
    const { accepted, acknowledged, wrong } = await killRepeatedly(8)
    expect(wrong).toEqual([])
    expect(accepted).toBeGreaterThan(20)
    expect(acknowledged).toBeGreaterThan(20)
  })
})
