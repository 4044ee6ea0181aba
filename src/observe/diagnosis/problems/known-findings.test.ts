import { describe, expect, it } from 'vitest'
import { gonePeer, NOW, sampleNode } from '../../../../test/support/node-facts.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { examine } from '../../../core/telemetry/index.ts'
import type { Problem } from '../../../core/wire/index.ts'
import { findingsOf } from '../doctor/diagnose.ts'
import { comparedFindings } from './known-findings.ts'
import { ProblemBook } from './problem-book.ts'

describe('findings from the facts of all nodes', () => {
  const facts = [
    sampleNode('a', { peers: [gonePeer('b', 20)] }),
    sampleNode('c', { peers: [gonePeer('d', 20)] }),
  ]
  const book = new ProblemBook(createVirtualEnv({ seed: 1 }))
  book.update(findingsOf(examine(facts.slice(0, 1), []), []))
  const [problem] = book.present()

  const suspected = (nodes = facts) => findingsOf(examine(nodes, []), [])

  it('have the words of the problem that a node knows, and stand apart where it knows none', () => {
    const { known, others } = comparedFindings(suspected(), book.present())
    expect(known).toMatchObject([
      {
        code: 'peer_vanished',
        node: 'b',
        id: problem?.id,
        since: problem?.since,
        summary: problem?.summary,
      },
    ])
    expect(others).toMatchObject([{ code: 'peer_vanished', node: 'd' }])
    expect(others[0]).not.toHaveProperty('id')
  })

  it('leave the severity, the order and the first problem as the node has them', () => {
    const [first] = book.present()
    const milder = { ...first, id: 'log_lost-1-1', code: 'log_lost', severity: 'info' } as Problem
    const { known } = comparedFindings(suspected(), [milder, first as Problem])
    expect(known.map(({ code, severity }) => [code, severity])).toEqual([
      ['log_lost', 'info'],
      ['peer_vanished', first?.severity],
    ])
  })

  it('are evidence of a problem that they explain, and no second problem', () => {
    const stalled = {
      node_id: 'b',
      monitoring_url: 'http://b',
      reason: 'silent',
      error: 'no answer',
    } as const
    const seen = findingsOf(examine(facts.slice(0, 1), [stalled]), [])
    const { known, others } = comparedFindings(seen, book.present())
    expect(known[0]).toMatchObject({ id: problem?.id, summary: problem?.summary })
    expect(known).toHaveLength(1)
    expect(others).toEqual([])
  })

  it('leave alerts to a node that has heard of them: it knows whether their cause is over', () => {
    const about = { alert_id: 'x', severity: 'critical', metric: 'error_rate_percent' }
    const figure = { current_value: 50, threshold_value: 10, message: 'Critical', since: 0 }
    const alerts = [{ ...about, ...figure, cluster_id: 'alpha' }]
    const seen = suspected([sampleNode('a', { alerts })])
    const others = (hasHeardOf: (nodeId: string) => boolean) =>
      comparedFindings(seen, [], { hasHeardOf }).others.map(({ code }) => code)
    expect(others(() => false)).toEqual(['alert_active'])
    expect(others((nodeId) => nodeId === 'a')).toEqual([])
  })

  it('name what the problem is about also when the facts no longer show it', () => {
    const asked = {
      kind: 'call',
      subject: 'quote',
      reason: 'version',
      count: 3,
      detail: '',
    } as const
    const refusals = [
      { ...asked, first_at: NOW - 9, last_at: NOW - 8, latest_at: [NOW - 9, NOW - 9, NOW - 8] },
    ]
    const calls = new ProblemBook(createVirtualEnv({ seed: 1 }))
    calls.update(suspected([sampleNode('a', { refusals })]))
    expect(comparedFindings([], calls.present()).known).toMatchObject([
      { code: 'version_unsatisfied', node: 'a', subject: 'quote' },
    ])
  })

  it('end a problem that only older failures show, where only the latest count', () => {
    expect(comparedFindings([], book.present()).known).toMatchObject([
      { node: 'b', subject: 'b', id: problem?.id },
    ])
    const onlyShown = true
    expect(comparedFindings([], book.present(), { onlyShown })).toEqual({ known: [], others: [] })
  })
})
