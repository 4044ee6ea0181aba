import { describe, expect, it } from 'vitest'
import type { Silence, Subject } from '../../../core/wire/index.ts'
import { mayCover, silenceOf } from './silenced.ts'

const silence = (subject: Silence['subject'], id: string, until = 10): Silence => ({
  ...{ subject, id, by: 'eve', reason: 'new disks', at: 0, until },
})
const named = (kind: Subject['kind'], id: string): Subject => ({ kind, id, text: id })
const clusterOf = (id: string) => (id.startsWith('eu') ? 'eu' : undefined)
/** What is silenced, of a problem of a kind that is not. */
function found(
  about: { readonly nodes?: readonly string[]; readonly subjects?: readonly Subject[] },
  ...running: readonly Silence[]
) {
  const problem = { code: 'clock_skewed', nodes: [], subjects: [], ...about }
  return silenceOf(problem, running, clusterOf)?.id
}

describe('a problem is silenced', () => {
  it('with its kind, whatever it is about', () => {
    expect(found({ nodes: ['us-1'] }, silence('kind', 'clock_skewed'))).toBe('clock_skewed')
    expect(found({ nodes: ['us-1'] }, silence('kind', 'peer_vanished'))).toBeUndefined()
  })

  it('once all of its nodes are, by themselves or with their cluster, until one is not', () => {
    const nodes = ['eu-1', 'us-1']
    expect(found({ nodes }, silence('cluster', 'eu'))).toBeUndefined()
    expect(found({ nodes }, silence('cluster', 'eu', 5), silence('node', 'us-1', 9))).toBe('eu')
  })

  it('where it makes no node unhealthy, with any node or cluster that it names', () => {
    const queue = [named('queue', 'eu/mails'), named('node', 'us-1')]
    expect(found({ subjects: queue }, silence('cluster', 'eu'))).toBe('eu')
    expect(found({ subjects: queue }, silence('node', 'us-1'))).toBe('us-1')
    expect(found({ subjects: [named('function', 'eu')] }, silence('cluster', 'eu'))).toBeUndefined()
  })
})

it.each([
  ['error_rate_percent', null, 'own peer third eu us asia alert_active clock_skewed'],
  ['cpu_usage_percent', null, 'own eu alert_active'],
  ['memory_usage_percent', null, 'own eu alert_active clock_skewed'],
  ['peer_vanished', 'peer', 'own peer eu us alert_active clock_skewed'],
])('an alert about %s waits only for the silences that could cover it', (metric, node, ids) => {
  const running = [
    ...['own', 'peer', 'third'].map((id) => silence('node', id)),
    ...['eu', 'us', 'asia'].map((id) => silence('cluster', id)),
    ...['alert_active', 'clock_skewed'].map((id) => silence('kind', id)),
  ]
  const alert = { metric_name: metric, node_id: node, cluster_id: node === null ? 'eu' : 'us' }
  const covering = running.filter((one) => mayCover(one, alert, { nodeId: 'own', clusterId: 'eu' }))
  expect(covering.map(({ id }) => id).join(' ')).toBe(ids)
})
