import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { WorkTable } from '../../../core/telemetry/index.ts'
import type { WorkRow } from '../../../core/wire/index.ts'
import { Judges } from './judges.ts'
import { isHandover, isRowBatch, type RowBatch } from './messages.ts'
import { RowInbox } from './row-inbox.ts'
import { RowSender } from './row-sender.ts'
import { SharedRows, showsBusyLoop } from './shared-rows.ts'

const nodes = Array.from({ length: 100 }, (_, index) => `ws://n${index}`)
const judges = new Judges(nodes)
const rowOf = (name: string): WorkRow => ({ kind: 'call', name, labels: {}, cell: { count: 1 } })
const batch: RowBatch = {
  node_name: 'n1',
  node_id: 'ws://n1',
  sent_at: 0,
  judges: 7,
  rows: [rowOf('f')],
  changes: [],
}

it('sends the rows of any number of subjects to a few owners, on which all nodes agree', () => {
  const rows = nodes.map(rowOf)
  const sent = new RowSender().divide(rows, judges, 0)
  expect(sent.size).toBe(8)
  expect(new RowSender().divide(rows, new Judges(nodes.toReversed()), 0)).toEqual(sent)
})

it('says once that its work has ended, and then sends nothing', () => {
  const sender = new RowSender()
  sender.divide([rowOf('f')], judges, 0)
  expect([...sender.divide([], judges, 10).values()]).toEqual([{ rows: [], changes: [] }])
  expect(sender.divide([], judges, 20).size).toBe(0)
})

it('tells every judge of a change once, even if it has no work itself', () => {
  const sender = new RowSender()
  sender.changed({ at: 0, kind: 'start', summary: 'n1 started', labels: {} })
  expect(sender.isQuiet).toBe(true)
  sender.changed({ at: 0, kind: 'release', summary: 'web 2 started', labels: { program: 'web' } })
  expect(sender.isQuiet).toBe(false)
  expect([...sender.divide([], judges, 0).values()].map((one) => one.changes.length)).toEqual(
    Array(8).fill(2),
  )
  expect(sender.isQuiet).toBe(true)
  expect(sender.divide([], judges, 10).size).toBe(0)
})

it('counts a silent node as missing, unless it has said that its work ended or has left', () => {
  const inbox = new RowInbox()
  const missingAfter = (...batches: RowBatch[]): string[] => {
    for (const one of batches) inbox.add(one)
    return [...inbox.take(7, (id) => id === 'ws://left').missingNodes]
  }
  expect(missingAfter(batch)).toEqual([])
  expect(missingAfter()).toEqual(['n1'])
  expect(missingAfter({ ...batch, judges: 8 })).toEqual(['n1'])
  expect(missingAfter({ ...batch, rows: [] })).toEqual([])
  expect(missingAfter()).toEqual([])
  missingAfter({ ...batch, node_id: 'ws://left' })
  expect([missingAfter(), missingAfter()]).toEqual([['n1'], []])
})

it('sends the resources of an idle node only when they change, and its open work if there is any', () => {
  const chooser = new SharedRows({ failedSecondsOf: () => undefined })
  const level = (kind: WorkRow['kind'], name: string, amount: number, labels = {}): WorkRow => ({
    ...{ kind, name, labels },
    cell: { count: 0, level: amount },
  })
  const sent = (heap: number, open: number, ...work: WorkRow[]) =>
    chooser
      .among([
        level('resource', 'heap', heap),
        level('run', 'w', open, { operation: 'open' }),
        ...work,
      ])
      .map(({ name }) => name)
  sent(100e6, 0)
  expect(sent(100.1e6, 0)).toEqual([])
  expect(sent(110e6, 0)).toEqual(['heap'])
  expect(sent(110e6, 1)).toEqual(['heap', 'w'])
  expect(sent(110e6, 0, rowOf('f'))).toEqual(['heap', 'f'])
})

it('tells the judge in which seconds of each interval work has failed', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const table = new WorkTable(env, () => 'a')
  const chooser = new SharedRows(table)
  const cells: unknown[] = []
  table.onInterval(({ rows }) => cells.push(...chooser.among(rows).map(({ cell }) => cell)))
  await env.advance(10_500 - ((1000 * env.clock.wall()) % 10_000))
  const meter = table.meter('call', 'f')
  for (let second = 0; second < 30; second++) {
    if ([2, 3, 9, 10].includes(second)) meter.failed('boom')
    else meter.done(1)
    await env.advance(1_000)
  }
  expect(cells).toEqual([
    expect.objectContaining({ failures: 3, failed_seconds: 0b10_0000_1100 }),
    expect.objectContaining({ failures: 1, failed_seconds: 0b1 }),
    expect.not.objectContaining({ failed_seconds: expect.anything() }),
  ])
})

it.each([
  [5, false],
  [50, true],
])('takes a node whose event loop is %i ms late for busy: %s', (ms, isBusy) => {
  const cell = { count: 10, total: { sum_ms: 10 * ms, buckets: [] } }
  const is_busy = showsBusyLoop({ kind: 'resource', name: 'event_loop', labels: {}, cell })
  const inbox = new RowInbox()
  inbox.add({ ...batch, is_busy })
  expect(inbox.take(batch.judges, () => false).busyNodes.has(batch.node_name)).toBe(isBusy)
})

it('refuses malformed messages', () => {
  const cell = { count: 1, total: { sum_ms: 1, buckets: [[1e9, 1]] } }
  expect(isRowBatch(batch)).toBe(true)
  expect(isRowBatch({ ...batch, rows: [{ ...rowOf('f'), cell }] })).toBe(false)
  expect(isRowBatch(null)).toBe(false)
  expect(isHandover(batch)).toBe(false)
})

it('learns the kind of a server from the nodes that use it, unless that is no plain name', () => {
  const inbox = new RowInbox()
  const sent = { ...batch, products: { 'db:5432': 'PostgreSQL' } }
  inbox.add(sent)
  inbox.take(7, () => false)
  expect(['db:5432', 'other'].map((one) => inbox.productAt(one))).toEqual(['PostgreSQL', undefined])
  expect([sent, { ...batch, products: { db: 'a\nb' } }].map(isRowBatch)).toEqual([true, false])
})
