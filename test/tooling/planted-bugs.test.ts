/** The long tests plant bugs by replacing source text, which a refactoring may have changed. */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { plantedBugs } from '../coordination/planted-bugs.ts'
import { mutations } from '../tools/simulator/mutations.ts'

it.each([...mutations, ...plantedBugs])('can be planted: $bug', ({ file, original }) => {
  expect(readFileSync(path.join(root, file), 'utf8').includes(original)).toBe(true)
})
