import type { Env } from '../../src/core/base/index.ts'
import { groupRows, SystemReader, WorkTable } from '../../src/core/telemetry/index.ts'
import type { WorkKind, WorkRow } from '../../src/core/wire/index.ts'
import type { Node } from '../../src/index.ts'

/** Returns a table of measurements whose intervals end, as they do in a monitored node. */
export function observedTable(env: Env): WorkTable {
  const table = new WorkTable(env, () => 'node-a')
  table.onInterval(() => {})
  return table
}

/** Returns the reader of a table's requests, and a function that records some. */
export function measuredRequests(env: Env, table = observedTable(env)) {
  const meter = table.meter('request', '')
  const reader = new SystemReader(env.clock, {
    system: 'rpc',
    systemName: 'node-a',
    activeConnections: () => 2,
    operations: table.recent('request'),
  })
  return {
    metrics: () => reader.metrics(),
    lifetimeLatencies: () => reader.lifetimeLatencies(),
    record(ms: number, isOk: boolean): void {
      if (isOk) meter.done(ms)
      else meter.failed('down', ms)
    },
  }
}

/** Returns a function that adds up a real node's finished work, without waiting for an interval. */
export function collectRows(
  node: Pick<Node, 'debugWork'>,
  by: Parameters<typeof groupRows>[1] = ['caller', 'program', 'reason', 'release'],
) {
  const table = node.debugWork() as WorkTable
  const rows: WorkRow[] = []
  table.onInterval((interval) => rows.push(...interval.rows))
  return (kind: WorkKind) => {
    rows.push(...table.takeUnfinished().rows)
    const finished = rows.filter((row) => row.kind === kind && row.cell.level === undefined)
    return groupRows(finished, by).map(({ cell, labels, name }) => ({ name, ...labels, ...cell }))
  }
}
