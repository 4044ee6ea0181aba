import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { type Examination, faults, readSuspicion } from '../../core/telemetry/index.ts'
import { ProblemBook } from '../../observe/diagnosis/index.ts'
import { type StorageNodeFacts, storageDoctor } from './doctor.ts'

const CASES: Readonly<
  Record<
    string,
    { readonly bytes: number; readonly is_damaged?: boolean; readonly finds: readonly string[] }
  >
> = {
  'a storage with room': { bytes: 840, finds: [] },
  'a storage that fills up': { bytes: 850, finds: ['warning storage_full a /state'] },
  'a storage that is damaged': {
    bytes: 50,
    is_damaged: true,
    finds: ['critical storage_damaged a /state'],
  },
  'a storage that is full': { bytes: 990, finds: ['critical storage_full a /state'] },
}

describe('the doctor on storage', () => {
  it.each(Object.entries(CASES))('examines %s', (_name, { finds, ...storage }) => {
    const nodes = [
      { node_id: 'a', storage: { path: '/state', bytes_max: 1_000, ...storage } },
      { node_id: 'b' },
    ]
    const findings = storageDoctor.examine({ nodes } as unknown as Examination<StorageNodeFacts>)
    expect(
      findings.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })

  it.for([{ finds: ['critical storage_unavailable a: ECONNREFUSED'] }])(
    'reports a node that cannot use its database',
    ({ finds }) => {
      const outage = { place: 'PostgreSQL at db/mpreg', error: 'ECONNREFUSED' }
      const nodes = [{ node_id: 'a', database_outage: outage }, { node_id: 'b' }]
      const findings = storageDoctor.examine({ nodes } as unknown as Examination<StorageNodeFacts>)
      expect(
        findings.map(({ code, evidence, severity }) => `${severity} ${code} ${evidence}`),
      ).toEqual(finds)
    },
  )

  it("names the lock that blocks its database, as the cause of its queues' faults", () => {
    const outage = { place: 'db', error: 'migration has locked it', lock_remedy: 'Let it finish' }
    const nodes = [{ node_id: 'a', database_outage: outage }]
    expect(
      storageDoctor.examine({ nodes } as unknown as Examination<StorageNodeFacts>),
    ).toMatchObject([
      {
        summary: 'Node a cannot use db: migration has locked it.',
        remedy: expect.stringMatching(/^Let it finish\./),
        causes: expect.arrayContaining([faults.deliveriesStopped('a')]),
      },
    ])
  })

  it('distinguishes a disk filled by other files from one that is full of messages', () => {
    const examined = (bytes: number, free: number) => {
      const disk = { bytes: 1_000, free_bytes: free, kept_free_bytes: 64 }
      const nodes = [
        {
          node_id: 'a',
          storage: { path: '/state', bytes, bytes_max: bytes + Math.max(0, free - 64), disk },
        },
      ]
      return storageDoctor.examine({ nodes } as unknown as Examination<StorageNodeFacts>)
    }
    expect(examined(10, 500)).toEqual([])
    expect(examined(10, 60)).toMatchObject([
      { severity: 'critical', remedy: expect.stringContaining('other files'), machine: 'a' },
    ])
    expect(examined(900, 70)).toMatchObject([
      { severity: 'critical', remedy: expect.stringContaining('Start more consumers') },
    ])
  })

  it('detects a full disk even if the storage file has free space inside', () => {
    const disk = { bytes: 1_000, free_bytes: 0, kept_free_bytes: 64 }
    const nodes = [{ node_id: 'a', storage: { path: '/state', bytes: 50, bytes_max: 100, disk } }]
    const found = storageDoctor.examine({ nodes } as unknown as Examination<StorageNodeFacts>)
    expect(found).toMatchObject([{ severity: 'critical', code: 'storage_full' }])
  })

  const findingOn = (diskBytes: number, fileBytes: number) => {
    const disk = { bytes: diskBytes, free_bytes: diskBytes - fileBytes, kept_free_bytes: 67e6 }
    const storage = { path: '/state', bytes: 1e5, bytes_max: fileBytes, disk }
    const exam = { nodes: [{ node_id: 'a', storage }] }
    return storageDoctor.examine(exam as unknown as Examination<StorageNodeFacts>)[0]
  }

  it('reports the free space in a drained file, and blames neither consumers nor other files', () => {
    expect(findingOn(72e6, 6e6)).toMatchObject({
      summary: expect.stringContaining('fit into the 5.9 MB that are free'),
      remedy: 'Free space on the disk of /state, or move it to a larger one.',
    })
  })

  it('recommends a larger disk if the disk is smaller than the reserve', () => {
    expect(findingOn(4e6, 1e5)).toMatchObject({
      summary: expect.stringContaining('rejects new messages'),
      remedy: expect.stringContaining('smaller than what nodes leave free'),
    })
  })

  it('treats a disk that is full, then free, then full again as a new problem', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const book = new ProblemBook(env)
    const look = (fullSince?: number) => {
      const storage = {
        path: '/state',
        bytes: fullSince === undefined ? 50 : 990,
        bytes_max: 1_000,
      }
      const nodes = [{ node_id: 'a', storage: { ...storage, full_since: fullSince } }]
      const exam = { nodes } as unknown as Examination<StorageNodeFacts>
      book.update(storageDoctor.examine(exam).map(readSuspicion))
      return book.present().map(({ since }) => since)
    }
    const first = env.clock.wall()
    expect(look(first)).toEqual([first])
    await env.advance(10_000)
    expect(look()).toEqual([])
    await env.advance(10_000)
    const second = env.clock.wall()
    expect(look(second)).toEqual([second])
  })

  it('accepts the facts of nodes without storage, and refuses malformed facts', () => {
    expect(storageDoctor.facts({})).toBeUndefined()
    expect(
      storageDoctor.facts({ storage: { path: '/state', bytes: 1, bytes_max: 2 } }),
    ).toBeUndefined()
    expect(storageDoctor.facts({ storage: { path: '/state', bytes: 'many', bytes_max: 2 } })).toBe(
      '.storage.bytes',
    )
  })
})
