/**
 * A probe for a fabric with three tiers. In each region, all nodes dial the region's first node,
 * the coordinator, and each coordinator dials a coordinator in the tier above. The probe checks
 * that a function registered at the top becomes known to all nodes, even after coordinators have
 * failed.
 */
import type { SocketFabric, Topology } from '../../testing/index.ts'
import { rounded } from '../report.ts'
import type { ToolRun } from '../tool.ts'
import { linksOf, statesOf } from './discovery-sample.ts'
import { knows, labSettings, pause, secondsSince, startAll, withFabric } from './lab.ts'
import { componentSizes, hopsFrom } from './reach.ts'

/**
 * The tiers are listed from the top down, so that each coordinator is running before other nodes
 * dial it.
 */
const tiers = [
  { name: 'Global', regions: 1, nodes: 2 },
  { name: 'Regional', regions: 2, nodes: 3 },
  { name: 'Local', regions: 4, nodes: 4 },
] as const

interface NodePosition {
  readonly name: string
  readonly tier: number
  readonly region: number
  readonly isCoordinator: boolean
  readonly seeds: readonly number[]
}

export type FailureMode = 'disconnect' | 'shutdown'

export interface HierarchyOptions {
  readonly initialConvergenceSeconds: number
  readonly sampleIntervalSeconds: number
  readonly propagationDurationSeconds: number
  readonly postFaultDurationSeconds: number
  readonly failureMode: FailureMode
}

interface SpreadSample {
  readonly elapsed_seconds: number
  readonly nodes_with_function: number
  readonly total_nodes: number
  readonly success_rate: number
}

const TOP = 0
const GOSSIP_SECONDS = 0.4

export async function probeHierarchy(
  options: HierarchyOptions,
  { say, signal }: Pick<ToolRun, 'say' | 'signal'>,
) {
  const places = hierarchyPlaces()
  const topology: Topology = { nodes: places.length, seeds: (index) => places[index]?.seeds ?? [] }
  const settings = (index: number) =>
    labSettings({
      name: places[index]?.name ?? '',
      clusterId: 'debug-hierarchy',
      gossipInterval: GOSSIP_SECONDS,
      fabricCatalogTtlSeconds: 15,
    })
  return withFabric({ nodes: topology, settings, signal }, async (fabric) => {
    await startAll(fabric)
    await pause(options.initialConvergenceSeconds, signal)
    const run = { say, signal, intervalSeconds: options.sampleIntervalSeconds }
    const everybody = places.map((_, index) => index)

    fabric.node(TOP).register('hierarchical_test', () => 'known')
    const propagation = await spread(
      fabric,
      'hierarchical_test',
      everybody,
      options.propagationDurationSeconds,
      run,
    )
    const before = reachOf(fabric, everybody)

    const failed = failingCoordinators(places)
    const survivors = everybody.filter((index) => !failed.includes(index))
    if (options.failureMode === 'shutdown')
      await Promise.all(failed.map((index) => fabric.stop(index)))
    else fabric.partition(...failed.map((index) => [index]))
    fabric.node(TOP).register('post_fault_test', () => 'known')
    const postFault = await spread(
      fabric,
      'post_fault_test',
      survivors,
      options.postFaultDurationSeconds,
      run,
    )
    const after = reachOf(fabric, survivors)

    return {
      total_nodes: places.length,
      bridge_count: places.filter(({ isCoordinator, tier }) => isCoordinator && tier !== TOP)
        .length,
      propagation_samples: propagation.samples,
      post_fault_samples: postFault.samples,
      failed_coordinators: failed.map((index) => places[index]?.name ?? ''),
      propagation_peak: peakOf(propagation.samples),
      post_fault_peak: peakOf(postFault.samples),
      initial_function_holders: propagation.holders,
      initial_missing_nodes: propagation.missing,
      post_fault_function_holders: postFault.holders,
      post_fault_missing_nodes: postFault.missing,
      surviving_component_sizes: after.components,
      initial_max_hops_from_global: before.maxHops,
      initial_unreachable_from_global: before.unreachable,
      post_fault_max_hops_from_global: after.maxHops,
      post_fault_unreachable_from_global: after.unreachable,
    }
  })
}

export type HierarchyReport = Awaited<ReturnType<typeof probeHierarchy>>

/**
 * Returns the position of every node in the hierarchy. Each coordinator comes before the nodes that
 * dial it.
 *
 * @internal
 */
export function hierarchyPlaces(): readonly NodePosition[] {
  const places: NodePosition[] = []
  const coordinators: number[][] = []
  for (const [tier, { name, nodes, regions }] of tiers.entries()) {
    const above = coordinators[tier - 1] ?? []
    const own: number[] = []
    coordinators.push(own)
    for (let region = 0; region < regions; region++) {
      const coordinator = places.length
      own.push(coordinator)
      for (let node = 0; node < nodes; node++) {
        const isCoordinator = node === 0
        const up = above.length === 0 ? [] : [above[region % above.length] as number]
        places.push({
          name: `${name}-${region + 1}-${node + 1}`,
          tier,
          region,
          isCoordinator,
          seeds: isCoordinator ? up : [coordinator],
        })
      }
    }
  }
  return places
}

/**
 * Returns the indexes of the coordinators to fail: one in each tier below the top.
 *
 * @internal
 */
export function failingCoordinators(places: readonly NodePosition[]): number[] {
  return places.flatMap(({ isCoordinator, region, tier }, index) =>
    isCoordinator && tier !== TOP && region === 1 ? [index] : [],
  )
}

/** Samples the given nodes until all of them know the function or the time is up. */
async function spread(
  fabric: SocketFabric,
  fun: string,
  members: readonly number[],
  seconds: number,
  {
    intervalSeconds,
    say,
    signal,
  }: Pick<ToolRun, 'say' | 'signal'> & { readonly intervalSeconds: number },
) {
  const startMs = performance.now()
  const samples: SpreadSample[] = []
  const names = (wanted: boolean): string[] =>
    members.flatMap((index) =>
      knows(fabric.node(index), fun) === wanted ? [fabric.node(index).settings.name] : [],
    )
  for (;;) {
    const elapsed = secondsSince(startMs)
    const known = names(true).length
    samples.push({
      elapsed_seconds: elapsed,
      nodes_with_function: known,
      total_nodes: members.length,
      success_rate: rounded(known / members.length),
    })
    say(`${fun}: known to ${known} of ${members.length} after ${elapsed}s`)
    if (known === members.length || elapsed >= seconds)
      return { samples, holders: names(true), missing: names(false) }
    await pause(Math.min(intervalSeconds, seconds - elapsed), signal)
  }
}

function reachOf(fabric: SocketFabric, members: readonly number[]) {
  const urls = new Set(members.map((index) => fabric.url(index)))
  const links = linksOf(statesOf(fabric).filter(({ node_id: id }) => urls.has(id)))
  const hops = hopsFrom(fabric.url(TOP), links)
  const unreachable = members.flatMap((index) =>
    hops.has(fabric.url(index)) ? [] : [fabric.node(index).settings.name],
  )
  return { components: componentSizes(links), maxHops: Math.max(...hops.values()), unreachable }
}

function peakOf(samples: readonly SpreadSample[]): number {
  return Math.max(...samples.map(({ success_rate: rate }) => rate))
}
