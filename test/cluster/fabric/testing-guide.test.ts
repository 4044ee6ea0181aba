/** Checks that the samples of the testing guide and its reference run and print what they say. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { samplesOf } from '../../support/guide-samples.ts'

const samples = ['docs/build/testing.md', 'docs/reference/testing.md']
  .flatMap((page) => samplesOf(page))
  .filter(({ output }) => output !== '')

describe('the testing guide', () => {
  let folder: string
  beforeAll(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'mpreg-testing-'))
    mkdirSync(path.join(folder, 'node_modules'))
    symlinkSync(root, path.join(folder, 'node_modules', 'mpreg'))
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  it('has samples', () => expect(samples).toHaveLength(5))

  it('has samples that print what it says', async () => {
    // All samples run in one process, because loading the package is most of the cost of a sample.
    const files = samples.map(({ source }, index) => {
      writeFileSync(path.join(folder, `sample-${index}.mts`), source)
      return `await import('./sample-${index}.mts')\n`
    })
    const all = path.join(folder, 'samples.mts')
    writeFileSync(all, files.join("console.log('---')\n"))
    expect(await promisify(execFile)(process.execPath, [all])).toEqual({
      stdout: samples.map(({ output }) => output).join('---\n'),
      stderr: '',
    })
  })
})
