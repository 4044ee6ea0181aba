/**
 * Version 0.2.0 added a self-report to the heartbeat of a node. Nodes of 0.1.0 read the heartbeat
 * and skip the report.
 */
import { describe, expect, it } from 'vitest'
import {
  encodeSync,
  packVitals,
  reportedProblem,
  type SelfReport,
  type SyncMessage,
} from '../../src/core/wire/index.ts'
import { buildRelease } from './releases.ts'

const vitals = packVitals({
  ...{
    calls_per_second: 1240,
    failed_percent: 0.5,
    p95_ms: 14,
    loop_delay_ms: 1,
    cpu_percent: 35,
    memory_bytes: 2e8,
  },
  messages_waiting: 3,
})
const reports: readonly SelfReport[] = [
  vitals,
  [vitals, reportedProblem('critical', 'queue_full', 'orders', 1_761_000_000)],
]
const stamps = reports.map((report, beat) => ({
  node_id: 'ws://a:1',
  epoch: 5,
  version: 4,
  beat,
  age_ms: 250,
  report,
}))
const record = { cluster_id: 'c', instance_id: 'i', since: 0, whole: 4, entries: [], removals: [] }

describe('release 0.1.0', () => {
  it.each<SyncMessage>([
    { kind: 'have', items: stamps },
    { kind: 'items', buckets: [1], items: stamps },
    { kind: 'state', owners: stamps.map((stamp) => ({ ...stamp, ...record })) },
  ])('reads a heartbeat in $kind, and skips the report', async (message) => {
    const { decodeSync } = (await import(
      buildRelease('0.1.0').module('wire/index.js')
    )) as typeof import('../../src/core/wire/index.ts')
    const withoutReports = JSON.parse(
      JSON.stringify(message, (name, value) => (name === 'report' ? undefined : value)),
    )
    const text = encodeSync(message)
    expect(text).toContain(vitals)
    expect(decodeSync(JSON.parse(text), text, 0)).toEqual({ message: withoutReports, dropped: [] })
  })
})
