/**
 * Explains where a command would run and why. The explanation shows the placement decision, every
 * node that has the function, and the reasons against each. It adds two things that placement
 * leaves until the call is sent: whether there is a route to the chosen node's cluster, and whether
 * that node recently refused such calls.
 */

import type { ReplicaRating } from '../../../core/base/index.ts'
import { parseConstraint } from '../../../core/base/index.ts'
import { resolveAlias, type Selector, type WeighedEndpoint } from '../../../core/rpc/index.ts'
import {
  commands,
  type DecisionWords,
  decisionWords,
  duration,
  type ExplainedCandidate,
  type ExplainedReason,
  type Explanation,
  inOrderOfChoice,
  nearestName,
  RECENT_SECONDS,
  type Refusal,
  reasonWords,
  remoteCall,
  settingOf,
  wantedSince,
} from '../../../core/telemetry/index.ts'
import type { FunctionEntry } from '../../../core/wire/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { HOW_REMOVED, refusalsAtCatalog, unfitCandidate, wantedBy } from '../../host/index.ts'

/** The requirements that a command can place on a function besides its name. */
export interface FunctionQuestion {
  readonly version_constraint?: string | null | undefined
  readonly resources?: readonly string[] | undefined
  readonly function_id?: string | null | undefined
  readonly target_cluster?: string | null | undefined
}

export function explainFunction(
  running: RunningFabric,
  name: string,
  question: FunctionQuestion = {},
): Explanation {
  const target = resolveAlias(name, running.host.functionNames)
  const explanation = explainPlacement(running, target, question)
  if (target === name) return explanation
  return { ...explanation, reason: `'${name}' is an alias of '${target}'; ${explanation.reason}` }
}

function explainPlacement(
  running: RunningFabric,
  name: string,
  question: FunctionQuestion,
): Explanation {
  const selector = selectorOf(name, question)
  if (typeof selector === 'string') return unanswered(name, 'invalid_constraint', selector)
  const { candidates: weighed, chosen, why } = running.remote.placements.explain(selector)
  const drained = chosen === undefined ? running.removed.drainedFor(selector) : undefined
  if (weighed.length === 0) return withDrain(notFound(running, name), drained)
  const candidates = inOrderOfChoice(
    weighed.map((one) =>
      candidateOf(running, selector, one, one.entry === chosen ? why : undefined),
    ),
  )
  const base = {
    kind: 'function',
    name,
    candidates,
    next: nextFor(running, name, chosen ?? weighed[0]?.entry),
  }
  if (chosen === undefined) {
    const each = weighed.map(
      (one) =>
        `${one.entry.identity.version} on ${one.entry.node_id}: ${faultsOf(running, selector, one)
          .map(({ text }) => text)
          .join(' and ')}`,
    )
    const reason = `${weighed.length} known, none qualifies: ${each.join('; ')}`
    const since = refusedSince(running, selector)
    return withDrain({ ...base, verdict: 'no_candidate_qualifies', reason, since }, drained)
  }
  const noWay = wayProblem(running, chosen.cluster_id)
  if (noWay !== undefined) {
    return {
      ...base,
      verdict: 'unreachable',
      reason: `${chosen.node_id} is chosen (${why}), and ${noWay.text}`,
      since: stoppedSince(running, chosen.cluster_id),
    }
  }
  const verdict = chosen.node_id === running.nodeId ? 'runs_here' : 'runs_there'
  const reason = `${chosen.identity.version} on ${chosen.node_id}: ${why}`
  const refused = lastRefusal(running, chosen)
  if (refused === undefined) return { ...base, verdict, reason, since: null }
  const { code, text } = refusalReason(running, refused)
  return {
    ...base,
    verdict,
    reason: `${reason}; but such calls ${text}: ${code}`,
    since: null,
    next: ['mpreg doctor', ...base.next],
  }
}

function withDrain(
  explanation: Explanation,
  drained: { node_id: string } | undefined,
): Explanation {
  if (drained === undefined) return explanation
  const { node_id: node } = drained
  const { cause, remedy } = decisionWords({ reason: 'drained', node }) as DecisionWords
  return {
    ...explanation,
    reason: `${explanation.reason}; ${node} has it, but is drained. ${remedy}`,
    candidates: [...explanation.candidates, unfitCandidate(node, 'drained', cause, {})],
  }
}

/**
 * Returns the most recent refusal of a call to this function on its node, if there was one
 * recently. The node's rules may have changed since, which only a new call can reveal.
 */
function lastRefusal(
  { host }: RunningFabric,
  { identity, node_id: id }: FunctionEntry,
): Refusal | undefined {
  const [last] = host.refusals.of('remote_call', remoteCall(identity.name, id))
  return last !== undefined && host.env.clock.wall() - last.last_at <= RECENT_SECONDS
    ? last
    : undefined
}

function refusalReason(
  { host }: RunningFabric,
  { count, detail: by, last_at, reason }: Refusal,
): ExplainedReason {
  const ago = `${duration(host.env.clock.wall() - last_at)} ago`
  return {
    code: reason,
    text: `were refused by ${by} ${count === 1 ? `once, ${ago}` : `${count} times, the last ${ago}`}`,
  }
}

/** @returns The selector, or an error message if the question is invalid. */
function selectorOf(fun: string, question: FunctionQuestion): Selector | string {
  const constraintText = question.version_constraint || null
  try {
    return {
      fun,
      functionId: question.function_id || null,
      constraint: constraintText === null ? null : parseConstraint(constraintText),
      constraintText,
      resources: question.resources ?? [],
      targetCluster: question.target_cluster || null,
    }
  } catch (error) {
    return (error as Error).message
  }
}

/**
 * Lists the reasons why placement rejects an endpoint. Only the function's resources count, not the
 * node's. That surprises operators, so it gets a reason of its own.
 */
function faultsOf(
  { fabric }: RunningFabric,
  selector: Selector,
  { entry, faults }: WeighedEndpoint,
): ExplainedReason[] {
  const missing = selector.resources.filter((resource) => !entry.resources.includes(resource))
  const ofNode = missing.filter((resource) =>
    fabric.catalog.node(entry.node_id)?.resources.includes(resource),
  )
  if (ofNode.length === 0) return [...faults]
  const text = `has ${quoted(ofNode)} as a resource of the node, which does not count: the function must offer it`
  return [...faults, { code: 'resource_of_node_only', text }]
}

function wayProblem({ fabric, host }: RunningFabric, cluster: string): ExplainedReason | undefined {
  if (cluster === host.settings.clusterId) return undefined
  const { next_peer_url, planned_path, reason } = fabric.routing.explain(cluster).forwarding_plan
  if (next_peer_url !== null) return undefined
  const path = planned_path.length > 1 ? ` (the way known is ${planned_path.join(' > ')})` : ''
  return {
    code: reason,
    text: `a message for cluster '${cluster}' cannot go on: ${reasonWords(reason)}${path}`,
  }
}

/** @param why The reason why this endpoint was chosen, or undefined if it was not. */
function candidateOf(
  running: RunningFabric,
  selector: Selector,
  one: WeighedEndpoint,
  why: string | undefined,
): ExplainedCandidate {
  const { host, nodeId } = running
  const { entry, faults, load, rating } = one
  const noWay = wayProblem(running, entry.cluster_id)
  const reasons = [...faultsOf(running, selector, one), ...(noWay === undefined ? [] : [noWay])]
  if (reasons.length === 0) {
    reasons.push(
      why === undefined
        ? { code: 'passed_over', text: 'would do; another comes before it' }
        : { code: 'chosen', text: why },
    )
  }
  if (rating !== undefined && hasCalls(rating))
    reasons.push({ code: 'share', text: shareText(rating) })
  const refused = lastRefusal(running, entry)
  if (refused !== undefined) {
    const { code, text } = refusalReason(running, refused)
    reasons.push({ code, text: `calls of it ${text}` })
  }
  for (const reason of [host.visibility.whyHidden(entry), host.visibility.whyNotExported(entry)])
    if (reason !== undefined) reasons.push(reason)
  return {
    id: entry.node_id,
    cluster_id: entry.cluster_id,
    qualifies: faults.length === 0 && noWay === undefined,
    chosen: why !== undefined,
    reasons,
    facts: {
      version: entry.identity.version,
      function_id: entry.identity.function_id,
      resources: entry.resources,
      load: load ?? null,
      this_node: entry.node_id === nodeId,
      ...(rating && {
        share: rating.share,
        latency_ms: rating.latencyMs ?? null,
        open_calls: rating.outstanding,
        failure_rate: rating.failureRate,
      }),
    },
  }
}

function hasCalls({ failureRate, latencyMs, outstanding }: ReplicaRating): boolean {
  return latencyMs !== undefined || outstanding > 0 || failureRate > 0
}

function shareText({ failureRate, latencyMs, outstanding, share }: ReplicaRating): string {
  const percent = (part: number): string => `${Math.round(100 * part)} %`
  const latency =
    latencyMs === undefined ? 'no recent answer' : `${Number(latencyMs.toPrecision(2))} ms a call`
  return `gets ${percent(share)} of this node's calls: ${latency}, ${outstanding} open, ${percent(failureRate)} failing`
}

/**
 * Explains a function that no node in the catalog has: it was blocked by a rule, has disappeared,
 * or was never announced.
 */
function notFound({ fabric, host, removed }: RunningFabric, name: string): Explanation {
  const { absence, env, foreign, refusals, visibility } = host
  const keptOut = refusalsAtCatalog(name, { refusals, removed, policy: visibility.policy })
  const [latest] = keptOut
  if (latest !== undefined) {
    const reason = `it is known (${latest.detail}), and this node's rules keep it out: ${latest.reason}`
    const rules = latest.reason === 'namespace_denied' ? [commands.discoveryPolicy] : []
    return {
      ...unanswered(name, 'blocked', reason),
      since: latest.first_at,
      candidates: keptOut.map(({ count, detail, last_at, reason: code }) => {
        const text = `is kept out by this node's ${settingOf(code) ?? 'rules'}`
        return unfitCandidate(detail, code, text, { refused_total: count, last_at })
      }),
      next: [...rules, 'mpreg doctor'],
    }
  }
  const last = removed.lastOf(name)
  if (last !== undefined) {
    const ago = Math.round(env.clock.wall() - last.at)
    const reason = `it was there until ${ago} s ago: ${last.version} on ${last.node_id} of cluster ${last.cluster_id}, ${HOW_REMOVED[last.how]}`
    return {
      ...unanswered(name, 'gone', reason),
      since: last.at,
      next: [commands.explainPeer(last.node_id), 'mpreg doctor'],
    }
  }
  const names = [...fabric.catalog.functionNames()]
  const [hub] = fabric.hubs?.uplinks() ?? []
  if (hub !== undefined) {
    const reason = `no node of this cluster registers '${name}'; a call of it is handed to hub ${hub}, which knows the other clusters`
    return {
      ...unanswered(name, 'asks_hub', reason),
      next: [commands.explainFunctionAt(name, hub), commands.explainPeer(hub)],
    }
  }
  const notAllowed = foreign.explain('functions', name)
  if (notAllowed !== undefined) return { kind: 'function', name, verdict: 'blocked', ...notAllowed }
  // An entry whose lease has expired but that has not been removed yet counts as gone.
  if (names.includes(name)) {
    const reason = 'it was there, and its node has not been heard of since its lease ended'
    return unanswered(name, 'gone', reason)
  }
  const unknown = `no node registers '${name}'`
  const remedy = absence.remedy?.(name)
  if (remedy !== undefined) return unanswered(name, 'unknown', `${unknown}: ${remedy}`)
  const nearest = nearestName(name, names)
  if (nearest === undefined) return unanswered(name, 'unknown', unknown)
  return {
    ...unanswered(name, 'unknown', `${unknown}; did you mean '${nearest}'?`),
    next: [commands.explainFunction(nearest)],
  }
}

function unanswered(name: string, verdict: string, reason: string): Explanation {
  return { kind: 'function', name, verdict, reason, since: null, candidates: [], next: [] }
}

/**
 * Returns the time since which calls with exactly this selector have been failing, or null if none
 * failed.
 */
function refusedSince({ host }: RunningFabric, selector: Selector): number | null {
  const wanted = wantedBy(selector)
  return earliest(
    host.refusals.of('call', selector.fun).flatMap((refusal) => wantedSince(refusal, wanted) ?? []),
  )
}

/**
 * Returns the time since which messages for the cluster could not be forwarded, or null if none
 * were refused.
 */
function stoppedSince({ host }: RunningFabric, cluster: string): number | null {
  return earliest(host.refusals.of('route', cluster).map(({ first_at }) => first_at))
}

function earliest(times: readonly number[]): number | null {
  return times.length === 0 ? null : Math.min(...times)
}

function nextFor(
  { host, nodeId }: RunningFabric,
  name: string,
  entry: FunctionEntry | undefined,
): string[] {
  if (entry === undefined) return []
  const { cluster_id: cluster, node_id: id } = entry
  return [
    ...(cluster === host.settings.clusterId ? [] : [commands.explainRoute(cluster)]),
    ...(id === nodeId ? [] : [commands.explainPeer(id)]),
    commands.describeFunction(name),
  ]
}

function quoted(names: readonly string[]): string {
  return names.map((name) => `'${name}'`).join(', ')
}
