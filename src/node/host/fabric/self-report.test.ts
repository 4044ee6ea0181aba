import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import {
  reportedProblems,
  reportedVitals,
  type SelfReport,
  type Vitals,
} from '../../../core/wire/index.ts'
import {
  createReportReader,
  reportIntervalMs,
  reportPauseMs,
  startSelfReports,
  troubledNodes,
} from './self-report.ts'

const VITALS: Vitals = {
  ...{
    calls_per_second: 12,
    failed_percent: 0,
    p95_ms: 4,
    loop_delay_ms: 1,
    cpu_percent: 9,
    memory_bytes: 80_000_000,
  },
  ...{ messages_waiting: 7, started_at: 1_000 },
}
const finding = (code: string, subject: string, severity: Finding['severity'] = 'warning') =>
  ({ code, subject, severity }) as Finding

function reporting(nodes: number) {
  const env = createVirtualEnv({ seed: 1 })
  const sent: { readonly atMs: number; readonly report: SelfReport | undefined }[] = []
  /** The neighbours that were notified immediately. */
  const signs: string[] = []
  const startMs = env.clock.monotonic()
  let source: () => SelfReport | undefined = () => undefined
  let found: readonly Finding[] = []
  let examined = (): void => {}
  const beat = () => void sent.push({ atMs: env.clock.monotonic() - startMs, report: source() })
  const reportWith = (given: typeof source) => {
    source = given
  }
  const stop = startSelfReports({
    env,
    nodeId: 'ws://me:1',
    fabric: {
      announcer: { beat, reportWith },
      peers: {
        sender: { connectedWith: () => ['ws://neighbour:1'] },
        views: { targetHint: () => nodes },
      },
      sync: { sendHeartbeat: (peers) => void signs.push(...peers) },
    },
    vitals: () => VITALS,
    findings: () => found,
    onExamined(observer) {
      examined = observer
      return () => {}
    },
  })
  const find = (...these: Finding[]): void => {
    found = these
  }
  return { env, sent, signs, stop, beat, find, examined: () => examined() }
}

describe("a node's self-report", () => {
  it.each([3, 100])('is sent every few seconds in a fabric of %i nodes', async (nodes) => {
    const { env, sent } = reporting(nodes)
    await env.advance(60_000)
    expect(sent).toHaveLength(
      Math.floor(60_000 / (Math.ceil(reportIntervalMs(nodes) / 1_000) * 1_000)),
    )
    expect(reportedVitals(sent[0]?.report ?? '')).toEqual({ ...VITALS, started_at: undefined })
  })

  it('is sent immediately when its problems change, subject to a rate limit', async () => {
    const { env, find, sent, signs } = reporting(1_000)
    await env.advance(20_000)
    expect([sent, signs]).toEqual([[], []])
    find(finding('queue_full', 'orders'), finding('loop_blocked', 'ws://me:1', 'critical'))
    await env.advance(1_000)
    expect(signs).toEqual(['ws://neighbour:1'])
    const since = Math.round(env.clock.wall())
    expect(reportedProblems(sent[0]?.report ?? '')).toEqual([
      ['critical', 'loop_blocked', '', since],
      ['warning', 'queue_full', 'orders', since],
    ])
    for (let second = 0; second < 30; second++) {
      find(finding('queue_full', `orders ${second}`))
      await env.advance(1_000)
    }
    expect(sent).toHaveLength(1 + Math.floor(30_000 / reportPauseMs(1_000)))
  })

  it('tells new problems at once after an examination, also just after a regular report', async () => {
    const { env, examined, find, sent, signs } = reporting(3)
    await env.advance(6_100)
    expect([sent.length, signs]).toEqual([1, []])
    find(finding('queue_full', 'orders'))
    examined()
    expect([sent.length, signs]).toEqual([2, ['ws://neighbour:1']])
  })

  it('keeps the start time of a problem across checks, and ends when monitoring stops', async () => {
    const { beat, env, find, sent, stop } = reporting(1_000)
    find(finding('queue_full', 'orders'))
    beat()
    await env.advance(5_000)
    find(finding('queue_full', 'orders'))
    beat()
    expect(sent[1]?.report).toEqual(sent[0]?.report)
    stop()
    beat()
    expect(sent[2]?.report).toBeUndefined()
    expect(env.pendingTimers).toBe(0)
  })
})

describe('the reports of other nodes', () => {
  const QUIET = 'Tg1SA1@pCLUd%7'
  const problem = (code: string, severity = 'warning') =>
    [QUIET, [severity, code, '', 1]] as unknown as SelfReport
  const catalogOf = (reports: Record<string, SelfReport | undefined>) => ({
    nodes: () => Object.keys(reports).map((node_id) => ({ node_id }) as never),
    reportOf(id: string) {
      const report = reports[id]
      return report === undefined ? undefined : { report, reportedAtMs: 10_000, epoch: 1_000_400 }
    },
  })

  it('are parsed once, and carry the time of observation', () => {
    const reports: Record<string, SelfReport | undefined> = { a: QUIET, b: undefined }
    const about = { name: 'till' }
    const read = createReportReader(
      { wall: () => 5_000, monotonic: () => 30_000 },
      catalogOf(reports),
      () => about,
    )
    const vitals = { calls_per_second: 1240, messages_waiting: 3, started_at: 1_000 }
    expect(read('a')).toMatchObject({ name: 'till', observedAt: 4_980, vitals })
    expect(read('a')).toBe(read('a'))
    expect(read('b')).toBe(about)
  })

  it('select the nodes to query: a few for each fault, the worst first', () => {
    const many = Object.fromEntries(
      Array.from({ length: 20 }, (_, at) => [`m${at}`, problem('clock_skewed')]),
    )
    const ids = troubledNodes(
      catalogOf({ ...many, quiet: QUIET, old: undefined, full: problem('queue_full', 'critical') }),
    )
    expect(ids).toHaveLength(21)
    expect(ids.slice(0, 5)).toEqual(['full', 'm0', 'm1', 'm2', 'm3'])
  })
})
