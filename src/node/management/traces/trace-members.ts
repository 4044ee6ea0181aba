/**
 * Finds the spans that belong to one trace. Most have its id. The others are found by their links,
 * such as a message whose sender has not passed the id on.
 */
import { TRACE_ID_PREFIX, traceIdOf } from '../../../core/base/index.ts'
import {
  hasTraceId,
  linkAbove,
  linkOf,
  linksBelow,
  mayBeParent,
  type NodeSpan,
} from './node-span.ts'
import type { SpansQuestion } from './own-traces.ts'

export interface TraceMembers {
  /** They are sorted by their start. */
  readonly spans: readonly NodeSpan[]
  /** One span of each other trace that has the id. */
  readonly others: readonly NodeSpan[]
}

/** Each round follows one more link that leads to another trace id. */
const ROUNDS_MAX = 8
const ASKED_MAX = 200
const OTHERS_MAX = 10

/** @param ask Asks all nodes. */
export async function membersOfTrace(
  id: string,
  ask: (question: SpansQuestion) => Promise<readonly NodeSpan[]>,
): Promise<TraceMembers> {
  const prefix = TRACE_ID_PREFIX.test(id) ? id : traceIdOf(id)
  const pool = new SpanPool(await ask({ ids: [id], traceIds: [prefix], above: [], below: [] }))
  const named = pool.all.filter((span) => span.id === id || hasTraceId(span, [prefix]))
  // If the id has several meanings, the operator is most likely looking for a failure.
  const chosen = named.findLast(({ error }) => error !== '') ?? named.at(-1)
  if (chosen === undefined) return { spans: [], others: [] }

  const traceIds = new Set([pool.idOf(chosen)])
  const asked = new Set([prefix])
  const unasked = (prefixed: string, wanted: readonly string[]): string[] => {
    const some = wanted.filter((one) => !asked.has(prefixed + one)).slice(0, ASKED_MAX)
    for (const one of some) asked.add(prefixed + one)
    return some
  }
  let spans = pool.connected(traceIds)
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const [present, listed] = [new Set(spans.map(linkOf)), new Set(spans.flatMap(linksBelow))]
    const orphans = spans.flatMap((span) => linkAbove(span) ?? []).filter((one) => !listed.has(one))
    const question = {
      ids: [],
      traceIds: unasked('', [...traceIds]),
      above: unasked('above ', orphans),
      below: unasked(
        'below ',
        [...listed].filter((link) => !present.has(link)),
      ),
    }
    if (Object.values(question).every(({ length }) => length === 0)) break
    pool.add(await ask(question))
    spans = pool.connected(traceIds)
  }
  const others = new Map(named.map((span) => [pool.idOf(span), span]))
  for (const traceId of traceIds) others.delete(traceId)
  return { spans, others: [...others.values()].slice(-OTHERS_MAX) }
}

/** Returns the spans that no other span has started. */
export function rootsOf(spans: readonly NodeSpan[]): NodeSpan[] {
  const listed = new Set(spans.flatMap(linksBelow))
  const childIds = new Set(spans.filter((span) => listed.has(linkOf(span))).map(({ id }) => id))
  const roots = spans.filter(({ id }) => !childIds.has(id))
  // A handler may send its own message again.
  return roots.length > 0 ? roots : spans.slice(0, 1)
}

class SpanPool {
  all: NodeSpan[] = []
  readonly #keys = new Set<string>()
  readonly #traceIds = new WeakMap<NodeSpan, string>()

  constructor(spans: readonly NodeSpan[]) {
    this.add(spans)
  }

  add(spans: readonly NodeSpan[]): void {
    for (const span of spans) {
      const key = JSON.stringify([span.node_id, span.id, span.name, span.at, span.ms, span.error])
      if (this.#keys.size < this.#keys.add(key).size) this.all.push(span)
    }
    this.all.sort((a, b) => a.at - b.at)
  }

  idOf(span: NodeSpan): string {
    const id = this.#traceIds.get(span) ?? traceIdOf(span.trace)
    this.#traceIds.set(span, id)
    return id
  }

  /** Returns the spans of these traces, after adding the traces to which they are linked. */
  connected(traceIds: Set<string>): NodeSpan[] {
    const links = this.all.flatMap((span) => linksBelow(span).map((link) => ({ link, span })))
    const senders = Map.groupBy(links, ({ link }) => link)
    const linked = this.all.map((child) => {
      const parents = (senders.get(linkAbove(child) ?? '') ?? []).map(({ span }) => span)
      return [child, parents.filter((parent) => mayBeParent(parent, child))] as const
    })
    for (;;) {
      const { size } = traceIds
      const members = this.all.filter((span) => traceIds.has(this.idOf(span)))
      const inside = new Set(members)
      for (const [child, parents] of linked) {
        if (parents.some((parent) => inside.has(parent))) traceIds.add(this.idOf(child))
        // If a message has several senders, the first one created it.
        else if (inside.has(child) && parents[0]) traceIds.add(this.idOf(parents[0]))
      }
      if (traceIds.size === size) return members
    }
  }
}
