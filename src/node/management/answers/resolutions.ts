/**
 * Converts explanations into management API responses, which show where something would go. Similar
 * candidates are grouped.
 */

import type { ExplainedCandidate, Explanation } from '../../../core/telemetry/index.ts'
import type {
  CandidateGroup,
  NodeRow,
  Resolution,
  RouteAnswer,
  RouteOption,
} from '../../../core/wire/index.ts'
import type { RouteTrace } from '../../host/index.ts'

type NameOf = (nodeId: string) => string

/** Maximum number of nodes named in a group. */
const NAMED_MAX = 8

export function resolutionOf(
  kind: Resolution['kind'],
  { candidates, evidence, name, next, reason, since, verdict }: Explanation,
  refusals: Resolution['refusals'],
  callers: Resolution['callers'],
  nameOf: NameOf,
): Resolution {
  return {
    kind,
    name,
    verdict,
    reason: sentence(reason),
    since,
    candidates: [...Map.groupBy(candidates, groupKey).values()].map((alike) =>
      groupOf(alike, nameOf),
    ),
    callers,
    refusals,
    ...(evidence !== undefined && { evidence: evidence.map((one) => ({ ...one })) }),
    commands: [...next],
  }
}

/**
 * Returns the key by which candidates are grouped. It includes the version, so two versions on one
 * node stay separate.
 */
function groupKey({ chosen, facts, qualifies, reasons }: ExplainedCandidate): string {
  const why = reasons.map(({ code, text }) => [code, text])
  return JSON.stringify([chosen, qualifies, facts.version, why])
}

function groupOf(alike: readonly ExplainedCandidate[], nameOf: NameOf): CandidateGroup {
  const [{ chosen, facts, qualifies, reasons }] = alike as readonly [ExplainedCandidate]
  const common = Object.entries(facts).filter(([name, value]) =>
    alike.every((one) => JSON.stringify(one.facts[name]) === JSON.stringify(value)),
  )
  return {
    nodes: alike.slice(0, NAMED_MAX).map(({ cluster_id, id }) => ({
      node_id: id,
      name: nameOf(id),
      cluster_id: cluster_id ?? '',
    })),
    count: alike.length,
    qualifies,
    chosen,
    reasons: reasons.map(({ code, text }) => ({ code, text })),
    facts: Object.fromEntries(common) as CandidateGroup['facts'],
  }
}

/** Returns the route that a message would take, as one node sees it. */
export function routeAnswerOf(
  { candidates, next, reason }: Explanation,
  { candidates: routes, forwarding_plan: plan }: RouteTrace,
  { cluster_id: from, name: seenBy }: Pick<NodeRow, 'cluster_id' | 'name'>,
  to: string,
): RouteAnswer {
  const paths = new Map(
    [...routes.map(({ path }) => path.hops), ...plan.steps.map(({ path }) => path)].map((path) => [
      path.join(' > '),
      path,
    ]),
  )
  const options = new Map<string, RouteOption>()
  // Several routing components may know the same path. The entry that was chosen takes precedence.
  for (const { chosen, facts, id, reasons } of candidates) {
    const path = paths.get(id)
    if (path === undefined || path.length === 0 || options.get(id)?.chosen === true) continue
    const { latency_ms } = (facts.metrics ?? {}) as { readonly latency_ms?: number }
    options.set(id, {
      path: [...path],
      hops: path.length - 1,
      latency_ms: latency_ms ?? options.get(id)?.latency_ms ?? null,
      chosen,
      reason: reasons[0]?.text ?? '',
    })
  }
  const planned = plan.next_peer_url === null ? null : [...plan.planned_path]
  return {
    from,
    to,
    path: from === to ? [to] : planned,
    reason: sentence(reason),
    seen_by: seenBy,
    options: [...options.values()],
    commands: [...next],
  }
}

function sentence(text: string): string {
  const end = /[.?!]$/.test(text) ? '' : '.'
  // Do not capitalise a leading node URL, so that it stays recognisable.
  if (/^\w+:\/\//.test(text)) return text + end
  const [first = ''] = text
  return `${first.toUpperCase()}${text.slice(first.length)}${end}`
}
