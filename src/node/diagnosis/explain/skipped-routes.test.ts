import { describe, expect, it } from 'vitest'
import type { RouteCandidate } from '../../../federation/routing/index.ts'
import { whySkipped } from './skipped-routes.ts'

function route(
  fields: Partial<RouteCandidate>,
  ties: Readonly<Record<string, number | string>> = {},
): RouteCandidate {
  const values = { hop_count: 2, latency_ms: 1, reliability_score: -1, advertiser: 'beta', ...ties }
  return {
    destination: { cluster_id: 'gamma' },
    next_hop: 'beta',
    advertiser: 'beta',
    path: { hops: ['alpha', 'beta', 'gamma'] },
    metrics: {} as RouteCandidate['metrics'],
    score: 23,
    tiebreakers: Object.entries(values).map(([name, value]) => ({ name, value })),
    expired: false,
    filtered_reason: null,
    ...fields,
  }
}

const best = route({})
const why = (other: RouteCandidate) => whySkipped(other, best, undefined)

describe('a skipped route', () => {
  it('is explained by its worse score', () => {
    expect(why(route({ score: 26 }))).toEqual({
      code: 'passed_over',
      text: 'has the score 26; lower is better, and the best has 23',
    })
  })

  it('is explained by the tie-breaker that it lost if it has the same score', () => {
    const text = (other: RouteCandidate) => why(other).text
    expect(text(route({}, { latency_ms: 3, advertiser: 'delta' }))).toBe(
      'has the same score, 23, and loses by latency_ms: 3, the best has 1',
    )
    expect(text(route({}, { reliability_score: -0.5 }))).toBe(
      'has the same score, 23, and loses by reliability_score: 0.5, the best has 1',
    )
    expect(text(route({ path: { hops: ['alpha', 'delta', 'gamma'] } }))).toMatch(
      /loses by the names on its path/,
    )
    expect(text(route({ via_node: 'ws://b' }))).toBe(
      'has the same score, 23, and leaves through ws://b; the best leaves over a link of this node',
    )
    expect(why(route({ via_node: 'ws://b' })).code).toBe('tie_break')
  })

  it('is explained by an earlier source of routes if it was the best of its own source', () => {
    expect(whySkipped(best, best, { step: 'link_state', outcome: 'chosen', path: [] }).text).toBe(
      'is the best of the routes announced, and link_state was asked before',
    )
  })
})
