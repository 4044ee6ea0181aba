import { expect, it } from 'vitest'
import type { PostgresQueueStore } from '../../../storage/index.ts'
import { PostgresOperations } from './postgres-operations.ts'

it('keeps messages from consumers while the node of another queue is tried several times', async () => {
  const reserved: number[] = []
  const reserve = async (...args: readonly unknown[]) => {
    reserved.push(args.at(-1) as number)
    return []
  }
  const store = { reserve, reservedFor: reserve, reserveLetters: reserve }
  const operations = new PostgresOperations({
    number: 1,
    store: store as Partial<PostgresQueueStore> as PostgresQueueStore,
    defaults: () => ({}) as never,
    room: () => 9,
    changed() {},
    letterRow: () => ({}) as never,
  })
  await operations.reserve(1, { move: 'a', sentUntil: 1e10, ids: undefined, idEnd: '' })
  await operations.reserveLetters('a', ['1'])
  // A node that does not answer is tried again after a minute.
  for (const seconds of reserved) expect(seconds).toBeGreaterThanOrEqual(4 * 60)
  expect(reserved).toHaveLength(3)
})
