import { expect, it } from 'vitest'
import { sampled } from '../../support/sampled.ts'
import { simulated } from '../workflows/generated/worlds.ts'
import { checkStreams } from './generated-streams.ts'

it.each([1, 3].slice(0, sampled(2)))(
  'gives each reader the chunks that counted, from seed %i',
  async (seed) => {
    expect((await checkStreams(simulated, seed, seed + 1)).rewinds).toBeGreaterThan(0)
  },
)
