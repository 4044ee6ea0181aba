import { describe, expect, it } from 'vitest'
import type { Call } from '../../../jobs/storage/calls.ts'
import { macroTurn } from '../../base/index.ts'
import { checkpointPages, WriteBack } from './write-back.ts'

const MB = 2 ** 20

const put = (bytes: number): Call[] => [['keys', 'put', 'cache', 'key', 'x'.repeat(bytes), null]]

function slowDisk() {
  const syncs: PromiseWithResolvers<void>[] = []
  const writeBack = new WriteBack(() => {
    const sync = Promise.withResolvers<void>()
    syncs.push(sync)
    return sync.promise
  })
  return { syncs, writeBack }
}

describe('the write-ahead log with synchronous=NORMAL', () => {
  it('is flushed after 2 MB, one write-back at a time, even after one has failed', async () => {
    const { syncs, writeBack } = slowDisk()
    writeBack.committed(put(MB))
    expect(syncs).toHaveLength(0)
    writeBack.committed(put(MB))
    writeBack.committed(put(5 * MB))
    expect(syncs).toHaveLength(1)
    syncs[0]?.reject(new Error('EIO'))
    await macroTurn()
    expect(syncs).toHaveLength(2)
    syncs[1]?.resolve()
    await macroTurn()
    expect(syncs).toHaveLength(2)
  })

  it('counts the text written by every store', () => {
    const text = 'x'.repeat(2 * MB)
    const calls: Call[] = [
      ['queues', 'add', 'jobs', { body: text }],
      ['queues', 'change', 'jobs', [['bury', 1, text]]],
      ['logs', 'write', 'backlog', { entries: [text] }],
    ]
    for (const call of calls) {
      const { syncs, writeBack } = slowDisk()
      writeBack.committed([call])
      expect(syncs).toHaveLength(1)
    }
  })

  it('grows beyond its default size only while the disk has space above the reserve', () => {
    const disks = [10, 78, 200].map((free) => ({ freeBytes: free * MB, keptFreeBytes: 64 * MB }))
    expect(disks.map(checkpointPages)).toEqual([1_000, 1_000, 4_000])
  })

  it('is also flushed after many small transactions', () => {
    const { syncs, writeBack } = slowDisk()
    for (let count = 0; count < 200; count++) writeBack.committed(put(0))
    expect(syncs).toHaveLength(1)
  })
})
