/** The forms in which spans and log lines are stored. They hold no value of a customer. */
import { hash } from 'node:crypto'
import { isTraceId, type NestedStep, traceIdOf } from '../../../core/base/index.ts'
import { shortenedLogText } from '../../../core/telemetry/index.ts'
import type { KeptSpan, LogLine } from '../../../core/wire/index.ts'
import { ENTRY_BYTES_MAX, jsonBytes } from './buckets.ts'

/** This leaves room for the other members of an entry. */
const SPANS_BYTES_MAX = ENTRY_BYTES_MAX - 200
const MESSAGE_CHARACTERS_MAX = 2_000
const ERROR_CHARACTERS_MAX = 4_000
const SEND = 'send to queue '

/**
 * Leaves out the attributes, and as many of the quick steps and last spans as it takes to fit.
 * @param shown The spans as `TraceExamples.shown` returns them.
 */
export function storedSpans(shown: readonly KeptSpan[]): KeptSpan[] {
  const plain = shown.map(({ attributes: _, ...span }) => ({
    ...span,
    ...(!isTraceId(span.trace) && { trace: traceIdOf(span.trace), has_computed_trace: true }),
  }))
  let stepsMax = Math.max(...plain.map(({ steps }) => steps.length))
  for (let count = plain.length; ;) {
    const spans = plain.slice(0, count).map((span) => withFewerSteps(span, stepsMax))
    // The steps of a span can still change, so the result is a copy.
    if (count === 0 || jsonBytes(spans) <= SPANS_BYTES_MAX) return JSON.parse(JSON.stringify(spans))
    if (stepsMax > 0) stepsMax = Math.floor(stepsMax / 2)
    else count--
  }
}

/** Applications choose the ids of jobs and runs, which must not outlast an erasure for long. */
export function withoutJobIds(span: KeptSpan): KeptSpan {
  const steps = span.steps.map((one) =>
    one.name.startsWith(SEND) ? { ...one, id: maskedId(one.id) } : one,
  )
  return { ...span, id: isOfJob(span) ? maskedId(span.id) : span.id, steps }
}

export function isOfJob({ subject: { kind } }: KeptSpan): boolean {
  return kind === 'message' || kind === 'step'
}

export function maskedId(id: string): string {
  return id && hash('sha256', id).slice(0, 26)
}

/** DEBUG lines and those of diagnostic channels may quote anything, and are very many. */
export function isStoredLine({ level, message }: LogLine): boolean {
  return level !== 'DEBUG' && level !== 'TRACE' && !message.startsWith('[DIAG_')
}

export function storedLine(line: LogLine): LogLine {
  const { error, message } = line
  return {
    ...line,
    message: shortenedLogText(message, MESSAGE_CHARACTERS_MAX),
    ...(error !== undefined && { error: shortenedLogText(error, ERROR_CHARACTERS_MAX) }),
  }
}

function withFewerSteps(span: KeptSpan, max: number): KeptSpan {
  const { ms, steps } = span
  if (steps.length <= max) return span
  const rank = (step: NestedStep): number => (step.error === '' ? 0 : ms) + (step.ms ?? ms)
  const kept = new Set(steps.toSorted((a, b) => rank(b) - rank(a)).slice(0, max))
  const name = `${steps.length - max} more steps, which were not stored`
  const rest = { id: '', name, offset_ms: ms, ms: 0, error: '' }
  return { ...span, steps: [...steps.filter((step) => kept.has(step)), rest] }
}
