/**
 * Tests logs that have their own file, and what remains of them after a crash, a power loss or a
 * full disk.
 */
import { execFileSync } from 'node:child_process'
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmdirSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { type OpenJournal, openJournal } from '../../../src/core/storage/journal/journal.ts'
import { createMemoryData, openMemoryStorage } from '../../../src/jobs/storage/index.ts'
import { storageCases } from './cases.ts'

let directory: string
let path: string
const opened: OpenJournal[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-journal-'))
  path = join(directory, 'a.journal')
})
afterEach(async () => {
  for (const journal of opened.splice(0)) await journal.close()
  rmSync(directory, { recursive: true })
})

async function open(at = path, isSynced = true): Promise<OpenJournal> {
  const journal = await openJournal(at, isSynced)
  opened.push(journal)
  return journal
}

async function entriesOf({ logs }: OpenJournal, log = 'raft'): Promise<readonly string[]> {
  const { first, next } = await logs.bounds(log)
  return logs.read(log, first, next - first)
}

storageCases(
  'journal',
  () => {
    const folder = mkdtempSync(join(tmpdir(), 'mpreg-journal-'))
    const data = createMemoryData()
    return {
      async open() {
        const { close, logs } = await openJournal(join(folder, 'a.journal'), true)
        return { keys: openMemoryStorage(data).keys, logs, close }
      },
      dispose: () => rmSync(folder, { recursive: true }),
    }
  },
  false,
)

describe('a journal', () => {
  it.each([true, false])(
    'keeps all acknowledged writes wherever the last write was torn, and continues from there (synced: %s)',
    async (isSynced) => {
      const journal = await open(path, isSynced)
      await journal.logs.write('raft', { entries: ['one', 'zwei 東京'], state: 'term 1' })
      const answered = used(path)
      await journal.logs.write('raft', { from: 2, entries: ['two', 'three'], state: 'term 2' })
      const whole = readFileSync(path)
      const end = used(path)
      expect(end).toBeGreaterThan(answered)
      for (let cut = answered; cut <= end; cut += 11) {
        const copy = join(directory, `cut-${cut}.journal`)
        writeFileSync(copy, whole)
        // Later bytes of a write may have reached the disk before earlier ones.
        const torn = Buffer.from(whole)
        torn.fill(0, answered, cut)
        writeFileSync(
          copy,
          cut % 2 === 0
            ? torn
            : Buffer.concat([whole.subarray(0, cut), Buffer.alloc(whole.length - cut)]),
        )
        const left = await open(copy, isSynced)
        const isWhole = cut === answered && cut % 2 === 0
        expect(await entriesOf(left)).toEqual(
          isWhole ? ['one', 'two', 'three'] : ['one', 'zwei 東京'],
        )
        await left.logs.write('raft', { entries: ['next'] })
        await left.close()
        expect((await entriesOf(await open(copy, isSynced))).at(-1)).toBe('next')
      }
    },
  )

  it('is rejected if a byte from before the last write has changed, or if it is truncated', async () => {
    const journal = await open()
    for (const entry of ['one', 'two', 'three'])
      await journal.logs.write('raft', { entries: [entry] })
    const whole = readFileSync(path)
    const damaged = Buffer.from(whole)
    damaged[whole.indexOf('two')] = 0x54
    writeFileSync(join(directory, 'b.journal'), damaged)
    await expect(openJournal(join(directory, 'b.journal'), true)).rejects.toMatchObject({
      code: 'storage_damaged',
      message: expect.stringMatching(
        /b\.journal is damaged: what was written at byte \d+ has changed since/,
      ),
    })
    writeFileSync(join(directory, 'c.journal'), 'my diary')
    await expect(openJournal(join(directory, 'c.journal'), true)).rejects.toMatchObject({
      code: 'storage_damaged',
    })
    writeFileSync(join(directory, 'd.journal'), 'mpreg journal 9\n')
    await expect(openJournal(join(directory, 'd.journal'), true)).rejects.toMatchObject({
      code: 'storage_newer',
    })
  })

  it('answers concurrent writes in order, each with its own bounds', async () => {
    const { logs } = await open()
    const answers = await Promise.all([
      logs.write('raft', { entries: ['a'], state: '1' }),
      logs.write('raft', { entries: ['b', 'c'] }),
      logs.write('other', { entries: ['x'] }),
      logs.trim('raft', 2),
      logs.write('raft', { from: 3, entries: ['C'], state: '2' }),
    ])
    expect(answers).toEqual([
      { first: 1, next: 2, state: '1' },
      { first: 1, next: 4, state: '1' },
      { first: 1, next: 2, state: null },
      undefined,
      { first: 2, next: 4, state: '2' },
    ])
  })

  it('reclaims the space of discarded entries while it is being written', async () => {
    const journal = await open()
    const body = 'x'.repeat(10_000)
    let next = 1
    let largest = 0
    for (let round = 0; round < 12; round++) {
      const written = Array.from({ length: 100 }, (_, index) =>
        journal.logs.write('raft', { entries: [`${next + index} ${body}`], state: `${round}` }),
      )
      next += written.length
      await Promise.all(written)
      await journal.logs.trim('raft', next - 5)
      largest = Math.max(largest, statSync(path).size)
    }
    await journal.close()
    expect(largest).toBeLessThan(10_000_000)
    const numbers = (await entriesOf(await open())).map((entry) => Number.parseInt(entry, 10))
    expect(numbers).toEqual([next - 5, next - 4, next - 3, next - 2, next - 1])
    expect(await (await open(copied(path))).logs.bounds('raft')).toEqual({
      first: next - 5,
      next,
      state: '11',
    })
    expect(readdirSync(directory).filter((name) => name.endsWith('.new'))).toEqual([])
  })

  it.runIf(process.platform !== 'win32')(
    'stops accepting writes when the disk does, and keeps all acknowledged ones',
    () => {
      const program = `
      const { openJournal } = await import('${pathToFileURL(root)}/src/core/storage/journal/journal.ts')
      const { logs } = await openJournal(${JSON.stringify(path)}, true)
      let answered = 0
      const write = () => logs.write('raft', { entries: ['x'.repeat(50_000)] })
      const codes = []
      while (codes.length === 0) await write().then(() => answered++, ({ code }) => codes.push(code))
      await write().catch(({ code }) => codes.push(code))
      console.log(JSON.stringify({ answered, codes }))`
      // The file size limit makes writes fail as a full disk would.
      const command = [
        '-c',
        'ulimit -f 2000; exec "$0" "$@"',
        process.execPath,
        '--input-type=module',
        '--eval',
        program,
      ]
      const { answered, codes } = JSON.parse(
        execFileSync('sh', command, {
          encoding: 'utf8',
          env: { ...process.env, NODE_OPTIONS: '' },
        }),
      )
      expect(codes).toEqual(['storage_full', 'storage_full'])
      expect(answered).toBeGreaterThan(10)
      return open().then(async ({ logs }) =>
        expect((await logs.bounds('raft')).next - 1).toBeGreaterThanOrEqual(answered),
      )
    },
  )

  it('reclaims space later if the first compaction fails', async () => {
    const journal = await open()
    const body = 'x'.repeat(1_000_000)
    const write = async (entries: number): Promise<void> => {
      for (let left = entries; left > 0; left--) {
        const { next } = await journal.logs.write('raft', { entries: [body] })
        await journal.logs.trim('raft', next)
      }
    }
    mkdirSync(`${path}.new`)
    await write(6)
    rmdirSync(`${path}.new`)
    await write(14)
    await journal.close()
    expect(statSync(path).size).toBeLessThan(12_000_000)
  })

  it.runIf(process.platform === 'linux')(
    'leaves no file open if it could not initialize it on a full disk',
    async () => {
      const journal = await open()
      symlinkSync('/dev/full', `${path}.new`)
      const { next } = await journal.logs.write('raft', { entries: ['x'.repeat(5_000_000)] })
      await journal.logs.trim('raft', next)
      await journal.close()
      const names = readdirSync('/proc/self/fd').map((file) => {
        try {
          return readlinkSync(`/proc/self/fd/${file}`)
        } catch {
          return 'closed meanwhile'
        }
      })
      expect(names).not.toContain('/dev/full')
    },
  )

  it.runIf(process.platform !== 'win32')(
    'can be closed after the disk filled up during compaction',
    () => {
      const program = `
      const { openJournal } = await import('${pathToFileURL(root)}/src/core/storage/journal/journal.ts')
      for (let count = 83; count < 88; count++) {
        const { close, logs } = await openJournal(${JSON.stringify(directory)} + '/' + count, false)
        for (let next = 2; next < count + 1; next++) {
          await logs.write('raft', { entries: ['x'.repeat(50_000)] })
          await logs.trim('raft', next)
        }
        await logs.write('raft', { entries: ['x'.repeat(20_000_000)] }).catch(({ code }) => console.log(code))
        await close()
      }`
      const command = [
        '-c',
        'ulimit -f 12000; exec "$0" "$@"',
        process.execPath,
        '--input-type=module',
        '--eval',
        program,
      ]
      const printed = execFileSync('sh', command, {
        encoding: 'utf8',
        env: { ...process.env, NODE_OPTIONS: '' },
      })
      expect(printed.trim().split('\n')).toEqual(Array.from({ length: 5 }, () => 'storage_full'))
    },
  )
})

/** Returns the offset of the next record. Only zeros follow it. */
function used(file: string): number {
  const bytes = readFileSync(file)
  let end = bytes.length
  while (bytes[end - 1] === 0) end--
  return end
}

function copied(file: string): string {
  copyFileSync(file, `${file}.copy`)
  truncateSync(`${file}.copy`, used(file))
  return `${file}.copy`
}
