/** Generates federations of simulated nodes in which one hop of a route is broken. */
import type { SettingsInput } from '../../src/node/app/index.ts'
import type { TestFabric } from '../../src/testing.ts'
import { createFederation } from '../cluster/fabric/clusters.ts'

const HOP_FAULTS = [
  'stopped',
  'down',
  'expired',
  'not_exported',
  'filtered',
  'unsigned',
  'out_of_hops',
  'routing_off',
] as const

/** Calls a function from node 0 twice a second, and returns the number of failures so far. */
export function keepCalling(fabric: TestFabric, name: string): () => number {
  let failures = 0
  fabric.env(0).timers.every(500, async () => {
    const result = await fabric
      .node(0)
      .call(name)
      .catch(() => undefined)
    if (typeof result !== 'string') failures++
  })
  return () => failures
}

/**
 * Builds a row of four or five clusters of one or two nodes, with dead ends beside it. It breaks
 * one hop, calls along the row, and returns what the first node says.
 */
export async function breakOneHop(seed: number) {
  let state = Math.imul(seed + 1, 0x9e3779b1)
  function below(bound: number): number {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    return Math.floor((state / 2 ** 32) * bound)
  }
  const fault = HOP_FAULTS[seed % HOP_FAULTS.length] as (typeof HOP_FAULTS)[number]
  const row = Array.from({ length: 4 + below(2) }, (_, at) => `c${at}`)
  const target = row.at(-1) as string
  const at = fault === 'out_of_hops' ? below(2) : 1 + below(row.length - 2)
  const broken = fault === 'expired' ? target : `c${at}`
  const bridges = row.slice(1).map((name, before): [string, string] => [name, `c${before}`])
  // A node without a route guesses the neighbour with the lowest name, which is a dead end here.
  const guesses = below(2) === 0
  if (guesses) bridges.push(['b0', 'c0'])
  if (below(2) === 0) bridges.push(['b1', `c${below(row.length)}`])
  const names = [...new Set([...row, ...bridges.flat()])]
  const policy = { allowedDestinations: names.filter((name) => name !== target) }
  const wrong: SettingsInput = {
    stopped: {},
    down: {},
    expired: { fabricRouteTtlSeconds: 2 + below(3) },
    not_exported: { fabricRouteExportPolicy: policy },
    filtered: { fabricRoutePolicy: policy },
    unsigned: { fabricRouteSecurityConfig: { requireSignatures: true, allowEmbeddedKeys: true } },
    out_of_hops: { fabricRoutingMaxHops: 1 },
    routing_off: { fabricRoutingEnabled: false },
  }[fault]
  const isLate = below(2) === 0 && ['not_exported', 'filtered', 'unsigned'].includes(fault)
  const federation = await createFederation({
    seed,
    monitored: true,
    nodes: Object.fromEntries(names.map((name) => [name, below(3) === 0 ? 2 : 1])),
    bridges,
    settings: { fabricRouteFallbackNeighbor: guesses, fabricRoutingMaxHops: 12 },
    settingsOf: (name) => (name === broken && !isLate ? wrong : {}),
  })
  using fabric = federation.fabric
  await fabric.advance(15_000)
  const failures = keepCalling(fabric, `at.${target}`)
  const document = JSON.stringify(wrong).replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
  for (const index of federation.members(broken)) {
    if (fault === 'stopped') await fabric.stop(index)
    if (fault === 'down') fabric.crash(index, { silent: below(2) === 0 })
    if (isLate) fabric.node(index).reloadRouting(document, 'json')
  }
  await fabric.advance((isLate || fault === 'down' ? 55_000 : 30_000) + below(10_000))
  const { walk } = await fabric.settle(fabric.node(0).explain.ask('route', target))
  return {
    fault,
    broken,
    nodes: federation.members(broken).map((index) => fabric.url(index)),
    failures: failures(),
    walk,
    problems: fabric.problems(0),
  }
}
