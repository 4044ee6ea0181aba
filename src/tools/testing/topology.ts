/**
 * Describes how the nodes of a fabric are arranged: which can reach each other, which dial which,
 * and which clusters they belong to.
 */
import type { SettingsInput } from '../../node/app/index.ts'

export interface Topology {
  /** The number of nodes. */
  readonly nodes: number
  /** The pairs of nodes that can reach each other. By default all of them can. */
  readonly links?: readonly (readonly [number, number])[]
  /**
   * Returns the nodes that a node dials first. They have lower indexes, so that they are already
   * running when it starts.
   */
  seeds(index: number): readonly number[]
  /** Returns the settings that a node needs for its position in the topology. */
  settings?(index: number): SettingsInput
}

/**
 * Arranges nodes in a line. Each node reaches only its predecessor and its successor, so a call
 * from one end to the other passes through all of them.
 */
export function line(nodes: number): Topology {
  return {
    nodes,
    links: Array.from({ length: nodes - 1 }, (_, i) => [i, i + 1] as const),
    seeds: (i) => (i === 0 ? [] : [i - 1]),
  }
}

/** Arranges nodes in a ring: a line whose two ends also reach each other. */
export function ring(nodes: number): Topology {
  const { links = [], seeds } = line(nodes)
  return {
    nodes,
    links: nodes > 2 ? [...links, [nodes - 1, 0]] : links,
    seeds: (i) => (i === nodes - 1 && i > 1 ? [i - 1, 0] : seeds(i)),
  }
}

/** Arranges nodes in a star. Node 0 reaches all others, and they reach only node 0. */
export function star(nodes: number): Topology {
  return {
    nodes,
    links: Array.from({ length: nodes - 1 }, (_, i) => [0, i + 1] as const),
    seeds: (i) => (i === 0 ? [] : [0]),
  }
}

/**
 * Arranges nodes in clusters with bridges between them. The nodes are numbered cluster by cluster,
 * in the order in which `sizes` lists the clusters.
 * @param sizes The number of nodes in each cluster, by cluster name.
 * @param bridges The pairs of clusters that are linked. Defaults to all pairs.
 * @throws {RangeError} If a bridge names a cluster that is not in `sizes`.
 */
export function clusters(
  sizes: Readonly<Record<string, number>>,
  bridges?: readonly (readonly [string, string])[],
): Topology {
  const names = Object.keys(sizes)
  const clusterOf = names.flatMap((name) => Array.from({ length: sizes[name] ?? 0 }, () => name))
  const pairs = bridges ?? names.flatMap((a, i) => names.slice(i + 1).map((b) => [a, b] as const))
  for (const name of pairs.flat())
    if (!names.includes(name))
      throw new RangeError(`a bridge names '${name}', and there is no such cluster`)
  const bridged = (name: string) =>
    pairs.filter((pair) => pair.includes(name)).map(([a, b]) => (a === name ? b : a))
  return {
    nodes: clusterOf.length,
    seeds(index) {
      const own = clusterOf[index] as string
      const first = clusterOf.indexOf(own)
      // The last node of a cluster dials the bridged clusters that come before its own.
      const across =
        index === clusterOf.lastIndexOf(own)
          ? bridged(own).map((name) => clusterOf.indexOf(name))
          : []
      return [...(index === first ? [] : [first]), ...across.filter((other) => other < first)]
    },
    settings(index) {
      const own = clusterOf[index] as string
      return bridgedTo(own, bridged(own), names)
    },
  }
}

/**
 * Returns the settings for a node in `clusterId` that has bridges to the clusters in `neighbours`,
 * and carries traffic of the clusters in `admitted`.
 */
export function bridgedTo(
  clusterId: string,
  neighbours: readonly string[],
  admitted = neighbours,
): SettingsInput {
  return {
    clusterId,
    federationConfig: {
      federationMode: 'explicit_bridging',
      explicitBridges: neighbours.map((remoteClusterId) => ({ remoteClusterId })),
      allowedForeignClusterIds: admitted.filter((name) => name !== clusterId),
    },
  }
}
