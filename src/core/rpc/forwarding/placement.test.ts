import { describe, expect, it } from 'vitest'
import { type BalancingMode, parseConstraint } from '../../base/index.ts'
import type { FunctionEntry } from '../../wire/index.ts'
import type { Caller } from '../call.ts'
import type { Absence } from '../functions/not-found.ts'
import type { RegisteredFunction, Selector } from '../functions/registry.ts'
import {
  type FunctionRules,
  type NodeStates,
  type PlacementCatalog,
  Placements,
} from './placement.ts'

/** The dependencies that a test can override. */
interface Given extends NodeStates, FunctionRules, Absence {
  readonly catalog: PlacementCatalog
  readonly balancing: BalancingMode
}

const selector = (fun: string): Selector => ({
  fun,
  functionId: null,
  constraint: null,
  constraintText: null,
  resources: [],
  targetCluster: null,
})

const caller: Caller = {
  connectionId: '',
  remote: '',
  viewerCluster: 'alpha',
  viewerTenant: null,
  credential: null,
  identity: null,
  isAdmin: false,
}

function placements({ balancing = 'least_connections', catalog, ...given }: Partial<Given>) {
  const placed = new Placements({
    balancing,
    clock: { monotonic: () => 0 },
    place: { nodeId: 'ws://self', clusterId: 'alpha' },
    registry: { explain: ({ fun }) => ({ fun, summary: '', candidates: [], similar: [] }) },
    catalog: catalog ?? { functionsNamed: () => [], functionNames: () => [] },
    nodes: {
      problemOf: () => undefined,
      loadOf: () => undefined,
      penaltyOf: () => undefined,
      ownLoad: () => 0,
      allowsCluster: () => true,
      ...given,
    },
    rules: {
      runsWhereItArrives: (name) => name === 'list_peers',
      isLeft: () => false,
      ...given,
    },
    absence: { similar: (_name, known) => known, whyAbsent: () => undefined, ...given },
  })
  placed.connect({
    functionAt: ({ cluster_id: clusterId, identity: { name, version } }) => ({
      remote: true,
      name,
      versionText: version,
      clusterId,
      call: () => Promise.reject(new Error('nothing is called')),
    }),
  })
  return placed
}

/**
 * Creates placements over a catalog that still lists these names although their functions are gone.
 */
const withNames = (...names: readonly string[]) =>
  placements({ catalog: { functionsNamed: () => [], functionNames: () => names } })

/**
 * Sets up nodes that offer the function `f`. Each is given by a name, with an optional cluster and
 * version.
 */
function among(
  nodes: readonly (readonly [node: string, cluster?: string, version?: string])[],
  given: Partial<Given> = {},
) {
  const entries = nodes.map(
    ([node, cluster_id = 'alpha', version = '1.0.0']) =>
      ({
        node_id: `ws://${node}`,
        cluster_id,
        resources: ['cpu'],
        identity: { name: 'f', function_id: 'f', version },
      }) as unknown as FunctionEntry,
  )
  return placements({
    catalog: { functionsNamed: () => entries, functionNames: () => ['f'] },
    ...given,
  })
}

describe('a command that no node serves', () => {
  it('does not get its own name as a suggestion when that function has just been removed', () => {
    const placed = withNames('quote', 'quota', 'quota').place(selector('quote'), undefined, caller)
    expect(placed).toMatchObject({
      kind: 'none',
      explanation: { similar: ['quota'], summary: expect.stringContaining("'quota'") },
    })
    expect(withNames('quote').place(selector('quote'), undefined, caller)).toMatchObject({
      explanation: { similar: [], summary: "no node registers 'quote'" },
    })
  })

  it('gets advice on how to enable it if the function is optional', () => {
    const withQueues = placements({
      remedy: (name) => (name === 'queue_send' ? 'start a node with --enable-queue' : undefined),
    })
    expect(withQueues.place(selector('queue_send'), undefined, caller)).toMatchObject({
      explanation: {
        similar: [],
        summary: "no node registers 'queue_send': start a node with --enable-queue",
      },
    })
  })

  it('gets a hint that the function may be on an unreachable node', () => {
    const unreached = placements({ unreached: () => ['ws://b', 'ws://c'] })
    expect(unreached.place(selector('quote'), undefined, caller)).toMatchObject({
      explanation: {
        summary:
          "no node registers 'quote'; it may be on ws://b or ws://c, which cannot be reached",
      },
    })
  })
})

describe('the remote node chosen for a command', () => {
  it.each<[string, Partial<Selector>, Partial<Given>]>([
    ["is in cluster 'beta', the command asks for 'alpha'", { targetCluster: 'alpha' }, {}],
    [
      "is in cluster 'beta', to which nothing is sent",
      {},
      { allowsCluster: (cluster) => cluster !== 'beta' },
    ],
    ["has function_id 'f', the command asks for 'g'", { functionId: 'g' }, {}],
    [
      "version 1.0.0 does not satisfy '>=2'",
      { constraint: parseConstraint('>=2'), constraintText: '>=2' },
      {},
    ],
    ["does not offer the resource 'gpu'", { resources: ['cpu', 'gpu'] }, {}],
    ['was found dead', {}, { problemOf: () => ({ code: 'node_failed', text: 'was found dead' }) }],
  ])('is never one that %s, and the caller gets the reason', (reason, asked, given) => {
    expect(among([['b', 'beta']]).place(selector('f'), undefined, caller)).toMatchObject({
      kind: 'remote',
      fn: { clusterId: 'beta' },
    })
    const placed = among([['b', 'beta']], given).place(
      { ...selector('f'), ...asked },
      undefined,
      caller,
    )
    expect(placed).toMatchObject({
      kind: 'none',
      explanation: { candidates: [{ node_id: 'ws://b', reasons: [reason] }] },
    })
  })

  it('is never one that was already tried, and never this node', () => {
    const nodes = among([['self'], ['a'], ['b']])
    expect(nodes.next(selector('f'), new Set(['ws://a']))?.node_id).toBe('ws://b')
    expect(nodes.next(selector('f'), new Set(['ws://a', 'ws://b']))).toBeUndefined()
  })

  it('is picked by local cluster, then lowest load, then highest version, and ties rotate', () => {
    const loads: Readonly<Record<string, number>> = {
      'ws://busy': 50,
      'ws://old': 5,
      'ws://new': 5,
      'ws://twin': 5,
      'ws://far': 0,
    }
    const nodes = among(
      [
        ['far', 'beta'],
        ['unknown'],
        ['busy'],
        ['old'],
        ['new', 'alpha', '1.10.0'],
        ['twin', 'alpha', '1.10.0'],
      ],
      {
        loadOf: (node) => loads[node],
      },
    )
    const none: ReadonlySet<string> = new Set()
    const best = [
      nodes.next(selector('f'), none)?.node_id,
      nodes.next(selector('f'), none)?.node_id,
    ]
    expect(best.sort()).toEqual(['ws://new', 'ws://twin'])
    const order: string[] = []
    const tried = new Set(best as string[])
    for (
      let entry = nodes.next(selector('f'), tried);
      entry !== undefined;
      entry = nodes.next(selector('f'), tried)
    ) {
      order.push(entry.node_id)
      tried.add(entry.node_id)
    }
    expect(order).toEqual(['ws://old', 'ws://busy', 'ws://unknown', 'ws://far'])
  })

  it.each([
    [100, 0, 'local'],
    [150, 50, 'local'],
    [151, 50, 'remote'],
    [900, undefined, 'local'],
  ])(
    'takes over depending on load: with %d here and %s there, the call is %s',
    (own, other, kind) => {
      const here = {} as RegisteredFunction
      const nodes = among([['b']], { ownLoad: () => own, loadOf: () => other })
      expect(nodes.place(selector('f'), here, caller).kind).toBe(kind)
    },
  )

  it('does not answer questions about this node on its behalf', () => {
    const nodes = among([['b'], ['c', 'beta']], { ownLoad: () => 1_000, loadOf: () => 0 })
    const here = {} as RegisteredFunction
    expect(nodes.place(selector('list_peers'), here, caller).kind).toBe('local')
    expect(
      nodes.place({ ...selector('list_peers'), targetCluster: 'beta' }, here, caller),
    ).toMatchObject({
      kind: 'remote',
      fn: { clusterId: 'beta' },
    })
  })
})

describe('adaptive balancing', () => {
  const calls = (nodes: Placements, count: number) =>
    Array.from({ length: count }, () => nodes.next(selector('f'), new Set())?.node_id).sort()

  it('spreads calls over replicas, however many clients they have and whether they are linked', () => {
    const nodes = among([['a'], ['b'], ['c']], {
      balancing: 'adaptive',
      loadOf: (node) => ({ 'ws://a': 0, 'ws://b': 40 })[node],
      penaltyOf: (node) => (node === 'ws://c' ? undefined : 0),
    })
    expect(calls(nodes, 3)).toEqual(['ws://a', 'ws://b', 'ws://c'])
  })

  it('comes after the own cluster, a good status and the highest version', () => {
    const nodes = among(
      [
        ['far', 'beta', '3.0.0'],
        ['degraded', 'alpha', '3.0.0'],
        ['old'],
        ['new', 'alpha', '2.0.0'],
      ],
      { balancing: 'adaptive', penaltyOf: (node) => (node === 'ws://degraded' ? 1000 : 0) },
    )
    expect(calls(nodes, 2)).toEqual(['ws://new', 'ws://new'])
    expect(nodes.explain(selector('f')).why).toBe('it has the highest version')
  })

  it('prefers a linked node among those of other clusters', () => {
    const nodes = among(
      [
        ['distant', 'gamma'],
        ['linked', 'beta'],
      ],
      {
        balancing: 'adaptive',
        penaltyOf: (node) => (node === 'ws://linked' ? 0 : undefined),
      },
    )
    expect(calls(nodes, 2)).toEqual(['ws://linked', 'ws://linked'])
  })
})
