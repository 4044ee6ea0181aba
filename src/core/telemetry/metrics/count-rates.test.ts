import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import { createCountRates } from './count-rates.ts'

describe('rates of counts', () => {
  it('are those of the last minute, and begin with the first look', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const rates = createCountRates(env.clock)
    rates.look([['quote', 1_000, 10]])
    expect([...rates.rates()]).toEqual([])
    await env.advance(5_000)
    rates.look([
      ['quote', 1_050, 10],
      ['new', 5, 5],
    ])
    expect([...rates.rates()]).toEqual([
      ['quote', 10, 0],
      ['new', 1, 1],
    ])
    for (let look = 0; look < 12; look++) {
      await env.advance(5_000)
      rates.look([['quote', 1_050, 10]])
    }
    expect([...rates.rates()]).toEqual([['quote', 0, 0]])
  })

  it('begin anew where the counts do', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const rates = createCountRates(env.clock)
    for (const count of [100, 200, 0, 10]) {
      rates.look([['quote', count]])
      await env.advance(5_000)
    }
    expect([...rates.rates()]).toEqual([['quote', 2]])
  })
})
