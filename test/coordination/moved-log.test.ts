/**
 * Tests a member whose log an earlier release stored in the database. The member continues with a
 * journal, after which the earlier release can no longer use the log.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createStoredForm } from '../../src/coordination/server/default-group/stored-form.ts'
import { MemberStore } from '../../src/coordination/server/storage/member-store.ts'
import { type Env, silentLog } from '../../src/core/base/index.ts'
import type { StateStorage } from '../../src/core/storage/index.ts'
import type { LocalQueueStorage } from '../../src/jobs/storage/index.ts'
import { openSqliteStorage } from '../../src/node/storage/index.ts'

/** A database written by the last release that kept logs in the database (commit 1ce36f8). */
const BEFORE = gunzipSync(readFileSync(join(import.meta.dirname, 'log-in-database.sqlite.gz')))
const FORM = createStoredForm({
  clock: { wall: () => 0 },
  random: { ulid: () => '' },
} as unknown as Env)
const JOURNAL = 'mpreg.sqlite.raft-coordination.journal'
const SELF = 'ws://127.0.0.1:7401#0a0b0c0d0e0f'

let directory: string
const opened: LocalQueueStorage[] = []

function open(): LocalQueueStorage {
  const storage = openSqliteStorage({
    directory,
    filename: 'mpreg.sqlite',
    node: 'oak',
    synchronous: 'FULL',
    writeAheadLog: true,
  })
  opened.push(storage)
  return storage
}
async function close(): Promise<void> {
  for (const storage of opened.splice(0)) await storage.close()
}
const coordination = (storage: StateStorage): MemberStore =>
  new MemberStore(storage, 'coordination', silentLog)
/** Opens the storage as the earlier release would, without the journal. */
const earlier = ({ journal: _, ...storage }: StateStorage): MemberStore => coordination(storage)

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-moved-log-'))
  writeFileSync(join(directory, 'mpreg.sqlite'), BEFORE)
})
afterEach(async () => {
  await close()
  rmSync(directory, { recursive: true })
})

const STATE = {
  id: SELF,
  term: 3,
  votedFor: `${SELF}2`,
  members: { voters: [SELF, `${SELF}2`, `${SELF}3`], learners: [] },
  snapshot: { index: 3, term: 1, state: 'state up to 3' },
  entries: [
    { index: 4, term: 1, command: '{"n":4}' },
    { index: 5, term: 3, command: '"Zürich"', timestamp: 1_900_000_000.5 },
    { index: 6, term: 3, command: 'null' },
  ],
}

describe('a log stored by an earlier release', () => {
  it('is loaded with its term, vote, members, snapshot and entries, and can be continued', async () => {
    const store = coordination(open())
    expect(await store.load()).toMatchObject(STATE)
    await store.write({
      term: 4,
      votedFor: SELF,
      from: undefined,
      entries: [],
      snapshot: undefined,
      coveredIndex: 3,
    })
    await close()
    expect(await coordination(open()).load()).toMatchObject({ ...STATE, term: 4, votedFor: SELF })
  })

  it('of the default group is kept in full, for members of the Python implementation', async () => {
    const stored = await new MemberStore(open(), 'default', silentLog, FORM).load()
    expect(stored).toMatchObject({
      id: 'ws://127.0.0.1:7401',
      term: 3,
      votedFor: 'ws://127.0.0.1:74012',
      snapshot: { index: 3 },
    })
    expect(stored?.entries.map(({ command }) => command)).toEqual([
      '{"n":1.0}',
      '{"n":2.0}',
      '{"n":3.0}',
      '{"n":4.0}',
      '"Zürich"',
      'null',
    ])
  })

  it('is refused by that release from then on, as is the database of a group that was founded later', async () => {
    const storage = open()
    await expect(earlier(storage).load()).resolves.toMatchObject(STATE)
    await coordination(storage).load()
    await expect(earlier(storage).load()).rejects.toThrow(
      'it has format 2, and this release reads format 1; start a newer release',
    )
    await close()
    for (const file of readdirSync(directory)) rmSync(join(directory, file))
    const fresh = open()
    const store = coordination(fresh)
    expect(await store.load()).toBeUndefined()
    await store.found(SELF, STATE.members)
    await expect(earlier(fresh).load()).rejects.toThrow('start a newer release')
  })

  it('is complete wherever the node was killed during the migration, and is never usable by both releases', async () => {
    for (let calls = 0, isMoved = false; !isMoved; calls++) {
      await close()
      for (const file of readdirSync(directory)) rmSync(join(directory, file))
      writeFileSync(join(directory, 'mpreg.sqlite'), BEFORE)
      isMoved = await coordination(killedAfter(calls, open()))
        .load()
        .then(
          () => true,
          () => false,
        )
      await close()
      const storage = open()
      const hasEarlier = await earlier(storage)
        .load()
        .then(
          () => true,
          () => false,
        )
      expect(hasEarlier).toBe(calls === 0)
      expect(await coordination(storage).load()).toMatchObject(STATE)
    }
  })

  it('is not rolled back by restoring a copy of the database', async () => {
    const store = coordination(open())
    await store.load()
    await store.write({
      term: 9,
      votedFor: SELF,
      from: undefined,
      entries: [],
      snapshot: undefined,
      coveredIndex: 3,
    })
    await close()
    writeFileSync(join(directory, 'mpreg.sqlite'), BEFORE)
    expect(await coordination(open()).load()).toMatchObject({ ...STATE, term: 9, votedFor: SELF })
    await close()

    // Simulates starting the earlier release with the copy.
    writeFileSync(join(directory, 'mpreg.sqlite'), BEFORE)
    const storage = open()
    const copy = earlier(storage)
    await copy.load()
    await copy.write({
      term: 10,
      votedFor: null,
      from: undefined,
      entries: [],
      snapshot: undefined,
      coveredIndex: 3,
    })
    await expect(coordination(storage).load()).rejects.toThrow(
      'an earlier release has continued with a copy of its log',
    )
  })

  it('can be lost with its file, after which a member that can take a new id starts afresh and any other member does not start', async () => {
    const storage = open()
    await coordination(storage).load()
    await new MemberStore(storage, 'default', silentLog, FORM).load()
    await close()
    for (const file of readdirSync(directory))
      if (file.endsWith('.journal')) rmSync(join(directory, file))
    const again = open()
    await expect(new MemberStore(again, 'default', silentLog, FORM).load()).rejects.toThrow(
      'its log is missing at',
    )
    expect(await coordination(again).load(true)).toBeUndefined()
    expect(readdirSync(directory)).toContain(JOURNAL)
  })
})

/** Wraps the storage so that only the given number of changes succeed. */
function killedAfter(calls: number, storage: LocalQueueStorage): StateStorage {
  let left = calls
  const limited = <Store extends object>(store: Store): Store =>
    new Proxy(store, {
      get: (target, name) => {
        const method = target[name as keyof Store] as (
          ...args: readonly unknown[]
        ) => Promise<unknown>
        if (!['write', 'trim', 'put', 'remove'].includes(String(name))) return method
        return async (...args: readonly unknown[]) => {
          if (left-- <= 0) throw new Error('killed')
          return method(...args)
        }
      },
    })
  return {
    ...storage,
    keys: limited(storage.keys),
    logs: limited(storage.logs),
    journal: async (name) => {
      const journal = await (storage.journal as NonNullable<typeof storage.journal>)(name)
      return { ...journal, logs: limited(journal.logs) }
    },
  }
}
