import { describe, expect, it } from 'vitest'
import { queueSample } from '../../../../test/support/catalog-entries.ts'
import { listedQueues } from './listing.ts'

describe('a list of queues', () => {
  const shared = { metadata: { shared_id: 'x' }, current_subscribers: 1 }
  const entries = [
    queueSample('jobs', { node_id: 'a', ...shared }),
    queueSample('own', { node_id: 'a' }),
    queueSample('jobs', { node_id: 'b', ...shared }),
    queueSample('own', { node_id: 'b' }),
  ]
  const briefly = (problems: Record<string, string>) =>
    listedQueues(entries, (id) => problems[id]).map(
      ({ health, node_id, nodes, problem, queue_name }) =>
        [queue_name, node_id, nodes.join('+'), health, problem ?? 'fine'].join(' '),
    )

  it('shows a queue that nodes share once, and others for each node', () => {
    expect(briefly({})).toEqual([
      'jobs a a+b healthy fine',
      'own a a healthy fine',
      'own b b healthy fine',
    ])
    expect(listedQueues(entries, () => undefined)[0]?.current_subscribers).toBe(2)
  })

  it('says of a queue whose messages are not handled what is wrong with it', () => {
    const withTrouble = (trouble: string) => queueSample(trouble, { metadata: { trouble } })
    const entries = ['queue_failing', 'queue_paused', 'queue_bewitched'].map(withTrouble)
    expect(listedQueues(entries, () => undefined)).toMatchObject([
      { health: 'degraded', trouble: 'every message fails', problem: null },
      { health: 'healthy', trouble: 'it is paused' },
      { health: 'degraded', trouble: 'queue bewitched' },
    ])
  })

  it('names only nodes that can be reached, unless none can', () => {
    expect(briefly({ a: 'gone' })).toEqual([
      'jobs b b healthy fine',
      'own a a unavailable gone',
      'own b b healthy fine',
    ])
    expect(briefly({ a: 'gone', b: 'left' })[0]).toBe('jobs a a+b unavailable gone')
  })
})
