/**
 * Code that was written for the last release must still compile. The compiler compares that
 * release's declarations with today's, and compiles the samples of its guides.
 */
import { existsSync } from 'node:fs'
import path from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { changedFiles } from '../../scripts/released-tests/edits.ts'
import { readAt } from '../../scripts/released-tests/git.ts'
import { samplesIn, samplesOf } from '../support/guide-samples.ts'
import { CompiledProject } from './compiled-project.ts'
import { buildRelease, commitOf, LAST_RELEASE } from './releases.ts'
import { entryPoints, typeBreaks } from './type-breaks.ts'

const release = buildRelease(LAST_RELEASE)
const entries = entryPoints(release, (name) => `${root}/src/${name}.ts`)
const commit = commitOf(LAST_RELEASE)
const pages = changedFiles(root, commit).filter((file) =>
  /^(README|(docs|skills)\/.*)\.md$/.test(file),
)
const samples = Object.fromEntries([...readAt(root, commit, pages)].flatMap(editedSamples))
const project = new CompiledProject(entries, samples)
afterAll(() => project.close())

/** The test of the packed package compiles the pages that are still the same. */
function editedSamples([page, text]: [string, Buffer]): [file: string, source: string][] {
  const released = samplesIn(`${text}`)
  if (existsSync(path.join(root, page)) && isDeepStrictEqual(released, samplesOf(page))) return []
  return released.map(({ file, saved = file, source }) => [`${page}/${saved}`, source])
}

it('no exported type has changed for inferred variables, wrappers or test doubles', () => {
  const names = entries.map(({ name }) => name)
  expect(names).toEqual(expect.arrayContaining(['index', 'client', 'client-node', 'react']))
  const { breaks, typesCount, unusedExemptions } = typeBreaks(project, release, entries)
  expect(typesCount).toBeGreaterThan(2_000)
  expect(breaks).toEqual([])
  expect(unusedExemptions).toEqual([])
})

it('the samples of the released guides still compile', () => {
  expect(Object.keys(samples).flatMap((file) => project.errorsOf(file))).toEqual([])
})
