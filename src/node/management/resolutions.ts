/**
 * Explanations as the management API answers them: where something goes, with candidates that are
 * alike as one.
 */
import type { ExplainedCandidate, Explanation } from '../../telemetry/index.ts'
import type {
  CandidateGroup,
  NodeRow,
  Resolution,
  RouteAnswer,
  RouteOption,
} from '../../wire/index.ts'
import type { RouteTrace } from '../wiring/routing.ts'

type NameOf = (nodeId: string) => string

/** Nodes of a group that are named. */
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
    candidates: [...Map.groupBy(candidates, likeness).values()].map((alike) =>
      groupOf(alike, nameOf),
    ),
    callers,
    refusals,
    ...(evidence !== undefined && { evidence: evidence.map((one) => ({ ...one })) }),
    commands: [...next],
  }
}

/** Two versions on one node are two candidates. */
function likeness({ chosen, facts, qualifies, reasons }: ExplainedCandidate): string {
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

/** The way of a message, as one node sees it. */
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
  // Several parts of the node can know the same way: the one that was used counts.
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
  // The address of a node stays as it is, so that it can be recognized.
  if (/^\w+:\/\//.test(text)) return text + end
  const [first = ''] = text
  return `${first.toUpperCase()}${text.slice(first.length)}${end}`
}
