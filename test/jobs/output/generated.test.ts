import { expect, it } from 'vitest'
import { simulated } from '../workflows/generated/worlds.ts'
import { checkStreams } from './generated-streams.ts'

it.each([1, 3])('gives each reader the chunks that counted, from seed %i', async (seed) => {
  expect((await checkStreams(simulated, seed, seed + 1)).rewinds).toBeGreaterThan(0)
})
