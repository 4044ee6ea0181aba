import { expect, it } from 'vitest'
import { Blockers } from './blockers.ts'
import { PoolTimeoutError } from './connection-pool.ts'
import type { Database } from './database.ts'

it('names the application that blocks a node, even beside an older session of a node', async () => {
  const reader = { user: 'app', blockers: [], heldTable: 'job', excludesWriters: false }
  const sessions = JSON.stringify([
    { ...reader, pid: 1, program: 'mpreg a', isOfNode: true, transactionMs: 9_000 },
    { ...reader, pid: 2, program: 'user app', isOfNode: false, transactionMs: 8_000 },
    { ...reader, pid: 3, program: 'mpreg b', isOfNode: true, transactionMs: 1, blockers: [1, 2] },
  ])
  const database = { place: 'shop', query: async () => [{ sessions }] } as unknown as Database
  const error = await new Blockers(database).explain(new PoolTimeoutError())
  expect(error?.message).toBe(
    'shop cannot be used now: a session (user app, pid 2) has locked the table job. Let it finish, or run SELECT pg_terminate_backend(2) as user app or one with the role pg_signal_backend',
  )
})
