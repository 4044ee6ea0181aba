import { describe, expect, it } from 'vitest'
import type { Examination } from '../../../core/telemetry/index.ts'
import { faults } from '../../../core/telemetry/index.ts'
import type { DivisionFacts } from './division-doctor.ts'
import { queueDoctor } from './doctor.ts'

const divided = { name: 'orders', nodes: ['a', 'b'], foreign: [], seconds: 60 }

const CASES: Readonly<
  Record<string, { readonly facts: DivisionFacts; readonly finds: readonly string[] }>
> = {
  'queues of one name that nobody has merged': {
    facts: { divided_queues: [divided] },
    finds: ['warning queue_divided a orders'],
  },
  'queues of one name that are being merged': {
    facts: { divided_queues: [{ ...divided, seconds: 5 }] },
    finds: [],
  },
  'a queue that waits for the node of an older one': {
    facts: { held_queues: [{ name: 'orders', owner: 'b', waiting: 3, seconds: 20 }] },
    finds: ['warning queue_held a orders'],
  },
  'a queue that waits for a node that restarts': {
    facts: { held_queues: [{ name: 'orders', owner: 'b', waiting: 3, seconds: 1 }] },
    finds: [],
  },
  'a queue that was deleted while its node was away': {
    facts: { returned_queues: [{ name: 'orders', waiting: 3, deleted_at: 1 }] },
    finds: ['warning queue_returned a orders'],
  },
  'a queue that is set aside': {
    facts: { set_aside_queues: [{ name: 'orders', owner: 'b', waiting: 3, has_open_jobs: true }] },
    finds: ['warning queue_set_aside a orders'],
  },
}

const examination = (facts: DivisionFacts, ids = ['a']) =>
  ({
    nodes: ids.map((node_id) => ({ node_id, cluster_id: 'oak', ...facts })),
  }) as unknown as Examination<DivisionFacts>

describe('the doctor on names of queues', () => {
  it.each(Object.entries(CASES))('judges %s', (_name, { facts, finds }) => {
    const found = queueDoctor.examine(examination(facts))
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })

  it('explains a queue that waits for an older one by the node that is silent', () => {
    const held = { name: 'orders', owner: 'b', waiting: 3, seconds: 20 }
    expect(queueDoctor.examine(examination({ held_queues: [held] }))).toMatchObject([
      { code: 'queue_held', effects: [faults.nodeUnavailable('b')] },
    ])
  })

  it('reports queues of one name once, with the command that merges them, and Python nodes, whose queues cannot be merged', () => {
    const facts = { divided_queues: [{ ...divided, foreign: ['b'] }] }
    expect(queueDoctor.examine(examination(facts, ['a', 'c']))).toMatchObject([
      {
        command: 'mpreg queue merge orders --url a',
        causes: [faults.queueDivided('oak', 'orders')],
        remedy: expect.stringContaining('first consume the messages on b'),
      },
    ])
  })
})
