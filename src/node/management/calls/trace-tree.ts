/** Collects the spans of one request from all nodes, and arranges them as a waterfall. */
import type { NestedStep } from '../../../core/base/index.ts'
import { idsBelow } from '../../../core/telemetry/index.ts'
import type { CallSpan, WorkSpan } from '../../../core/wire/index.ts'
import type { CallStory } from '../../../observe/http-api/index.ts'

export interface PlacedSpan extends WorkSpan {
  readonly node_id: string
}

export interface TraceSources {
  /** Asks all nodes for the spans with these ids, and for those below them. */
  spans(ids: readonly string[]): Promise<readonly PlacedSpan[]>
  nameOf(nodeId: string): string
}

/** Maximum number of query rounds. Each round follows the trace over one more hop. */
const ROUNDS_MAX = 8
const IDS_PER_ROUND_MAX = 200
const BARS_MAX = 500

/**
 * Adds the nested calls and jobs to the description of a request.
 * @param story What the entry node knows about the request, if it still knows anything.
 */
export async function withNestedWork(
  sources: TraceSources,
  id: string,
  story: CallStory | undefined,
): Promise<CallStory | undefined> {
  const spans = await collect(sources, id)
  const hasNested = [...spans.values()].flat().some(({ steps }) => steps.length > 0)
  if (spans.size === 0 || (!hasNested && (story?.spans.length ?? 0) > 0)) return story
  const waterfall = new Waterfall(spans, sources.nameOf)
  waterfall.addSpans(id, 0)
  return { trace_id: null, call: null, ...story, spans: waterfall.bars }
}

async function collect(sources: TraceSources, id: string): Promise<Map<string, PlacedSpan[]>> {
  const found = new Map<string, PlacedSpan>()
  const asked = new Set<string>()
  let wanted = [id]
  for (let round = 0; round < ROUNDS_MAX && wanted.length > 0; round++) {
    for (const one of wanted) asked.add(one)
    const spans = await sources.spans(wanted)
    for (const span of spans) found.set(`${span.node_id} ${span.id} ${span.name} ${span.at}`, span)
    const below = new Set(spans.flatMap(idsBelow))
    wanted = [...below].filter((one) => !asked.has(one)).slice(0, IDS_PER_ROUND_MAX)
  }
  const inOrder = [...found.values()].sort((a, b) => a.at - b.at)
  return Map.groupBy(inOrder, (span) => span.id)
}

class Waterfall {
  /** Each bar is followed by those nested in it. */
  readonly bars: CallSpan[] = []
  readonly #spans: Map<string, PlacedSpan[]>
  readonly #nameOf: TraceSources['nameOf']

  constructor(spans: Map<string, PlacedSpan[]>, nameOf: TraceSources['nameOf']) {
    this.#spans = spans
    this.#nameOf = nameOf
  }

  addSpans(id: string, depth: number): void {
    const spans = this.#spans.get(id) ?? []
    // Applications choose the ids of jobs, so an id can appear below itself.
    this.#spans.delete(id)
    for (const span of spans) {
      const { forwarded } = span
      // A forwarded call is one bar. It has the time that the caller saw, and the other node's
      // steps.
      const runner = forwarded && this.#spans.get(forwarded.id)?.[0]
      const nodeId = forwarded?.node_id ?? span.node_id
      this.#add(nodeId, {
        name: span.name,
        started_at: span.at,
        duration_ms: span.ms,
        depth,
        error: span.error,
        ...unlistedOf(runner ?? span),
      })
      for (const step of (runner ?? span).steps) this.#addStep(runner ?? span, step, depth + 1)
    }
  }

  #addStep(parent: PlacedSpan, step: NestedStep, depth: number): void {
    const { answer, error, id, ms, name, offset_ms, summary } = step
    // For a call, its own span has more detail than the step. For a send, the spans are the
    // message's deliveries.
    if (this.#spans.get(id)?.[0]?.name === name) return this.addSpans(id, depth)
    this.#add(parent.node_id, {
      name,
      started_at: parent.at + offset_ms / 1000,
      duration_ms: ms ?? parent.ms - offset_ms,
      depth,
      error: ms === null ? 'not finished' : error,
      ...(summary !== undefined && { summary }),
      ...(answer !== undefined && { answer }),
    })
    this.addSpans(id, depth + 1)
  }

  #add(node_id: string, bar: Omit<CallSpan, 'node_id' | 'node_name'>): void {
    if (this.bars.length >= BARS_MAX) return
    const node_name = this.#nameOf(node_id)
    this.bars.push({ node_id, node_name, ...bar, duration_ms: Math.max(0, bar.duration_ms) })
  }
}

function unlistedOf({ at, steps }: WorkSpan): Pick<CallSpan, 'unlisted'> {
  const unlisted = steps.at(-1)?.unlisted?.map(({ end_ms, offset_ms, ...group }) => ({
    ...group,
    started_at: at + offset_ms / 1000,
    duration_ms: Math.max(0, end_ms - offset_ms),
  }))
  return unlisted === undefined ? {} : { unlisted }
}
