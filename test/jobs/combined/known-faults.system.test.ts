/** Tests the check itself, with a release that is known to break each of its rules. */
import { expect, it } from 'vitest'
import { buildRelease } from '../../releases/releases.ts'
import { isTested } from '../../support/matrix.ts'
import { playGroup } from './check.ts'
import { inMemory, type Product } from './set-ups.ts'

it.runIf(isTested('0.7.0'))('finds that release 0.7.0 breaks each of the four rules', async () => {
  const { module } = buildRelease('0.7.0')
  const release: Product = {
    defaults: '0.7',
    index: await import(module('index.js')),
    postgres: await import(module('postgres.js')),
    testing: await import(module('testing.js')),
  }
  const broken = new Set<number>()
  for (const group of [1, 6])
    for (const { violations } of await playGroup(inMemory, group, release))
      for (const { rule } of violations) broken.add(rule)
  expect([...broken].sort()).toEqual([1, 2, 3, 4])
})
