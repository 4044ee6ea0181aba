import { describe, expect, it } from 'vitest'
import { createVirtualEnv, silentLog } from '../../../core/base/index.ts'
import { openMemoryStorage } from '../../../jobs/storage/index.ts'
import type { Entry } from '../raft/log.ts'
import { MemberStore } from '../storage/member-store.ts'
import {
  createStoredForm,
  entryChecksum,
  readPythonState,
  snapshotChecksum,
} from './stored-form.ts'

const FORM = createStoredForm(createVirtualEnv({ seed: 1 }))
const ENTRY: Entry = {
  term: 3,
  index: 12,
  type: 'command',
  command: '{"op":"set","k":"x","v":1}',
  clientId: 'c1',
  requestId: '01ARZ3NDEKTSV4RRFFQ69G5FAV',
  timestamp: 1700000000.25,
}

describe('the checksum of stored state', () => {
  it('matches that of the Python implementation', () => {
    expect(entryChecksum(ENTRY)).toBe(
      '681842504178ca8756399118dd0a1cda65cd98e2d05b014f678f0e943f7c4369',
    )
    const snapshot = {
      last_included_index: 5,
      last_included_term: 2,
      state_machine_state: btoa('{}'),
      size_bytes: 2,
    }
    const more = { configuration: ['a', 'b'], snapshot_id: 's1', created_at: 1700000001.5 }
    expect(snapshotChecksum({ ...snapshot, ...more })).toBe(
      'c30f0d3db15420fffc4e88066df3e75f41322b0259c4bdcd037f34db32929060',
    )
  })

  it('detects a damaged snapshot, and the full log is used instead', async () => {
    const storage = openMemoryStorage()
    const store = new MemberStore(storage, 'default', silentLog, FORM)
    await store.load()
    const members = { voters: ['a'], learners: [] }
    await store.found('a', members)
    const state = {
      term: 3,
      votedFor: 'a',
      from: 1,
      entries: [{ ...ENTRY, index: 1 }],
      coveredIndex: 0,
    }
    await store.write({ ...state, snapshot: { index: 1, term: 3, members, state: '\0ÿ' } })
    expect((await store.load())?.snapshot).toMatchObject({ index: 1, state: '\0ÿ' })
    await storage.keys.put('mpreg:raft', 'default/1', '{}', null)
    expect(await store.load()).toMatchObject({ snapshot: undefined, entries: [{ index: 1 }] })
  })

  it('prevents a member with a damaged log from starting', async () => {
    const storage = openMemoryStorage()
    const store = new MemberStore(storage, 'default', silentLog, FORM)
    await store.load()
    await store.found('a', { voters: ['a'], learners: [] })
    const entries = [1, 2].map((index) => ({ ...ENTRY, index }))
    await store.write({
      term: 3,
      votedFor: 'a',
      from: 1,
      entries,
      snapshot: undefined,
      coveredIndex: 0,
    })
    expect(await store.load()).toMatchObject({ term: 3, votedFor: 'a', entries })
    const [text = ''] = await storage.logs.read('raft/default', 2, 1)
    await storage.logs.write('raft/default', { from: 2, entries: [text.replace('"v":1', '"v":2')] })
    await expect(store.load()).rejects.toThrow('entry 2 of its log does not match its checksum')
  })
})

describe('the state of a Python member', () => {
  const stateWith = (...entries: readonly string[]) =>
    `{"current_term": 3, "voted_for": "a", "log_entries": [${entries.join(', ')}]}`
  const first = FORM.textOf({ ...ENTRY, index: 1 })

  it('is imported together with its vote', () => {
    expect(readPythonState(stateWith(first))).toEqual({
      term: 3,
      votedFor: 'a',
      entries: [{ ...ENTRY, index: 1 }],
    })
  })

  it.each([
    ['{', 'is not JSON'],
    ['{}', 'has no current_term'],
    ['{"current_term": 1}', 'has no log_entries'],
    [stateWith(first.replace('"c1"', '"c2"')), 'entry 1 of its log does not match its checksum'],
    [stateWith(first, first), 'entry 2 of its log says that it is entry 1'],
    [stateWith('7'), 'entry 1 of its log is none'],
  ])('is refused when it is damaged: %s', (text, why) =>
    expect(() => readPythonState(text)).toThrow(why),
  )
})
