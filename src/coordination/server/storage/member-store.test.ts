import { expect, it } from 'vitest'
import { silentLog } from '../../../core/base/index.ts'
import { openMemoryStorage } from '../../../jobs/storage/index.ts'
import { MemberStore } from './member-store.ts'

it('can found a member again after its storage refused the first attempt', async () => {
  const storage = openMemoryStorage()
  let isFull = true
  const { logs } = storage
  const write: typeof logs.write = async (...change) => {
    if (isFull) throw new Error('no room')
    return logs.write(...change)
  }
  const store = new MemberStore({ ...storage, logs: { ...logs, write } }, 'coordination', silentLog)
  const members = { voters: ['a'], learners: [] }
  await store.load()
  await expect(store.found('a', members)).rejects.toThrow('no room')
  isFull = false
  await store.found('a', members)
  expect(await store.load()).toMatchObject({ id: 'a', members })
})
