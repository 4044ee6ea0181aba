/** Runs 2,000 generated cases on a SQLite file whose writes fail. CI runs a sample of them. */
import { describe, it } from 'vitest'
import { seeds } from '../../support/sweeps.ts'
import { checkCase } from './generated/explore.ts'
import { generateDiskCase, onFailingDisk } from './generated/failing-writes.ts'

describe('a full disk or an I/O error, followed by a stop or a kill', () => {
  it.each(seeds(2_000))('loses nothing that was confirmed, with seed %i', (seed) =>
    checkCase(onFailingDisk, generateDiskCase(seed)),
  )
})
