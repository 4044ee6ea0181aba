import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { readCommand, UsageError } from '../../scripts/testing/command-line.ts'
import { namesOfShard } from '../../scripts/testing/shards.ts'

it('gives each file to one shard, and the shards differ by at most their longest file', async () => {
  const durations = fc.array(fc.integer({ min: 0, max: 100_000 }), { minLength: 1, maxLength: 60 })
  await fc.assert(
    fc.property(durations, fc.integer({ min: 1, max: 9 }), (all, count) => {
      const times = new Map(all.map((clockMs, at) => [`f${at}`, { clockMs, processorMs: 0 }]))
      const names = [...times.keys()]
      // Machines may list their files in different orders.
      const shards = Array.from({ length: count }, (_, at) =>
        namesOfShard(at % 2 ? names : names.toReversed(), times, { number: at + 1, count }),
      )
      expect(shards.flat().sort()).toEqual(names.toSorted())
      const loads = shards.map((own) =>
        own.reduce((sum, name) => sum + 1 + (times.get(name)?.clockMs ?? 0), 0),
      )
      expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1 + Math.max(...all))
    }),
  )
})

it.for(['0/2', '3/2', '1', '1/0', 'a/b', ''])("refuses the shard '%s'", async (text) => {
  await expect(readCommand([`--shard=${text}`], {})).rejects.toThrow(UsageError)
})
