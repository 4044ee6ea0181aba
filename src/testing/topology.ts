/**
 * How the nodes of a fabric are arranged: who can reach whom, who dials whom, and in which clusters
 * they are.
 */
import type { SettingsInput } from '../node/index.ts'

export interface Topology {
  /** Number of nodes. */
  readonly nodes: number
  /** Pairs of nodes that can reach each other. Default: all can. */
  readonly links?: readonly (readonly [number, number])[]
  /** Nodes that a node dials first. They stand before it, so that they run when it starts. */
  seeds(index: number): readonly number[]
  /** What a node's place demands of its settings. */
  settings?(index: number): SettingsInput
}

/**
 * Each node reaches the one before it and the one after it only, so that a call from one end to the
 * other passes all.
 */
export function line(nodes: number): Topology {
  return {
    nodes,
    links: Array.from({ length: nodes - 1 }, (_, i) => [i, i + 1] as const),
    seeds: (i) => (i === 0 ? [] : [i - 1]),
  }
}

/** A line whose ends reach each other. */
export function ring(nodes: number): Topology {
  const { links = [], seeds } = line(nodes)
  return {
    nodes,
    links: nodes > 2 ? [...links, [nodes - 1, 0]] : links,
    seeds: (i) => (i === nodes - 1 && i > 1 ? [i - 1, 0] : seeds(i)),
  }
}

/** Node 0 reaches all others, and they reach only it. */
export function star(nodes: number): Topology {
  return {
    nodes,
    links: Array.from({ length: nodes - 1 }, (_, i) => [0, i + 1] as const),
    seeds: (i) => (i === 0 ? [] : [0]),
  }
}

/**
 * Clusters with bridges between some of them. The nodes are numbered cluster by cluster, in the
 * order in which the clusters are named.
 * @param sizes number of nodes by cluster
 * @param bridges pairs of clusters that are linked. Default: all pairs
 * @throws RangeError for a bridge to a cluster that is not named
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
      // The last node of a cluster dials those clusters that stand before its own.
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
 * Settings of a node of `clusterId` that links to nodes of `neighbours`, and carries traffic of
 * `admitted`.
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
