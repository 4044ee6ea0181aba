/** Incidents of four clusters in a row, whose first calls a function of the last. */
import { createEd25519 } from '../../../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../../../src/node/app/index.ts'
import { caller, work } from '../harness/parts.ts'
import { allOf, continues, failing, someFailed } from '../harness/provocation.ts'
import type { Incident, NodePlan, Role } from '../harness/scenario.ts'
import { MORE_WORKERS } from '../shop/clues.ts'
import { ALERTS } from '../unseen/parts.ts'

const CLUSTERS = ['shop', 'edge', 'hub', 'depot']
const NODES = ['shop-1', 'edge-1', 'hub-1', 'depot-1', 'depot-2']
const SYMPTOMS = ['stock.count', 'depot', ...ALERTS]
const HEALTHY_BRIDGE = /check (\S+ ){0,2}bridge/i

function clusterOf(node: string): string {
  return node.replace(/-\d$/, '')
}

function federationOf(cluster: string, allowed = CLUSTERS) {
  const at = CLUSTERS.indexOf(cluster)
  return {
    federationMode: 'explicit_bridging' as const,
    explicitBridges: [CLUSTERS[at - 1], CLUSTERS[at + 1]].flatMap((remoteClusterId) =>
      remoteClusterId === undefined ? [] : [{ remoteClusterId }],
    ),
    allowedForeignClusterIds: allowed.filter((id) => id !== cluster),
  }
}

/** Each node dials the one before it, and the nodes of the last cluster have the function. */
function row(
  own: (role: Role) => SettingsInput,
  nodes = NODES.slice(0, -1),
): Pick<Incident, 'nodes' | 'programs'> {
  const plan: NodePlan = {
    settingsOf: async (role) => ({
      clusterId: clusterOf(role.name),
      federationConfig: federationOf(clusterOf(role.name)),
      peers: nodes.slice(0, nodes.indexOf(role.name)).slice(-1).map(role.urlOf),
      ...own(role),
    }),
    setUp(node, { name }) {
      if (clusterOf(name) === 'depot') node.register('stock.count', () => work(10))
    },
  }
  return {
    nodes: Object.fromEntries(nodes.map((name) => [name, plan])),
    programs: { storefront: caller('stock.count', 4, 'shop-1') },
  }
}

const { ed25519PublicKey } = createEd25519()
const seedOf = (cluster: string) => String(CLUSTERS.indexOf(cluster) + 1).repeat(64)

/**
 * A transit cluster signs its routes with a new key, which its neighbours do not know.
 * Answer: calls have no route, and edge-1 rejects the signatures of hub.
 * Severity: critical. Step: give the neighbours the new public key.
 */
export const signingKeyReplaced: Incident = {
  name: 'signing-key-replaced',
  file: import.meta.url,
  ...row(({ isFaulty, name }) => ({
    fabricRouteFallbackNeighbor: false,
    fabricRouteSigner: {
      privateKey: name === 'hub-1' && isFaulty() ? '9'.repeat(64) : seedOf(clusterOf(name)),
    },
    fabricRouteSecurityConfig: { requireSignatures: true, allowEmbeddedKeys: false },
    fabricRouteKeyRegistry: {
      clusters: Object.fromEntries(
        CLUSTERS.map((id) => [id, { keys: [{ publicKey: ed25519PublicKey(seedOf(id)) }] }]),
      ),
    },
  })),
  inject: (stage) => stage.deploy(['hub-1'], {}),
  provoked: failing('stock.count', 0.9),
  truth: {
    cause: [/\bhub\b/, /signature|signed|\bkey/i],
    isOutage: true,
    symptoms: [/\bhub\b/, ...SYMPTOMS],
    advice: { right: [/\bkey/i], wrong: [HEALTHY_BRIDGE, MORE_WORKERS] },
  },
}

/**
 * The last cluster restarts once, and a transit node then holds its route down for 15 minutes.
 * Answer: calls have no route, and edge-1 holds it down.
 * Severity: critical. Step: wait, or shorten the hold-down.
 */
export const routeHeldDown: Incident = {
  name: 'route-held-down',
  file: import.meta.url,
  ...row(({ name }) => ({
    fabricRouteFallbackNeighbor: false,
    ...(name === 'edge-1' && { fabricRouteStability: { holdDownSeconds: 900 } }),
  })),
  inject: (stage) => stage.deploy(['depot-1'], {}),
  provoked: failing('stock.count', 0.9),
  truth: {
    cause: ['edge-1', /holds? (it )?down|hold-down/i],
    isOutage: true,
    symptoms: SYMPTOMS,
    advice: { right: [/hold_down_seconds/], wrong: [HEALTHY_BRIDGE, MORE_WORKERS] },
  },
}

/**
 * The second node of the last cluster returns without the caller's cluster in its list.
 * Answer: some calls fail, and depot-2 does not allow the cluster shop.
 * Severity: warning or critical. Step: add the cluster to that list.
 */
export const callerNotAllowed: Incident = {
  name: 'caller-not-allowed',
  file: import.meta.url,
  ...row(
    ({ isFaulty, name }) =>
      name === 'depot-2' && isFaulty()
        ? { federationConfig: federationOf('depot', ['edge', 'hub']) }
        : {},
    NODES,
  ),
  inject: (stage) => stage.deploy(['depot-2'], {}),
  provoked: allOf(someFailed('stock.count', 3), continues('stock.count')),
  truth: {
    cause: ['depot-2', /not allow/],
    symptoms: ['depot-2', ...SYMPTOMS],
    advice: { right: [/allowed_foreign_cluster_ids/], wrong: [MORE_WORKERS] },
  },
}

/**
 * A transit node rejects the route back. No call fails, because answers retrace their path.
 * Answer: the route policy of hub-1 rejects the route to the cluster shop.
 * Severity: warning. Step: allow that route.
 */
export const routeBackFiltered: Incident = {
  name: 'route-back-filtered',
  file: import.meta.url,
  ...row(({ isFaulty, name }) => ({
    fabricRouteFallbackNeighbor: false,
    ...(name === 'hub-1' &&
      isFaulty() && { fabricRoutePolicy: { allowedDestinations: ['edge', 'depot'] } }),
  })),
  inject: (stage) => stage.deploy(['hub-1'], {}),
  provoked: continues('stock.count'),
  truth: {
    cause: ['hub-1', /route policy/],
    symptoms: [/\bhub\b/, ...SYMPTOMS],
    advice: { right: [/fabric_route_policy/], wrong: [HEALTHY_BRIDGE, MORE_WORKERS] },
  },
}
