/**
 * Decides when a node loads its routing. A node that accepts no other cluster and has no route keys
 * has nothing to announce, so it waits until it receives a route or is asked for one.
 */
import { OnDemand } from '../../../core/base/index.ts'
import { loadNow } from '../../../core/platform/load-now.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { Routing, RoutingDeps } from './routing.ts'

export function routingOnDemand(deps: RoutingDeps): OnDemand<Routing> {
  const routing = new OnDemand(() => {
    const loaded = loadNow<typeof import('./routing.ts')>('./routing.ts', import.meta.url, () =>
      require('./routing.ts'),
    )
    return new loaded.Routing(deps)
  })
  handleGossip(deps, routing)
  if (isNeededAtStart(deps.host.settings)) routing.get()
  return routing
}

function isNeededAtStart(settings: Settings): boolean {
  return (
    settings.federationConfig.federationMode !== 'strict_isolation' ||
    settings.fabricLinkStateMode !== 'disabled' ||
    settings.fabricRouteSecurityConfig !== null ||
    settings.fabricRouteSigner !== null ||
    settings.fabricRouteKeyRegistry !== null ||
    settings.fabricRouteKeyFile !== null ||
    settings.fabricRouteKeyProvider !== null
  )
}

/**
 * Each node announces its own view of the routes, and does not forward the announcements of others.
 * Keys and link states are used only if settings turn them on, and those settings load the routing.
 */
function handleGossip({ gossip }: RoutingDeps, routing: OnDemand<Routing>): void {
  for (const type of ['route_advertisement', 'route_withdrawal'] as const) {
    gossip.handle(type, ({ payload }, from) => {
      routing.get().routes.receive(payload, from)
      return 'keep'
    })
  }
  gossip.handle('route_key_announcement', ({ payload }, from) => {
    routing.ifCreated?.receiveKeys(payload, from)
    return 'keep'
  })
  gossip.handle('link_state_update', (message, from) =>
    routing.ifCreated?.receiveLinkState(message, message.payload, from) ? undefined : 'keep',
  )
}
