import { it } from 'vitest'
import { STORAGES } from '../../support/nodes.ts'
import { seeds } from '../../support/sweeps.ts'
import { checkStream } from './generated.ts'
import { checkMerge } from './merges.ts'
import { checkSimulated, connectionTo, inProcesses } from './worlds.ts'

it.each(seeds(120))('events agree with the model in the simulator with seed %i', checkSimulated)
it.each(seeds(30))('events have each effect once during a merge with seed %i', checkMerge)

// A case in real time takes a minute, so a small sample has none.
for (const [name, create] of STORAGES)
  it.each(seeds(9).slice(1))(
    `events agree with the model in ${name} with seed %i`,
    async (seed) => {
      const storage = await create()
      const { databaseUrl } = storage
      const hasFaults = seed % 4 !== 0
      const world = await inProcesses([storage, databaseUrl ? storage : await create()])
      const more = databaseUrl ? { database: await connectionTo(databaseUrl) } : {}
      const lateMs = await checkStream(world, { seed, hasFaults, ...more })
      if (!hasFaults) console.log(`${name}: a run has started up to ${Math.round(lateMs)} ms late`)
    },
  )
