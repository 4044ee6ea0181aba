/** Declares hubs as a system of a node. The implementation is in federation/hubs. */

import type { FabricHubs, SystemDefinition } from '../../cluster/contract/index.ts'
import type { HubsSnapshot, HubView } from '../../cluster/fabric/index.ts'
import { counterBy, gaugeBy } from '../../core/telemetry/index.ts'
import { hubsDoctor, hubsFacts } from './doctor.ts'
import { HUB_CAPABILITY, hubRows, hubsPage } from './page.ts'

/** Undefined if no hubs are configured, or if the node has not started. */
export type HubsSystemSnapshot = (HubsSnapshot & { readonly hubs: readonly HubView[] }) | undefined

export const hubsSystem: SystemDefinition<object, HubsSystemSnapshot> = {
  name: 'hubs',
  logScopes: {
    'fabric.hubs': { component: 'hubs: which are linked, lost and used', aliases: [] },
    'fabric.hub_registry': { component: 'nodes that use this hub', aliases: [] },
    'fabric.hub_hierarchy': { component: 'calls and queries forwarded to hubs', aliases: [] },
  },
  metrics: [
    {
      title: 'Hubs',
      metrics: [
        gaugeBy(
          'kind',
          'hub_links',
          'Links between hubs and their leaves at this node, by the kind of the other node.',
          'hubs are used',
          (hubs) =>
            hubs && [
              ['hub', hubs.hubs_linked],
              ['leaf', hubs.leaves_linked],
            ],
        ),
        counterBy(
          'event',
          'hub_events',
          'Changes to the links between hubs and leaves, by event.',
          'hubs are used',
          (hubs) =>
            hubs && [
              ['hub_linked', hubs.hubs_registered],
              ['hub_lost', hubs.hubs_deregistered],
              ['leaf_linked', hubs.leaves_registered],
              ['leaf_lost', hubs.leaves_deregistered],
              ['silent', hubs.links_given_up],
              ['takeover', hubs.takeovers],
            ],
        ),
      ],
    },
  ],
  charts: [],
  page: hubsPage,
  doctor: hubsDoctor,
  isOn: ({ fabricHubs }) => fabricHubs.length > 0,

  create() {
    let hubs: FabricHubs | undefined
    return {
      api: {},
      join(fabric) {
        hubs = fabric.hubs
        return {}
      },
      capabilities: () => (hubs?.links.role === 'hub' ? [HUB_CAPABILITY] : []),
      rows: (type) => (hubs === undefined ? [] : hubRows(type, hubs.links)),
      snapshot: () => hubs && { ...hubs.links.snapshot(), hubs: hubs.links.explain() },
      facts: () => (hubs === undefined ? {} : { ...hubsFacts(hubs.links) }),
    }
  },
}
