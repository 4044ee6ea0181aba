/**
 * Runs a node's discovery sources. It passes the discovered nodes to the dialler, and keeps the
 * node's own entry registered where that is configured.
 */

import type { FabricHost, System, SystemHost } from '../../cluster/contract/index.ts'
import { describeThrown, isDnsPeerUrl } from '../../core/base/index.ts'
import { discoveryTroubles, refusedClusters } from './doctor.ts'
import { explainFound } from './explain.ts'
import { Finder, foundUrls } from './finder.ts'
import { sourceIo } from './io.ts'
import type { AutodiscoverySnapshot } from './metrics.ts'
import { dnsPeerSource, openSource } from './open-source.ts'
import type { FoundFacts } from './outcome.ts'
import { foundRows, sourceRows } from './page.ts'
import { createRegistrar, type Registrar } from './registrar.ts'
import { SourceError } from './source.ts'

export function createRunningAutodiscovery({
  env,
  settings,
}: SystemHost): System<Finder, AutodiscoverySnapshot> {
  const { advertisedUrls, autoDiscovery, cacheRegion, clusterId, peers } = settings
  const configured = autoDiscovery.enabled ? autoDiscovery.backends : []
  const opened = configured.map((config, at) => {
    try {
      return { config, source: openSource({ ...config, isDialled: true }, sourceIo) }
    } catch (cause) {
      throw new SourceError(
        `auto_discovery.backends[${at}], ${config.protocol}: ${describeThrown(cause).message}`,
        { cause },
      )
    }
  })
  const links = new Set<string>()
  let fabric: FabricHost | undefined
  let registrar: Registrar | undefined

  const isAllowed = (id: string): boolean => id === clusterId || fabric?.allowsCluster(id) === true
  const finder = new Finder(
    {
      env,
      isAlone: () => links.size === 0,
      changed: () => fabric?.dialing.seek(foundUrls(finder.sources, fabric.nodeId, isAllowed)),
    },
    [
      ...peers.filter(isDnsPeerUrl).map((url) => dnsPeerSource(url, sourceIo)),
      ...opened.map(({ source }) => source),
    ],
  )

  const factsOf = ({ dialing, nodeId, peers }: FabricHost): FoundFacts => ({
    nodeId,
    dialing,
    resolve: (url) => peers.resolve(url),
    isAllowed,
    sources: finder.sources,
  })

  return {
    api: finder,
    join(joined) {
      fabric = joined
      const own = {
        cluster_id: clusterId,
        region: cacheRegion,
        server_url: advertisedUrls[0] ?? joined.nodeId,
      }
      registrar = createRegistrar(
        env,
        opened.flatMap(({ config, source }) => {
          const registration = config.register ? source.register?.(own) : undefined
          return registration === undefined ? [] : [{ name: source.name, registration }]
        }),
      )
      return {
        linked: (nodeId, isUp) => void (isUp ? links.add(nodeId) : links.delete(nodeId)),
        explanations: { cluster: (name) => explainFound(factsOf(joined), name) },
      }
    },
    start() {
      finder.start()
      registrar?.set(true)
    },
    takeOut: (isOut) => registrar?.set(!isOut),
    async stop() {
      finder.stop()
      await registrar?.stop()
    },
    rows(type) {
      if (type === 'discovery_sources') return sourceRows(finder.sources, registrar?.entries ?? [])
      return fabric === undefined ? [] : foundRows(factsOf(fabric), clusterId)
    },
    snapshot: () => ({ sources: finder.sources, registrations: registrar?.entries ?? [] }),
    facts: () => ({
      discovery_troubles: discoveryTroubles(finder.sources, registrar?.entries ?? []),
      refused_clusters: fabric === undefined ? [] : refusedClusters(factsOf(fabric)),
    }),
  }
}
