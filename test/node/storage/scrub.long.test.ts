import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it, onTestFinished } from 'vitest'
import { checkScrub, OTHER_KINDS } from './scrub-model.ts'

it.each([...Array(300).keys()])('a scrub removes only deleted rows, seed %i', (seed) => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-scrub-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  checkScrub(join(folder, 'data.sqlite'), seed)
  checkScrub(join(folder, 'other.sqlite'), seed, OTHER_KINDS[(seed >> 2) % OTHER_KINDS.length])
})
