import { describe, expect, it } from 'vitest'
import type { Examination } from '../../../core/telemetry/index.ts'
import type { AbsenceFacts, AbsentQueue } from './absence-doctor.ts'
import { queueDoctor } from './doctor.ts'

const counts = { waiting: 3, in_flight: 0, blocked: 0, dead_letters: 1 }
const away = {
  name: 'orders',
  owner: 'b',
  state: 'unreachable',
  since: 0,
  counts,
  waiting_jobs: [],
}

const CASES: Readonly<Record<string, { queue: AbsentQueue; finds: readonly string[] }>> = {
  'a queue whose node is gone': { queue: away, finds: ['critical queue_away b orders'] },
  'a queue whose node answers other nodes': { queue: { ...away, owner: 'c' }, finds: [] },
  'a separate queue whose node is gone': {
    queue: { ...away, state: 'stranded' },
    finds: ['warning queue_messages_lost b orders'],
  },
  'a queue whose node is back without its storage': {
    queue: { ...away, owner: 'c', state: 'lost' },
    finds: ['warning queue_messages_lost c orders'],
  },
}

/** The nodes `a` and `c` answer, and both report the queue. */
function findings(queue: AbsentQueue) {
  const facts = { cluster_id: 'oak', wall_clock: 60, absent_queues: [queue] }
  const nodes = ['a', 'c'].map((node_id) => ({ node_id, ...facts }))
  const node = (id: string) => nodes.find(({ node_id }) => node_id === id)
  return queueDoctor.examine({ nodes, node } as unknown as Examination<AbsenceFacts>)
}

describe('the doctor on absent queues', () => {
  it.each(Object.entries(CASES))('judges %s', (_name, { finds, queue }) => {
    expect(
      findings(queue).map(
        ({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`,
      ),
    ).toEqual(finds)
  })

  it('says what the queue held, and gives the command that continues without it', () => {
    expect(findings(away)).toMatchObject([
      {
        summary: expect.stringContaining('about 3 waiting messages, 1 dead letter.'),
        command: 'mpreg queue create --force orders --url a',
      },
    ])
  })
})
