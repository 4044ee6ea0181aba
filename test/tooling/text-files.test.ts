import { beforeAll, describe, expect, it } from 'vitest'
import { lintEverywhere } from './linted.ts'

const misread = [
  "readFileSync('a', 'utf8')",
  "await readFile('a', 'utf8')",
  "fs.readFileSync('a', { encoding: 'utf8' })",
]
const harmless = ["readFileSync('a')", "readTextFileSync('a')"]
const code = `${[...misread, ...harmless].join('\n')}\n`

const reading = [
  'src/tools/cli/queue.ts',
  'src/core/settings/load.ts',
  'src/core/transport/security/access.ts',
]
const free = [
  'src/core/files/read-text-file.ts',
  'src/core/transport/ports/port-locks.ts',
  'src/tools/cli/queue.test.ts',
]

describe('files that people write', () => {
  let reported: Map<string, number[]>

  beforeAll(() => {
    reported = lintEverywhere(code, [...reading, ...free])
  })

  it.each(reading)('must be read through the shared reader in %s', (file) => {
    expect(reported.get(file)).toEqual(misread.map((_, index) => index + 1))
  })

  it.each(free)('are distinguished from machine-written files: %s may read directly', (file) => {
    expect(reported.get(file)).toBeUndefined()
  })
})
