/** A node that is rolled back to 0.6.0 can still be asked about a queue that was set aside. */
import { expect, it } from 'vitest'
import * as present from '../../src/index.ts'
import type { SetAsideRequest } from '../../src/jobs/server/remote/merging/set-aside-jobs.ts'
import { inSqlite, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const old: typeof present = await import(buildRelease('0.6.0').module('index.js'))

it('0.6.0 denies having a copy, and takes neither request for a merge', async () => {
  const authToken = 'the-token-of-the-administrator'
  const node = await startNode(old, { ...(await inSqlite()), discoveryAdminToken: authToken })
  await node.declareQueue('bills')
  const job = await node.submit('bills', 7)
  await using admin = await present.connect({ url: node.url, authToken })
  const ask = (request: SetAsideRequest) =>
    admin.call('queue_between_nodes', JSON.stringify(request))
  const copy = { name: 'bills', source: 'claim' }
  expect(await ask({ ...copy, kind: 'set_aside', node: node.url })).toBe('no_queue')
  expect(await ask({ ...copy, kind: 'set_aside_jobs', ids: [job.id] })).toBe('no_queue')
  // During a merge, an unknown job would count as waiting.
  expect((await node.job('bills', 'never').status()).state).toBe('unknown')
  node.consume('bills', ({ payload }) => payload)
  expect(await job.result()).toBe(7)
})
