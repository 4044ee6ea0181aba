/** Arranges the spans of a trace as the bars of a waterfall. */
import {
  CONNECTION_PHASES,
  type ConnectionPhases,
  type NestedStep,
} from '../../../core/base/index.ts'
import { isSlow } from '../../../core/telemetry/index.ts'
import type { CallSpan, KeptSpan, WorkSpan } from '../../../core/wire/index.ts'

/** Only the spans of a whole trace have more than a `WorkSpan`. */
export interface PlacedSpan extends WorkSpan, Omit<Partial<KeptSpan>, keyof WorkSpan> {
  readonly node_id: string
  /** The name that the node had then. */
  readonly node?: string
}

export interface WaterfallNodes {
  nameOf(nodeId: string): string
  /** Returns what else a whole trace says about a call that went to another node. */
  describeHop?(span: PlacedSpan, runner: PlacedSpan | undefined): Partial<CallSpan>
}

type Place = Pick<PlacedSpan, 'node' | 'node_id'>

const BARS_MAX = 500

export class Waterfall {
  /** Each bar is followed by those nested in it. */
  readonly bars: CallSpan[] = []
  readonly #spans: Map<string, PlacedSpan[]>
  /** The spans of HTTP requests, by the ids of the steps that have sent them. */
  readonly #served: Map<string | undefined, PlacedSpan[]>
  readonly #nodes: WaterfallNodes

  constructor(spans: readonly PlacedSpan[], nodes: WaterfallNodes) {
    const sorted = spans.toSorted((a, b) => a.at - b.at)
    this.#spans = Map.groupBy(sorted, ({ id }) => id)
    this.#served = Map.groupBy(sorted, ({ step_id }) => step_id)
    this.#nodes = nodes
  }

  /** @param startedAt When the caller began the call, by its own clock. */
  addSpans(id: string, depth: number, startedAt?: number): void {
    const spans = this.#spans.get(id) ?? []
    // Applications choose the ids of jobs, so an id can appear below itself.
    this.#spans.delete(id)
    const deliveryOf = (attempt: PlacedSpan) =>
      isAttempt(attempt)
        ? spans.find((one) => !isAttempt(one) && contains(one, attempt))
        : undefined
    const attempts = Map.groupBy(spans, deliveryOf)
    for (const span of attempts.get(undefined) ?? []) {
      const at = span.trace === undefined ? span.at : (startedAt ?? span.at)
      this.#addSpan({ ...span, at }, attempts.get(span) ?? [], depth)
    }
  }

  /** @param attempts Those of the steps that a run has made during this delivery. */
  #addSpan(span: PlacedSpan, attempts: readonly PlacedSpan[], depth: number): void {
    const { forwarded } = span
    // A forwarded call is one bar. It has the time that the caller saw, and the other node's steps.
    const runner = forwarded && this.#spans.get(forwarded.id)?.[0]
    const isWhole = span.trace !== undefined
    const own = runner !== undefined && isWhole ? placedWithin(span, runner) : (runner ?? span)
    this.#add(runner ?? (forwarded ? { node_id: forwarded.node_id } : span), {
      name: span.name,
      started_at: span.at,
      duration_ms: span.ms,
      depth,
      error: (isWhole && span.error && own.error) || span.error,
      ...unlistedOf(own),
      ...(isWhole && detailsOf(span, own)),
      ...(forwarded && this.#nodes.describeHop?.(span, runner)),
    })
    if (runner !== undefined && isWhole) this.#spans.delete(runner.id)
    const waiting = [...attempts]
    const addAttempts = (until: number): void => {
      while (waiting[0] !== undefined && waiting[0].at <= until)
        this.#addSpan(waiting.shift() as PlacedSpan, [], depth + 1)
    }
    for (const step of own.steps) {
      addAttempts(own.at + step.offset_ms / 1000)
      this.#addStep(own, step, depth + 1)
    }
    addAttempts(Number.POSITIVE_INFINITY)
  }

  #addStep(parent: PlacedSpan, step: NestedStep, depth: number): void {
    const { answer, connection, error, id, line, ms, name, offset_ms, statement, summary } = step
    // For a call, its own span has more detail than the step. For a send, the spans are the
    // message's deliveries.
    const started_at = parent.at + offset_ms / 1000
    if (this.#spans.get(id)?.[0]?.name === name) return this.addSpans(id, depth, started_at)
    const duration_ms = ms ?? parent.ms - offset_ms
    this.#add(parent, {
      name,
      started_at,
      duration_ms,
      depth,
      error: ms === null ? 'not finished' : error,
      ...(summary !== undefined && { summary }),
      ...(answer !== undefined && { answer }),
      ...(connection && { connection: phasesWithin(connection, duration_ms, ms !== null) }),
      ...(line !== undefined && { line }),
      ...(statement !== undefined && { statement }),
    })
    if (summary === undefined) return this.addSpans(id, depth + 1)
    // A message is handled after its send, but an HTTP request is served while its caller waits.
    for (const span of this.#served.get(id) ?? [])
      if (this.#spans.delete(span.id))
        this.#addSpan(placedWithin({ at: started_at, ms: duration_ms }, span), [], depth + 1)
  }

  #add({ node, node_id }: Place, bar: Omit<CallSpan, 'node_id' | 'node_name'>): void {
    if (this.bars.length >= BARS_MAX) return
    const node_name = node ?? this.#nodes.nameOf(node_id)
    this.bars.push({ node_id, node_name, ...bar, duration_ms: Math.max(0, bar.duration_ms) })
  }
}

/** The clocks of two nodes may differ, but a function runs while its caller waits. */
function placedWithin(caller: Pick<PlacedSpan, 'at' | 'ms'>, runner: PlacedSpan): PlacedSpan {
  const latest = caller.at + Math.max(0, caller.ms - runner.ms) / 1000
  return { ...runner, at: Math.min(latest, Math.max(caller.at, runner.at)) }
}

function isAttempt({ subject }: PlacedSpan): boolean {
  return subject?.kind === 'step'
}

/** The node dates an attempt by the arrival of its record, so only its end is certain. */
function contains(delivery: PlacedSpan, attempt: PlacedSpan): boolean {
  const end = attempt.at + attempt.ms / 1000
  return delivery.at <= end + 1e-3 && end <= delivery.at + delivery.ms / 1000 + 1e-3
}

/**
 * A phase that has not ended takes the rest of its request's time. The first phase may have begun
 * just before its request, and those of an unfinished request may have outlasted its work.
 */
function phasesWithin(
  phases: ConnectionPhases,
  ms: number,
  hasEnded: boolean,
): NonNullable<CallSpan['connection']> {
  const reached = CONNECTION_PHASES.filter((phase) => phases[phase] !== undefined)
  const totalMs = reached.reduce((sum, phase) => sum + (phases[phase] ?? 0), 0)
  const shown: Partial<Record<keyof ConnectionPhases, number>> = {}
  let startMs = hasEnded ? Math.min(0, ms - totalMs) : 0
  for (const phase of reached) {
    if (!hasEnded && startMs >= ms) break
    const endMs = Math.min(ms, startMs + (phases[phase] ?? ms))
    shown[phase] = Math.max(0, endMs) - Math.max(0, startMs)
    startMs = endMs
  }
  return shown
}

function pausesOf({ at, pauses }: PlacedSpan): Pick<CallSpan, 'garbage_collection'> {
  if (pauses === undefined) return {}
  const { end_ms, offset_ms, ...totals } = pauses
  const times = { started_at: at + offset_ms / 1000, duration_ms: end_ms - offset_ms }
  return { garbage_collection: { ...totals, ...times } }
}

function detailsOf({ id }: PlacedSpan, own: PlacedSpan): Partial<CallSpan> {
  const { attributes, ms, release, stack, usual_ms } = own
  const values = Object.entries(attributes ?? {}).map(([name, value]) => [name, String(value)])
  return {
    id,
    ...(release !== undefined && { release }),
    ...(usual_ms !== undefined && isSlow(ms, usual_ms) && { usual_ms }),
    ...pausesOf(own),
    ...(stack !== undefined && { stack }),
    ...(attributes !== undefined && { attributes: Object.fromEntries(values) }),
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
