import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it, onTestFinished } from 'vitest'
import { checkScrub } from './scrub-model.ts'

it.each([...Array(300).keys()])('a scrub removes only deleted rows, seed %i', (seed) => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-scrub-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  checkScrub(join(folder, 'data.sqlite'), seed)
})
