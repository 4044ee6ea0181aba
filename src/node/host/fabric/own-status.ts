/** What this node reports about itself to its peers in each STATUS message. */
import type { Offers, Peers } from '../../../cluster/fabric/index.ts'
import type { NodeHost } from '../core/node-host.ts'

export function ownStatus(
  { drain, env, sessions, settings, systems }: NodeHost,
  nodeId: string,
  offers: Offers,
  /** Supplies the node's monitoring URL (null if it has none) and its route metrics. */
  about: { monitoringUrl(): string | null; routes(): unknown },
): ConstructorParameters<typeof Peers>[0]['local'] {
  return {
    monitoringUrl: () => about.monitoringUrl(),
    functions: () =>
      offers.functions().map(({ identity, resources }) => ({ ...identity, resources })),
    resources: () => settings.resources,
    advertisedUrls: () => settings.advertisedUrls,
    activeClients: () => sessions.size,
    status: () => (drain.isOn ? 'draining' : 'ok'),
    metrics: () => ({ ...systems.status(), route_metrics: about.routes() }),
    descriptor: () => ({
      ...offers.node(),
      node_id: nodeId,
      cluster_id: settings.clusterId,
      advertised_at: env.clock.wall(),
      ttl_seconds: settings.fabricCatalogTtlSeconds,
    }),
  }
}
