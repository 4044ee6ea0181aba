/**
 * Defines the federation that `npm start` runs, with the service, cluster, resources and seeds of
 * each node.
 */
import { join } from 'node:path'
import type { SettingsInput } from '../../../node/app/index.ts'
import type { TourChapter } from './chapter.ts'

/** The nodes in start order. `front` is the entry point for requests. */
export const TOUR_NODES = ['front', 'shop', 'till', 'depot', 'gpu-0'] as const
export type TourNode = (typeof TOUR_NODES)[number]

type TourCluster = 'alpha' | 'beta' | 'gamma'

/** Clusters connect only over these bridges, so gamma is reachable only through beta. */
const BRIDGES: Readonly<Record<TourCluster, readonly TourCluster[]>> = {
  alpha: ['beta'],
  beta: ['alpha', 'gamma'],
  gamma: ['beta'],
}

interface TourRole {
  readonly service: string
  readonly cluster: TourCluster
  readonly resources: readonly string[]
  /** Whether the node has queues, which it stores on disk. */
  readonly hasQueues?: true
  /** Whether the node runs the systems that the tour's chapters demonstrate. */
  readonly hasSystems?: true
  /** The nodes through which this node can join. It uses the first one that is running. */
  readonly seeds: readonly TourNode[]
}

export const TOUR_ROLES: Readonly<Record<TourNode, TourRole>> = {
  front: {
    service: 'storefront',
    cluster: 'alpha',
    resources: [],
    hasSystems: true,
    seeds: ['shop'],
  },
  shop: { service: 'orders', cluster: 'alpha', resources: [], seeds: ['front'] },
  till: { service: 'billing', cluster: 'beta', resources: ['ledger'], seeds: ['depot', 'front'] },
  depot: {
    service: 'inventory',
    cluster: 'beta',
    resources: [],
    hasQueues: true,
    seeds: ['till', 'front'],
  },
  'gpu-0': {
    service: 'shipping',
    cluster: 'gamma',
    resources: ['gpu-0'],
    seeds: ['till', 'depot'],
  },
}

/**
 * Returns the settings of a tour node.
 * @param directory The directory under which the nodes keep their state.
 */
export function tourSettings(
  name: TourNode,
  directory: string,
  chapters: readonly TourChapter[],
): SettingsInput {
  const { cluster, hasQueues, hasSystems, resources, service } = TOUR_ROLES[name]
  return {
    ...(hasSystems && Object.assign({}, ...chapters.map(({ settings }) => settings))),
    name,
    service,
    clusterId: cluster,
    resources: [...resources],
    persistenceConfig: { mode: 'memory' },
    ...(hasQueues && {
      enableDefaultQueue: true,
      persistenceConfig: { mode: 'sqlite', dataDir: join(directory, name) },
    }),
    federationConfig: {
      federationMode: 'explicit_bridging',
      explicitBridges: BRIDGES[cluster].map((remoteClusterId) => ({ remoteClusterId })),
      // Every cluster accepts traffic from all others, whichever route it takes.
      allowedForeignClusterIds: (Object.keys(BRIDGES) as TourCluster[]).filter(
        (other) => other !== cluster,
      ),
    },
  }
}
