/**
 * Builds federations in virtual time: clusters of nodes, with bridges between some of the clusters.
 */

import type { SettingsInput } from '../../../src/node/app/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'

export interface ClusterPlan {
  /** The number of nodes in each cluster. */
  readonly nodes: Readonly<Record<string, number>>
  /**
   * The pairs of clusters that are bridged. The last node of the first cluster dials the first node
   * of the second.
   */
  readonly bridges: readonly (readonly [string, string])[]
  /**
   * For each cluster, the other clusters whose nodes and traffic it admits. By default, it admits
   * all of them.
   */
  readonly admitted?: Readonly<Record<string, readonly string[]>>
  readonly seed?: number
  readonly monitored?: boolean
  readonly settings?: SettingsInput
  /** Returns additional settings for the nodes of a cluster. */
  readonly settingsOf?: (cluster: string) => SettingsInput
}

export interface Federation {
  readonly fabric: TestFabric
  readonly clusters: readonly string[]
  /** Returns the indices of the nodes of a cluster. */
  members(cluster: string): readonly number[]
  /** Whether every node has a route to every other cluster. */
  routed(): boolean
  /**
   * Calls a cluster's function from a node. Resolves with the name of the cluster on success, and
   * otherwise with the details of the error.
   */
  callFrom(index: number, cluster: string): Promise<unknown>
  /** Closes the links between two clusters, and prevents them from reconnecting. */
  sever(a: string, b: string): void
  /** Sums a value from the snapshots of all live nodes. */
  sum(
    of: (snapshot: ReturnType<ReturnType<TestFabric['node']>['snapshot']>) => number | undefined,
  ): number
}

/**
 * Creates the federation. Each cluster bridges only to its neighbours, regardless of which clusters
 * it admits. Each node offers the function `at.<cluster>`, which returns the name of its cluster.
 */
export async function createFederation({
  admitted = {},
  bridges,
  monitored,
  nodes,
  seed = 1,
  settings = {},
  settingsOf = () => ({}),
}: ClusterPlan): Promise<Federation> {
  const clusters = Object.keys(nodes)
  const clusterOf = clusters.flatMap((cluster) =>
    Array.from({ length: nodes[cluster] as number }, () => cluster),
  )
  const members = (cluster: string) =>
    clusterOf.flatMap((of, index) => (of === cluster ? [index] : []))
  const url = (index: number) => `ws://n${index}:7000`
  const neighbours = (cluster: string) =>
    bridges.flatMap(([a, b]) => (a === cluster ? [b] : b === cluster ? [a] : []))

  function seeds(index: number): string[] {
    const cluster = clusterOf[index] as string
    const own = members(cluster)
    const first = own[0] as number
    const across =
      index === own.at(-1)
        ? bridges.flatMap(([a, b]) => (a === cluster ? [url(members(b)[0] as number)] : []))
        : []
    return index === first ? across : [url(first), ...across]
  }

  const fabric = await createTestFabric({
    nodes: clusterOf.length,
    seed,
    monitored,
    settings: (index) => {
      const cluster = clusterOf[index] as string
      return {
        gossipInterval: 0.5,
        clusterId: cluster,
        peers: seeds(index),
        federationConfig: {
          federationMode: 'explicit_bridging',
          explicitBridges: neighbours(cluster).map((remoteClusterId) => ({ remoteClusterId })),
          allowedForeignClusterIds:
            admitted[cluster] ?? clusters.filter((other) => other !== cluster),
        },
        ...settings,
        ...settingsOf(cluster),
      }
    },
  })
  for (const [index, cluster] of clusterOf.entries())
    fabric.register(index, `at.${cluster}`, () => cluster)

  return {
    fabric,
    clusters,
    members,
    routed: () =>
      fabric.live.every((index) => {
        const tracked =
          fabric.node(index).snapshot().fabric?.routing.routes.statistics.destinations_tracked ?? 0
        return tracked === clusters.length - 1
      }),
    callFrom: (index, cluster) =>
      fabric
        .call(index, `at.${cluster}`)
        .catch((error: Error & { readonly details?: unknown }) => error.details ?? error),
    sever(a, b) {
      for (const i of members(a)) {
        for (const j of members(b)) {
          fabric.cut(i, j)
          fabric.cut(j, i)
          fabric.flap(i, j)
        }
      }
    },
    sum: (of) =>
      fabric.live.reduce((total, index) => total + (of(fabric.node(index).snapshot()) ?? 0), 0),
  }
}
