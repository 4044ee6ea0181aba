/**
 * Operator actions on a node's routes to other clusters. The changes last until the process ends;
 * after a restart, the settings apply again.
 */
import { isDeepStrictEqual } from 'node:util'
import { type Static, type TObject, Type } from 'typebox'
import { type ActionOutcome, actionsOn, NeededError } from '../../../cluster/contract/index.ts'
import { counted } from '../../../core/base/index.ts'
import { type RoutingSettings, readRoutingSettings } from '../../../core/settings/index.ts'
import { routePolicyOf } from '../../host/index.ts'
import { wayAlong } from '../fabric/shortest-path.ts'
import type { NodeControl } from './node-control.ts'

const action = actionsOn<NodeControl>('node')
const MODES = ['disabled', 'prefer', 'only'] as const
const DIRECTIONS = ['import', 'export'] as const
type Direction = (typeof DIRECTIONS)[number]

const names = (description: string) =>
  Type.Optional(Type.Array(Type.String({ minLength: 1 }), { description, maxItems: 1_000 }))
/**
 * The conditions of a route policy, named as in the settings. An omitted condition restricts
 * nothing.
 */
const conditions = {
  max_hops: Type.Optional(Type.Integer({ minimum: 1, description: 'Longest route' })),
  allowed_destinations: names('Only routes to these clusters'),
  allowed_advertisers: names('Only routes that these clusters announce'),
  allowed_tags: names('Only routes with one of these tags'),
  deny_tags: names('No routes with one of these tags'),
}
type Conditions = Static<TObject<typeof conditions>>
type PolicySetting = NonNullable<RoutingSettings['fabricRoutePolicy']>

const SETTING_OF = {
  import: 'fabricRoutePolicy',
  export: 'fabricRouteExportPolicy',
} as const satisfies Record<Direction, keyof RoutingSettings>

export const routeActions = [
  action({
    name: 'recompute-routes',
    title: 'Compute routes again',
    description:
      'Drop the expired routes of a node, then re-rank and re-announce the rest, including withdrawn routes',
    done: 'given its routes again',
    permission: 'operate',
    endsWithProcess: true,
    isRare: true,
    input: {
      destination_cluster: Type.Optional(
        Type.String({
          description: 'Only re-announce the withdrawn routes to this cluster',
          minLength: 1,
        }),
      ),
    },
    preview({ running }, { input: { destination_cluster: cluster }, name }) {
      const { table, withdrawn } = running.fabric.routing.routes
      if (cluster !== undefined)
        return withdrawn.has(cluster)
          ? `${name} announces its routes to ${cluster} again`
          : notWithdrawn(name, cluster)
      const count = [...table.destinations()].length
      return `${name} ranks and announces its routes to ${counted(count, 'cluster')} again, ${withdrawn.size} of them withdrawn now`
    },
    run({ running }, { input: { destination_cluster: cluster }, name }): ActionOutcome {
      const { routes } = running.fabric.routing
      if (cluster !== undefined) {
        if (!routes.withdrawn.has(cluster))
          return { status: 'unchanged', summary: notWithdrawn(name, cluster) }
        routes.restore(cluster)
        return {
          summary: `${name} announces its routes to ${cluster} again`,
          undo: { action: 'withdraw-routes', input: { destination_cluster: cluster } },
        }
      }
      const { destinations, expired } = routes.recompute()
      return {
        summary: `${name} announces routes to ${counted(destinations, 'cluster')} again; routes to ${expired} had expired`,
        details: { destinations, expired },
        undo: null,
      }
    },
  }),
  action({
    name: 'withdraw-routes',
    title: 'Withdraw routes',
    description:
      'Make a node withdraw its routes to a cluster, and stop announcing them until its routes are recomputed',
    done: 'relieved of routes',
    permission: 'administer',
    endsWithProcess: true,
    isRare: true,
    input: { destination_cluster: Type.String({ description: 'To this cluster', minLength: 1 }) },
    preview(control, { input: { destination_cluster: cluster }, isForced, name }) {
      if (control.running.fabric.routing.routes.withdrawn.has(cluster))
        return withdrawnBefore(name, cluster)
      const receivers = withdrawable(control, cluster, isForced)
      return `${counted(receivers.length, 'neighbouring cluster')} no longer ${receivers.length === 1 ? 'reaches' : 'reach'} ${cluster} through ${name}`
    },
    run(control, { input: { destination_cluster: cluster }, isForced, name }): ActionOutcome {
      const { routes } = control.running.fabric.routing
      if (routes.withdrawn.has(cluster))
        return { status: 'unchanged', summary: withdrawnBefore(name, cluster) }
      const receivers = withdrawable(control, cluster, isForced)
      routes.withdraw(cluster)
      return {
        summary: `${name} withdrew its routes to ${cluster} from ${counted(receivers.length, 'neighbouring cluster')}`,
        details: { clusters: receivers },
        // Undo only this cluster, because routes to other clusters may be withdrawn too and must
        // stay so.
        undo: { action: 'recompute-routes', input: { destination_cluster: cluster } },
      }
    },
  }),
  action({
    name: 'link-state',
    replaces: () => 'fabric_link_state_mode',
    title: 'Use the map of links',
    description:
      'Set whether a node ignores link-state routes, prefers them, or uses only them. A restart restores the configured mode',
    done: 'given another kind of routes',
    permission: 'administer',
    endsWithProcess: true,
    isRare: true,
    input: {
      mode: Type.Enum([...MODES], {
        description: 'disabled: not computed; prefer: used first; only: no other routes are used',
      }),
    },
    preview(control, { input: { mode }, isForced, name }) {
      const { linkStateMode: before } = control.running.fabric.routing
      if (before === mode) return `link-state routes of ${name} are ${mode} already`
      const { length } = checkMap(control, mode, isForced)
      const lost = mode === 'only' ? `; ${counted(length, 'cluster')} cannot be reached then` : ''
      return `link-state routes of ${name} go from ${before} to ${mode}${lost}`
    },
    run(control, { input: { mode }, isForced, name }): ActionOutcome {
      const { routing } = control.running.fabric
      const { linkStateMode: before } = routing
      if (before === mode)
        return { status: 'unchanged', summary: `link-state routes of ${name} are ${mode} already` }
      checkMap(control, mode, isForced)
      routing.setLinkStateMode(mode)
      return {
        summary: `link-state routes of ${name} went from ${before} to ${mode}`,
        details: { mode, previous_mode: before },
        undo: { action: 'link-state', input: { mode: before } },
      }
    },
  }),
  action({
    name: 'route-policy',
    replaces: ({ direction }) => `fabric_route${direction === 'export' ? '_export' : ''}_policy`,
    title: 'Change the route policy',
    description:
      'Replace the policy for routes that a node accepts or announces. A restart restores the configured policy',
    done: 'given another route policy',
    permission: 'administer',
    endsWithProcess: true,
    isRare: true,
    input: {
      direction: Type.Enum([...DIRECTIONS], {
        description: 'import: routes that it accepts; export: routes that it announces',
      }),
      ...conditions,
    },
    preview({ running }, { input, name }) {
      const { routes } = running.fabric.routing
      const refused = refusedBy(running, policyFrom(running, input))
      const count = [...routes.table.destinations()].length
      return input.direction === 'export'
        ? `${name} announces routes to ${count - refused.length} of ${counted(count, 'cluster')}`
        : `${name} accepts no new routes to ${refused.length} of ${counted(count, 'cluster')}; those that it has expire`
    },
    run({ running }, { input, name }) {
      const { routing } = running.fabric
      const { direction } = input
      const before = routing.policies[SETTING_OF[direction]]
      const next = policyFrom(running, input)
      const refused = refusedBy(running, next)
      routing.reconfigure({ [SETTING_OF[direction]]: next })
      return {
        summary: `${name} has another ${direction} policy, which refuses routes to ${counted(refused.length, 'cluster')}`,
        details: { refused },
        undo: { action: 'route-policy', input: { direction, ...conditionsOf(before) } },
      }
    },
  }),
]

function withdrawnBefore(name: string, cluster: string): string {
  return `${name} announces no routes to ${cluster} already`
}

function notWithdrawn(name: string, cluster: string): string {
  return `the routes of ${name} to ${cluster} are not withdrawn`
}

/**
 * Checks that the routes to a cluster can be withdrawn.
 * @returns The neighbouring clusters that have received the routes.
 * @throws {Error} If there are no routes to the cluster, or if it is this node's own cluster.
 * @throws {NeededError} If a neighbour has no other known route and the action is not forced.
 */
function withdrawable(
  { edges, running }: NodeControl,
  cluster: string,
  isForced: boolean,
): readonly string[] {
  const { clusterId } = running.host.settings
  const { routes } = running.fabric.routing
  if (cluster === clusterId)
    throw new Error(`${cluster} is the cluster of this node: drain or detach the node instead`)
  const known = [...routes.table.destinations()]
  if (!known.includes(cluster))
    throw new Error(
      `there are no routes to ${cluster} here: ${known.length === 0 ? 'there are none at all' : `there are some to ${known.join(', ')}`}`,
    )
  const receivers = routes.receiversOf(cluster)
  const others = edges().filter(
    ({ source_cluster: a, target_cluster: b }) => a !== clusterId && b !== clusterId,
  )
  const cut = receivers.filter((from) => wayAlong(others, from, cluster) === null)
  if (cut.length > 0 && !isForced)
    throw new NeededError(
      `no other route from ${cut.join(' and ')} to ${cluster} is known here: link them first`,
    )
  return receivers
}

/**
 * @returns The clusters that the link-state map cannot reach, if the mode is `only`.
 * @throws {NeededError} If there are such clusters and the action is not forced.
 */
function checkMap(
  { running }: NodeControl,
  mode: (typeof MODES)[number],
  isForced: boolean,
): readonly string[] {
  if (mode !== 'only') return []
  const { linkState, routes } = running.fabric.routing
  const destinations = [...routes.table.destinations()]
  const { fabricRoutingMaxHops } = running.host.settings
  const missing = linkState?.unreachable(destinations, fabricRoutingMaxHops) ?? destinations
  if (missing.length > 0 && !isForced)
    throw new NeededError(
      `${missing.join(' and ')} would be unreachable, because the link-state map has no route to it yet. Switch to prefer first, and wait until it has one`,
    )
  return missing
}

function refusedBy(
  { fabric }: NodeControl['running'],
  policy: PolicySetting | null,
): readonly string[] {
  return policy === null ? [] : fabric.routing.routes.refusedBy(routePolicyOf(policy))
}

/**
 * Builds a route policy from the conditions, keeping the node's current weights.
 * @returns The policy, or null if it is equivalent to having no policy.
 * @throws {SettingsError} If a name is not a valid pattern.
 */
function policyFrom(
  { fabric }: NodeControl['running'],
  { direction, ...wanted }: Conditions & { readonly direction: Direction },
): PolicySetting | null {
  const { maxHops, allowedAdvertisers, allowedDestinations, allowedTags, denyTags } =
    readPolicy(wanted)
  const none = readPolicy({})
  const policy = {
    ...none,
    ...fabric.routing.policies[SETTING_OF[direction]],
    maxHops,
    allowedAdvertisers,
    allowedDestinations,
    allowedTags,
    denyTags,
  }
  return isDeepStrictEqual(policy, none) ? null : policy
}

function readPolicy(conditions: Conditions): PolicySetting {
  const text = JSON.stringify({ fabric_route_policy: conditions })
  return readRoutingSettings(text, 'json').settings.fabricRoutePolicy as PolicySetting
}

function conditionsOf(policy: PolicySetting | null | undefined): Conditions {
  const all = {
    max_hops: policy?.maxHops,
    allowed_destinations: policy?.allowedDestinations,
    allowed_advertisers: policy?.allowedAdvertisers,
    allowed_tags: policy?.allowedTags,
    deny_tags: policy?.denyTags,
  }
  return Object.fromEntries(
    Object.entries(all).filter(([, value]) => value !== null && value !== undefined),
  )
}
