import { describe, expect, it } from 'vitest'
import { macroTurn } from '../../base/index.ts'
import { checkpointPages, WriteBack } from './write-back.ts'

const MB = 2 ** 20

function slowDisk() {
  const syncs: PromiseWithResolvers<void>[] = []
  const writeBack = new WriteBack(() => {
    const sync = Promise.withResolvers<void>()
    syncs.push(sync)
    return sync.promise
  })
  return { syncs, writeBack }
}

describe('the write-ahead log at NORMAL', () => {
  it('goes to the disk after 2 MB of messages, one write-back at a time, also after one has failed', async () => {
    const { syncs, writeBack } = slowDisk()
    writeBack.committed(MB)
    expect(syncs).toHaveLength(0)
    writeBack.committed(MB)
    writeBack.committed(5 * MB)
    expect(syncs).toHaveLength(1)
    syncs[0]?.reject(new Error('EIO'))
    await macroTurn()
    expect(syncs).toHaveLength(2)
    syncs[1]?.resolve()
    await macroTurn()
    expect(syncs).toHaveLength(2)
  })

  it('is longer than by default only while the disk has room', () => {
    expect([10 * MB, 64 * MB].map(checkpointPages)).toEqual([1_000, 4_000])
  })

  it('goes to the disk after many small transactions too', () => {
    const { syncs, writeBack } = slowDisk()
    for (let count = 0; count < 200; count++) writeBack.committed(0)
    expect(syncs).toHaveLength(1)
  })
})
