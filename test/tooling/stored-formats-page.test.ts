import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { JOB_PARTS } from '../../src/jobs/storage/index.ts'

const textOf = (file: string) => readFileSync(path.join(root, file), 'utf8')

function namesIn(files: string, pattern: RegExp): string[] {
  return globSync(files, { cwd: root })
    .filter((file) => !file.endsWith('.test.ts'))
    .flatMap((file) => Array.from(textOf(file).matchAll(pattern), ([, name = '']) => name))
}

const TABLE = /CREATE (?:UNLOGGED )?TABLE (?:IF NOT EXISTS )?(?:mpreg\.)?(\w+)/g

it.each([
  ['table', namesIn('src/*/storage/**/*.ts', TABLE)],
  ['header of messages', namesIn('src/jobs/**/*.ts', /_HEADER = '(x-mpreg-[\w-]+)'/g)],
  ['part of jobs', Object.values(JOB_PARTS).filter((name) => name !== JOB_PARTS.announcedHold)],
])('the page of the stored formats names every %s', (_, names) => {
  const page = textOf('docs/reference/stored-formats.md')
  expect(names.length).toBeGreaterThan(10)
  expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([])
})
