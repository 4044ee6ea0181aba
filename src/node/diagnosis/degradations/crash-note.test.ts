import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { takeCrashNote } from './crash-note.ts'

const folder = mkdtempSync(join(tmpdir(), 'mpreg-crash-'))
const database = join(folder, 'mpreg.sqlite')
afterAll(() => rmSync(folder, { recursive: true }))

/** Runs code in a process that leaves notes, and whose timers fire at once. */
function exitCodeOf(code: string): number | null {
  const program = `
    import { leaveCrashNote } from ${JSON.stringify(new URL('crash-note.ts', import.meta.url))}
    import { REDACTED } from ${JSON.stringify(new URL('../../../core/telemetry/index.ts', import.meta.url))}
    const timers = { after: (ms, run) => (setImmediate(run), () => {}) }
    leaveCrashNote(${JSON.stringify(database)}, { clock: { wall: () => 7 }, timers }, REDACTED)
    ${code}`
  return spawnSync(process.execPath, ['--input-type=module', '-e', program]).status
}

it('keeps only the form of the error', () => {
  expect(exitCodeOf(`throw new Error('ada@example.org has no account')`)).toBe(1)
  expect(takeCrashNote(database)?.error).toBe('Error: … has no account')
})

it('tells the next process once which error ended this one', () => {
  expect(exitCodeOf(`Promise.reject(new RangeError('no rates'))`)).toBe(1)
  expect(takeCrashNote(database)).toEqual({ at: 7, error: 'RangeError: no rates' })
  expect(takeCrashNote(database)).toBeUndefined()
}, 60_000)

it('leaves no note of an error that the process survived', () => {
  const code = `process.on('uncaughtException', () => {}); Promise.reject(new Error('harmless'))`
  expect(exitCodeOf(code)).toBe(0)
  expect(takeCrashNote(database)).toBeUndefined()
}, 60_000)

it.each(['{"at":', '{"at":"now"}'])('ignores the damaged note %s', (text) => {
  writeFileSync(`${database}-crash`, text)
  expect(takeCrashNote(database)).toBeUndefined()
})
