/** Collects the spans below one request from all nodes, in the form that any reader may see. */
import { idsBelow } from '../../../core/telemetry/index.ts'
import type { CallStory } from '../../../observe/http-api/index.ts'
import { type PlacedSpan, Waterfall } from './waterfall.ts'

export interface TraceSources {
  /** Asks all nodes for the spans with these ids, and for those below them. */
  spans(ids: readonly string[]): Promise<readonly PlacedSpan[]>
  nameOf(nodeId: string): string
}

/** Maximum number of query rounds. Each round follows the trace over one more hop. */
const ROUNDS_MAX = 8
const IDS_PER_ROUND_MAX = 200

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
  const hasNested = spans.some(({ steps }) => steps.length > 0)
  if (spans.length === 0 || (!hasNested && (story?.spans.length ?? 0) > 0)) return story
  const waterfall = new Waterfall(spans, sources)
  waterfall.addSpans(id, 0)
  return { trace_id: null, call: null, ...story, spans: waterfall.bars }
}

async function collect(sources: TraceSources, id: string): Promise<PlacedSpan[]> {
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
  return [...found.values()]
}
