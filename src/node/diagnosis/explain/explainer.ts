/**
 * Produces explanations, which have the same form for every subject: a verdict, the reason, since
 * when it holds, every candidate with the reasons for and against it, and where to look next.
 * Explaining only reads the running node and changes nothing.
 */

import { isThenable } from '../../../core/base/index.ts'
import { loadNow } from '../../../core/platform/load-now.ts'
import type { TopicExplanation, TopicNodeReason } from '../../../core/pubsub/index.ts'
import type { Plan } from '../../../core/rpc/index.ts'
import {
  commands,
  type ExplainedCandidate,
  type ExplainedReason,
  type Explanation,
  inOrderOfChoice,
  nearestName,
  reasonWords,
} from '../../../core/telemetry/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import type { DampenedRoute, RouteCandidate } from '../../../federation/routing/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { unfitCandidate } from '../../host/index.ts'
import { explainFunction, type FunctionQuestion } from './explain-function.ts'
import { explainPeer } from './explain-peer.ts'
import { whySkipped } from './skipped-routes.ts'
import { type WalkLimit, withAdmission, withWalk } from './walked-route.ts'

/** The API that applications use as `node.explain`. */
export interface Explainer {
  function(name: string, question?: FunctionQuestion): Explanation
  route(cluster: string, avoid?: readonly string[]): Explanation
  peer(nodeId: string): Explanation
  topic(topic: string): Explanation
  queue(name: string): Explanation
  /**
   * Explains a subject of a kind that one of the node's systems declares.
   * @throws {InvalidOptionError} If no system declares the kind, or if other nodes have to be
   *   queried. Use {@link ask} in that case.
   */
  of(kind: string, name: string): Explanation
  /**
   * Like `of`, but works for every kind that a system declares, including those that query other
   * nodes. Rejects with `InvalidOptionError` if no system declares the kind. The kind `route` asks
   * each hop on the way to a cluster. The kind `function` asks each hop up to the chosen node
   * whether it would admit the call.
   */
  ask(kind: string, name: string, question?: FunctionQuestion & WalkLimit): Promise<Explanation>
}

export function createExplainer(running: RunningFabric): Explainer {
  function ofSystem(kind: string, name: string): Explanation | Promise<Explanation> {
    const explanation = running.host.systems.explain(kind, name)
    if (explanation === undefined)
      throw new InvalidOptionError(`no system of this node explains a '${kind}'`)
    return explanation
  }

  function of(kind: string, name: string): Explanation {
    const explanation = ofSystem(kind, name)
    if (!isThenable(explanation)) return explanation as Explanation
    throw new InvalidOptionError(
      `other nodes have to be asked about a '${kind}': use explain.ask('${kind}', …)`,
    )
  }

  return {
    function: (name, question) => explainFunction(running, name, question),
    route: (cluster, avoid = []) => explainRoute(running, cluster, avoid),
    peer: (nodeId) => explainPeer(running, nodeId),
    topic: (topic) => explainTopic(running, topic),
    queue: (name) => of('queue', name),
    of,
    async ask(kind, name, question = {}) {
      if (kind === 'route') return withWalk(running, explainRoute(running, name, []), question)
      if (kind !== 'function') return ofSystem(kind, name)
      const own = explainFunction(running, name, question)
      return withAdmission(running, own, { fun: own.name, timeoutMs: question.timeoutMs })
    },
  }
}

function explainRoute(
  { fabric, host, nodeId }: RunningFabric,
  cluster: string,
  avoid: readonly string[],
): Explanation {
  const { env, refusals, settings } = host
  const {
    candidates,
    dampened,
    forwarding_plan: plan,
    selected,
  } = fabric.routing.explain(cluster, avoid)
  const { next_peer_url: next } = plan
  const refused = refusals.of('announcement', cluster)
  const isOwn = cluster === settings.clusterId
  const isKnown =
    isOwn || candidates.length + refused.length + dampened.length > 0 || plan.reason === 'ok'
  const known = isKnown ? undefined : knownClusters(fabric, settings.clusterId)
  if (known?.includes(cluster) === false) return unknownCluster(nodeId, cluster, known, next)
  const { reason, verdict } = isOwn
    ? { verdict: 'local', reason: "it is this node's own cluster" }
    : planVerdict(plan)
  const failed = refusals.of('route', cluster).map(({ first_at }) => first_at)
  return {
    kind: 'route',
    name: cluster,
    verdict,
    reason: [reason, ...dampened.map(dampeningText)].join('; '),
    since: verdict === 'no_way' && failed.length > 0 ? Math.min(...failed) : null,
    candidates: inOrderOfChoice([
      ...candidates.map((route) => routeCandidate(route, selected, plan)),
      ...(fabric.hubs === undefined
        ? []
        : loadHubCalls().hubCandidates(fabric.hubs, plan, env.clock.wall())),
      ...stepCandidates(plan),
      ...refused.map(({ count, detail, first_at, last_at, reason: code }) => {
        const facts = { refused_total: count, first_at, last_at }
        return unfitCandidate(`announcement of ${cluster}`, code, `was refused: ${detail}`, facts)
      }),
    ]),
    next: [
      commands.routeTrace(cluster),
      next === null ? 'mpreg doctor' : commands.explainPeer(next),
    ],
  }
}

function dampeningText({ advertiser, reason, remaining_seconds }: DampenedRoute): string {
  const state =
    reason === 'suppressed' ? 'was lost too often, and is suppressed' : 'was lost, and is held down'
  return `the route through ${advertiser} ${state} for another ${Math.ceil(remaining_seconds)} s (fabric_route_stability)`
}

/** Describes what would happen to a message for another cluster. */
function planVerdict(plan: Plan): Pick<Explanation, 'verdict' | 'reason'> {
  const { next_peer_url: next, planned_path: path, reason, steps } = plan
  if (next === null) {
    const known = path.length > 1 ? `, the way known is ${path.join(' > ')}` : ''
    return {
      verdict: 'no_way',
      reason: `a message for it cannot go on: ${reasonWords(reason)}${known}`,
    }
  }
  return {
    verdict: reason === 'fallback_neighbor' ? 'guess' : 'routed',
    reason: `${path.join(' > ')}, next to ${next} (${steps.at(-1)?.step ?? reason})`,
  }
}

function routeCandidate(
  route: RouteCandidate,
  selected: RouteCandidate | null,
  plan: Plan,
): ExplainedCandidate {
  const { advertiser, filtered_reason: filter, metrics, score, tiebreakers, via_node } = route
  const way = plan.steps.at(-1)
  // The selected route may be unused, because another routing source may have been consulted first.
  const isUsed = route === selected && way?.step === 'path_vector' && way.outcome === 'chosen'
  return {
    id: route.path.hops.join(' > '),
    cluster_id: route.next_hop,
    qualifies: filter === null,
    chosen: isUsed,
    reasons: [routeReason()],
    facts: { advertiser, score, metrics, tiebreakers, ...(via_node !== undefined && { via_node }) },
  }

  function routeReason(): ExplainedReason {
    if (filter === 'expired') return { code: filter, text: 'has expired' }
    if (filter !== null) return { code: filter, text: 'crosses a cluster that is to be avoided' }
    if (isUsed) return { code: 'chosen', text: `has the best score, ${score}` }
    const tried = plan.steps.find(({ step }) => step === 'path_vector')
    if (route === selected && tried !== undefined && tried.outcome !== 'chosen')
      return { code: tried.outcome, text: STEP_TEXTS[tried.outcome] ?? tried.outcome }
    return whySkipped(route, selected, way)
  }
}

/**
 * Returns the candidates from the other routing sources, in the order in which they were consulted.
 */
function stepCandidates({ steps }: Plan): ExplainedCandidate[] {
  return steps
    .filter(({ step }) => step !== 'path_vector' && step !== 'hub')
    .map(({ outcome, path, step }) => ({
      id: path.length > 0 ? path.join(' > ') : step,
      cluster_id: path[1] ?? null,
      qualifies: outcome === 'chosen',
      chosen: outcome === 'chosen',
      reasons: [
        {
          code: outcome,
          text:
            step === 'fallback' && outcome === 'chosen'
              ? GUESS_TEXT
              : (STEP_TEXTS[outcome] ?? outcome),
        },
      ],
      facts: { step },
    }))
}

function loadHubCalls() {
  return loadNow<typeof import('../../../federation/hub-calls/index.ts')>(
    '../../../federation/hub-calls/index.ts',
    import.meta.url,
    () => require('../../../federation/hub-calls/index.ts'),
  )
}

/**
 * Returns the clusters of known nodes, the destinations of known routes, and this node's own
 * cluster.
 */
function knownClusters(
  { catalog, peers, routing }: RunningFabric['fabric'],
  own: string,
): string[] {
  const ofNodes = [...catalog.nodes(), ...peers.links()].map(({ cluster_id }) => cluster_id)
  return [
    ...new Set([
      own,
      ...ofNodes,
      ...Object.keys(routing.snapshot().routes.statistics.routes_per_destination),
    ]),
  ].sort()
}

/** The maximum number of known clusters listed when the requested cluster is unknown. */
const CLUSTERS_NAMED_MAX = 20

function unknownCluster(
  self: string,
  cluster: string,
  known: readonly string[],
  guess: string | null,
): Explanation {
  const nearest = nearestName(cluster, known)
  const more =
    known.length > CLUSTERS_NAMED_MAX ? ` and ${known.length - CLUSTERS_NAMED_MAX} more` : ''
  const sentences = [
    `no node known here is of cluster '${cluster}', and nobody announces a way to it${nearest === undefined ? '.' : `; did you mean '${nearest}'?`}`,
    `Known clusters: ${known.slice(0, CLUSTERS_NAMED_MAX).join(', ')}${more}`,
  ]
  const hope =
    guess === null
      ? ''
      : `. A message for it would be handed to ${guess}, in the hope that it knows more`
  return {
    kind: 'route',
    name: cluster,
    verdict: 'unknown',
    reason: `${sentences.join(' ')}${hope}`,
    since: null,
    candidates: [],
    next: [nearest === undefined ? commands.clusterMap(self) : commands.explainRoute(nearest)],
    ...(HTTP_ROUTE.test(cluster) && {
      reason: 'this command explains routes to clusters. For an HTTP route, use mpreg investigate',
      next: [commands.investigate(cluster)],
    }),
  }
}

/** The name of an HTTP route, such as `POST /gate`. */
const HTTP_ROUTE = /^[A-Z]+ \//

const GUESS_TEXT = 'is a guess: no route is known, and this neighbour may have one'

const STEP_TEXTS: Readonly<Record<string, string>> = {
  chosen: 'knows the way that is taken',
  no_path: 'knows no way',
  visited: 'leads back through a cluster the message has been to',
  no_peer: 'leads to a cluster no usable link leads to',
  over_budget: 'takes more hops than are left',
  path_mismatch: 'does not begin here',
  already_local: 'ends where it begins',
  not_linked: 'no node of the cluster itself is linked',
  no_neighbor: 'no neighbour is left that may know more',
  switched_off: 'is switched off (fabric_route_fallback_neighbor)',
}

const SUBSCRIBER_TEXTS: Readonly<Record<TopicNodeReason, string>> = {
  local: 'gets it here',
  direct: 'gets it over its link',
  dial_on_demand: 'gets it; the first message waits for a link',
  next_hop: 'gets it',
  reply_route: 'gets it the way that its request came',
  hub: 'gets it, and sends it to the subscribers of other clusters',
  no_route: 'does not get it: no route leads there',
  next_hop_not_connected: 'does not get it: the next node on the way is not linked',
  cluster_not_allowed: 'does not get it: its cluster is not allowed',
  no_matching_subscription: 'has no subscription that matches',
}

function explainTopic({ host, nodeId, remote }: RunningFabric, topic: string): Explanation {
  const explained = remote.pubsub.explainTopic(topic)
  const { nodes } = explained
  const unserved = nodes.filter((node) => node.subscriptions_total > 0 && !node.served)
  const refused = [
    ...host.refusals.of('publication', topic),
    ...host.refusals.of('delivery', topic),
  ]
  return {
    kind: 'topic',
    name: topic,
    ...topicVerdict(explained),
    since: refused.length === 0 ? null : Math.min(...refused.map(({ first_at }) => first_at)),
    candidates: inOrderOfChoice(
      nodes.map((node) => ({
        id: node.node_id,
        cluster_id: node.cluster_id,
        qualifies: node.served,
        chosen: node.served,
        reasons: [
          {
            code: node.reason,
            text: `${SUBSCRIBER_TEXTS[node.reason]}${node.via === null || node.via === node.node_id ? '' : `, by way of ${node.via}`}`,
          },
        ],
        facts: {
          via: node.via,
          subscriptions_total: node.subscriptions_total,
          subscriptions: node.subscriptions,
        },
      })),
    ),
    next: unserved
      .filter((node) => node.node_id !== nodeId)
      .slice(0, 3)
      .map((node) => commands.explainPeer(node.node_id)),
  }
}

function topicVerdict({
  nodes,
  nodes_total,
}: TopicExplanation): Pick<Explanation, 'verdict' | 'reason'> {
  const concerned = nodes.filter((node) => node.subscriptions_total > 0)
  if (concerned.length === 0) {
    return {
      verdict: 'no_subscribers',
      reason: `none of ${nodes_total} nodes has a subscription that matches`,
    }
  }
  const served = nodes.filter((node) => node.served).length
  const unserved = concerned.filter((node) => !node.served)
  const reason = `${served} of ${concerned.length} nodes with a subscription get it`
  if (unserved.length === 0) return { verdict: 'delivered', reason }
  const others = unserved.map((node) => `${node.node_id}: ${node.reason}`).join(', ')
  return {
    verdict: served === 0 ? 'not_delivered' : 'delivered_to_some',
    reason: `${reason}; not ${others}`,
  }
}
