/** Statements of a driver that is not measured are seen only by the database. */
import { expect, it } from 'vitest'
import {
  type LockingSession,
  LockQueues,
} from '../../../../src/core/storage/postgres/lock-queues.ts'
import type { Finding } from '../../../../src/core/telemetry/index.ts'
import { WaitReport } from '../../../../src/core/telemetry/waits/wait-report.ts'
import { rootCauses } from '../../../../src/observe/diagnosis/causes/root-causes.ts'
import { chainOf, WaitGraph, withChain } from '../../../../src/observe/diagnosis/index.ts'
import { reportSessions } from '../../../../src/observe/recording/database-waits.ts'

const session = (pid: number, program: string, blockers: number[]): LockingSession => ({
  ...{ pid, program, blockers, isOfDatabase: true, state: 'active', command: null },
  ...{ transactionMs: 30_000, waitedMs: 20_000, table: 'orders', lockType: 'relation' },
  ...{ user: 'app', isOfNode: false, heldTable: null, excludesWriters: false, waitEvent: null },
})

const finding = (code: string, work: NonNullable<Finding['work']>): Finding => ({
  ...{ code, work, severity: 'warning', node: 'a', subject: work.name, subjects: [] },
  ...{ summary: `${work.name} waits.`, evidence: [], remedy: '', command: '' },
})

it('follows the lead about a lock through a migration to the head of its queue', () => {
  const report = new WaitReport('a', { monotonic: () => 0, wall: () => 0 })
  const queries = [3, 4, 5].map((pid) => session(pid, 'shop', [2]))
  const sessions = [session(1, 'metabase', []), session(2, 'migrate', [1]), ...queries]
  reportSessions(report, new LockQueues(sessions), 0)
  const graph = new WaitGraph(0)
  graph.add('a', report.finish())
  const database = { kind: 'database', name: 'PostgreSQL' }
  const chain = chainOf(graph, { ...database, reason: 'contention' }) ?? expect.unreachable()
  const lead = finding('database_strained', { ...database, operation: 'contention' })
  const roots = rootCauses([
    finding('work_slower', { kind: 'call', name: 'order' }),
    withChain({ ...lead, minor: true }, chain),
  ])
  expect(roots.map((root) => root.finding.summary)).toEqual([
    expect.stringMatching(/^order waits\. Since about .* held up by .* metabase \(pid 1\)/),
  ])
})
