import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { faultsOf } from './histories.ts'
import { plantedBugs } from './planted-bugs.ts'

const here = (file: string) => fileURLToPath(new URL(file, import.meta.url))

describe('the histories of a coordination group', () => {
  it.each(plantedBugs)('expose the fault when $bug', { timeout: 300_000 }, (bug) => {
    const run = spawnSync(
      process.execPath,
      ['--import', here('../tools/simulator/plant-mutation.ts'), here('first-fault.ts')],
      {
        encoding: 'utf8',
        env: { ...process.env, PLANTED_MUTATION: JSON.stringify(bug) },
      },
    )
    expect(run.stdout).toMatch(/^seed \d+: /)
  })

  it('show no fault within 2,000 seeds', { timeout: 1_200_000 }, async () => {
    const found: object[] = []
    for (let seed = 0; seed < 2_000; seed++) {
      const faults = await faultsOf(seed)
      if (faults.length > 0) found.push({ seed, faults })
    }
    expect(found).toEqual([])
  })
})
