/** Tests a journal on a disk that is temporarily full. */
import fs, { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { openJournal } from '../../../src/core/storage/journal/journal.ts'

const disk = { isFull: false }
const full = Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-full-'))
  const { write } = fs
  vi.spyOn(fs, 'write').mockImplementation((...args: unknown[]) =>
    disk.isFull ? (args.at(-1) as (error: Error) => void)(full) : Reflect.apply(write, fs, args),
  )
  syncBuiltinESMExports()
})
afterEach(() => {
  disk.isFull = false
  vi.restoreAllMocks()
  syncBuiltinESMExports()
  rmSync(directory, { recursive: true })
})

it('a journal holds back writes, says why, and continues when there is room again', async () => {
  const path = join(directory, 'a.journal')
  const journal = await openJournal(path, true)
  await journal.logs.write('raft', { entries: ['one'], state: 'term 1' })
  disk.isFull = true
  const waiting = [
    journal.logs.write('raft', { entries: ['two'] }),
    journal.logs.write('raft', { entries: ['three'], state: 'term 2' }),
  ]
  await vi.waitFor(() => expect(journal.trouble()).toContain(`${path} cannot grow (ENOSPC`))
  disk.isFull = false
  expect(await Promise.all(waiting)).toEqual([
    { first: 1, next: 3, state: 'term 1' },
    { first: 1, next: 4, state: 'term 2' },
  ])
  expect(journal.trouble()).toBeUndefined()
  await journal.close()
  const again = await openJournal(path, true)
  expect(await again.logs.read('raft', 1, 9)).toEqual(['one', 'two', 'three'])
  await again.close()
})

it('a journal closes without its pending writes, and keeps all acknowledged ones', async () => {
  const path = join(directory, 'a.journal')
  const journal = await openJournal(path, true)
  await journal.logs.write('raft', { entries: ['one'] })
  disk.isFull = true
  const waiting = journal.logs.write('raft', { entries: ['two'] })
  const refused = expect(waiting).rejects.toMatchObject({ code: 'storage_full' })
  await vi.waitFor(() => expect(journal.trouble()).toBeDefined())
  await journal.close()
  await refused
  disk.isFull = false
  const again = await openJournal(path, true)
  expect(await again.logs.read('raft', 1, 9)).toEqual(['one'])
  await again.close()
})
