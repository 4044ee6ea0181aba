import { describe, expect, it } from 'vitest'
import { functionSample } from '../../../../test/support/catalog-entries.ts'
import type { BalancingMode } from '../../base/index.ts'
import type { FunctionEntry } from '../../wire/index.ts'
import type { Selector } from '../functions/registry.ts'
import { ownCaller } from './internal-calls.ts'
import { type PlacementParts, Placements } from './placement.ts'

const selector: Selector = {
  fun: 'f',
  functionId: null,
  constraint: null,
  constraintText: null,
  resources: [],
  targetCluster: null,
}
const on = (node_id: string, version = '1.0.0', cluster_id = 'moss') =>
  functionSample('f', { node_id, version, cluster_id })

/** The node `busy` has a load and a penalty of 50, and every other node 0. */
function among(
  entries: readonly FunctionEntry[],
  balancing: BalancingMode,
  ownLoad = 0,
  rules: Partial<PlacementParts['rules']> = {},
) {
  const loadOf = (node: string) => (node === 'busy' ? 50 : 0)
  const placements = new Placements({
    balancing,
    clock: { monotonic: () => 0 },
    place: { nodeId: 'me', clusterId: 'moss' },
    registry: { explain: ({ fun }) => ({ fun, summary: '', candidates: [], similar: [] }) },
    catalog: { functionsNamed: () => entries, functionNames: () => ['f'] },
    nodes: {
      problemOf: (node) => (node === 'me' ? { code: 'node_failed', text: 'no link' } : undefined),
      loadOf,
      penaltyOf: loadOf,
      ownLoad: () => ownLoad,
      allowsCluster: () => true,
    },
    rules: { runsWhereItArrives: () => false, isLeft: () => false, ...rules },
    absence: { similar: () => [], whyAbsent: () => undefined },
  })
  placements.connect({ functionAt: (entry) => entry as never, beyond: () => 'hub' as never })
  return placements
}

describe('the explanation of a placement', () => {
  it.each<[string, string | undefined, FunctionEntry[], number?]>([
    ['', undefined, []],
    ['this node has it, and no other', 'me', [on('me')], 500],
    ['this node has it, and is not far busier than the others', 'me', [on('a'), on('me')], 100],
    ['this node has it too, and is over 100 connections busier', 'a', [on('a'), on('me')], 101],
    ['the only one that qualifies', 'a', [on('a')]],
    [
      "it is in this node's cluster, which is preferred to others",
      'a',
      [on('x', '2.0.0', 'y'), on('a')],
    ],
    ['it has the least load (0; the next 50)', 'a', [on('busy'), on('a')]],
    ['equal load, and the highest version', 'b', [on('a'), on('b', '2.0.0')]],
    ['2 are equal and take turns; it is next', 'a', [on('a'), on('b'), on('busy')]],
  ])('says "%s"', (why, node, entries, ownLoad) => {
    const decision = among(entries, 'least_connections', ownLoad).explain(selector)
    expect([decision.why, decision.chosen?.node_id]).toEqual([why, node])
    expect(decision.candidates.filter(({ rating }) => rating !== undefined)).toEqual([])
  })

  it('names the replica that gets the next call, and rates only those that share the calls', () => {
    const placements = among([on('a'), on('b'), on('busy')], 'adaptive')
    for (let call = 0; call < 3; call++) {
      const { candidates, chosen, why } = placements.explain(selector)
      expect(why).toBe('2 replicas share the calls by latency, open calls and failures; it is next')
      expect(candidates.map(({ rating }) => rating?.share)).toEqual([0.5, 0.5, undefined])
      expect(placements.next(selector, new Set())).toBe(chosen)
    }
    expect(placements.sent('f', 'a')).toBeDefined()
    expect(among([on('a'), on('busy')], 'adaptive').explain(selector).why).toBe(
      'the others are degraded, silent, or in a slow or distant cluster',
    )
  })

  it('shows the load of each node, and rules out the others for a question about this node', () => {
    const rules = { runsWhereItArrives: () => true }
    const placements = among([on('me'), on('busy')], 'least_connections', 7, rules)
    expect(placements.explain({ ...selector, targetCluster: 'moss' }).candidates).toMatchObject([
      { load: 7, faults: [] },
      { load: 50, faults: [{ code: 'about_the_node' }] },
    ])
  })
})

it('a function that this node leaves to others runs here only if no other node has it', () => {
  const placed = (entries: FunctionEntry[]) =>
    among(entries, 'adaptive', 0, { isLeft: () => true }).place(
      selector,
      {} as never,
      ownCaller('moss'),
    )
  expect([placed([on('a')]).kind, placed([]).kind]).toEqual(['remote', 'local'])
})

it('a function that no known node has is asked of the hubs', () => {
  expect(among([], 'adaptive').place(selector, undefined, ownCaller('moss'))).toEqual({
    kind: 'remote',
    fn: 'hub',
  })
})
