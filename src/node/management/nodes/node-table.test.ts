import { describe, expect, it } from 'vitest'
import type { Problem } from '../../../core/wire/index.ts'
import { type NodeReport, NodeTable, type NodeTableDeps } from './node-table.ts'

interface Known {
  readonly state?: string
  /** Its entries have expired. */
  readonly isExpired?: boolean
  readonly report?: NodeReport
}

const NUMBERS = {
  p95_ms: 4,
  loop_delay_ms: 1,
  cpu_percent: 9,
  memory_bytes: 5,
  messages_waiting: 7,
  started_at: 1,
  failed_percent: 0,
}

/** @param known other nodes, which can change between two looks */
function looking(known: Record<string, Known>, problems: readonly Partial<Problem>[] = []) {
  let nowMs = 0
  const others = () => Object.entries(known)
  const fabric = {
    catalog: {
      beatAgeMs: () => 0,
      nodes: () =>
        others().flatMap(([node_id, { isExpired }]) =>
          isExpired === true ? [] : [{ node_id, cluster_id: 'oak' }],
        ),
    },
    membership: {
      members: () =>
        others().map(([node_id, { state = 'alive' }]) => ({ node_id, state, last_seen: 50 })),
    },
    peers: { statusOf: () => undefined, views: { ownNode: () => ({}) } },
  }
  const table = new NodeTable({
    clock: { monotonic: () => nowMs, wall: () => 100 },
    nodeId: 'ws://me:1',
    clusterId: 'oak',
    fabric: fabric as unknown as NodeTableDeps['fabric'],
    own: () => ({
      name: 'me',
      version: '1',
      vitals: { ...NUMBERS, calls_per_second: 2 },
      observedAt: 100,
      isDrained: false,
    }),
    reportOf: (id) => known[id]?.report,
    problems: () =>
      problems.map(
        (one) => ({ nodes: [], subjects: [], consequences: [], ...one }) as unknown as Problem,
      ),
  })
  return (id: string) => {
    nowMs += 1_000
    return table.row(id)
  }
}

describe('the list of nodes', () => {
  it('keeps a node that vanished, with the name it had and without the calls it no longer has', () => {
    const known: Record<string, Known> = {
      'ws://a:1': {
        report: { name: 'till', vitals: { ...NUMBERS, calls_per_second: 3 }, observedAt: 99 },
      },
    }
    const look = looking(known)
    expect(look('ws://a:1')).toMatchObject({ name: 'till', status: 'healthy', calls_per_second: 3 })
    known['ws://a:1'] = { state: 'failed', isExpired: true }
    expect(look('ws://a:1')).toMatchObject({
      ...{ name: 'till', cluster_id: 'oak', status: 'unavailable', reason: 'gone' },
      ...{ calls_per_second: null, messages_waiting: 7, last_seen: 50 },
    })
  })

  it('keeps a node whose entries have expired though nobody found it dead: the way to it may be cut', () => {
    const known: Record<string, Known> = { 'ws://a:1': { report: { name: 'lab' } } }
    const look = looking(known)
    look('ws://a:1')
    known['ws://a:1'] = { isExpired: true }
    const lost = { name: 'lab', status: 'unavailable', reason: 'out of reach' }
    expect([look('ws://a:1'), look('ws://a:1')]).toMatchObject([lost, lost])
    known['ws://a:1'] = { isExpired: true, state: 'left' }
    expect(look('ws://a:1')).toBeUndefined()
  })

  it('forgets a node that said goodbye', () => {
    expect(looking({ 'ws://a:1': { state: 'left' } })('ws://a:1')).toBeUndefined()
  })

  it('calls a node without a name by its address, and knows nothing of what it does not report', () => {
    expect(looking({ 'ws://a:1': {} })('ws://a:1')).toMatchObject({
      name: 'a:1',
      version: null,
      observed_at: null,
      calls_per_second: null,
    })
  })

  it('judges a node by the worst problem about it; what is for information makes none unhealthy', () => {
    const [a, b] = ['ws://a:1', 'ws://b:1']
    const look = looking({ [a]: {}, [b]: {} }, [
      { id: '1', code: 'queue_full', severity: 'critical', nodes: [a] },
      { id: '2', code: 'slow_consumer', severity: 'warning', nodes: [a] },
      { id: '3', code: 'function_unknown', severity: 'info', nodes: [b] },
    ])
    expect(look(a)).toMatchObject({ status: 'critical', reason: 'queue full', problem_id: '1' })
    expect(look(b)).toMatchObject({ status: 'healthy', reason: '', problem_id: '3' })
  })

  it('calls no node healthy whose function fails, whatever causes that', () => {
    const [a, b, c] = ['ws://a:1', 'ws://b:1', 'ws://c:1']
    const about = (id: string) => [{ kind: 'node' as const, id, text: id }]
    const look = looking({ [a]: {}, [b]: {}, [c]: {} }, [
      {
        ...{ id: '1', code: 'function_failing', severity: 'critical', subjects: about(a) },
        consequences: [{ code: 'function_failing', summary: '', subjects: about(b) }],
      },
      { id: '2', code: 'function_unknown', severity: 'warning', subjects: about(c) },
    ])
    const failing = { status: 'critical', reason: 'a function fails', problem_id: '1' }
    expect([look(a), look(b)]).toMatchObject([failing, failing])
    expect(look(c)).toMatchObject({ status: 'healthy', problem_id: null })
  })
})
