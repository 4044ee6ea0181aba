/**
 * Keeps the latest log lines in memory, for operators who query a node and have no access to its
 * standard error.
 *
 * The buffer is bounded in both lines and characters, so neither a chatty scope nor a long stack
 * trace determines its memory use. It holds only lines that were written, not those that the level
 * and scopes suppress.
 */
import {
  BoundedQueue,
  copiedText,
  type LogLevel,
  TRACE_ID_PREFIX,
  traceIdOf,
} from '../base/index.ts'
import type { LogLine } from '../wire/index.ts'
import { severity } from './log-levels.ts'
import type { LogScopes } from './scopes.ts'

/** A filter for log lines. Omitted fields match every line. */
export interface LogLinesQuery {
  /** A scope prefix, as in `log_debug_scopes`. */
  readonly scope?: string
  /** The lowest level to include. */
  readonly level?: LogLevel
  /** The maximum number of lines. The latest are returned. */
  readonly limit?: number
}

export interface LogFilter {
  /** A line must match one of these prefixes, unless the list is empty. */
  readonly scopes: readonly string[]
  readonly level?: LogLevel | undefined
  /** Text that the scope, the message or the error must contain, in any case. */
  readonly text?: string | undefined
  /**
   * A line must be about a trace, request, job or run with one of these ids, unless it is empty.
   */
  readonly ids?: readonly string[] | undefined
}

export interface LogExcerpt {
  readonly lines: readonly LogLine[]
  /** The position after the newest line, which is the number of lines written so far. */
  readonly end: number
  /** The number of lines after the given position that have been evicted. */
  readonly lost: number
  /** The time of the latest line that has been evicted, in Unix seconds. */
  readonly droppedUntil: number | undefined
}

export const LOG_LINES_MAX = 1_000
/** @internal */
export const LOG_LINES_CHARACTERS_MAX = 256 * 1024
/** Maximum length of one line. Longer lines are truncated so that they do not evict all others. */
const LINE_CHARACTERS_MAX = 8 * 1024
const ID_FIELDS = ['trace_id', 'queue', 'job_id', 'workflow', 'run_id'] as const
const ID_CHARACTERS_MAX = 256

export function createLogRing(scopes: Pick<LogScopes, 'selects'>) {
  const kept = new BoundedQueue<LogLine>(LOG_LINES_MAX, evict)
  let droppedUntil: number | undefined
  let characters = 0
  let written = 0

  function evict(line: LogLine): void {
    characters -= size(line)
    droppedUntil = line.timestamp
  }

  function linesAfter(position: number, filter: LogFilter): LogExcerpt {
    const all = [...kept]
    const evicted = written - all.length
    const lines = all.slice(Math.max(0, position - evicted)).filter(lineMatcher(filter, scopes))
    return { lines, end: written, lost: Math.max(0, evicted - position), droppedUntil }
  }

  return {
    linesAfter,

    /** Returns the line as it is kept. */
    keep(line: LogLine): LogLine {
      written++
      const short = cut(line)
      characters += size(short)
      kept.push(short)
      while (characters > LOG_LINES_CHARACTERS_MAX) evict(kept.shift() as LogLine)
      return short
    },

    /** Returns the matching lines, oldest first. */
    lines({ level, limit = LOG_LINES_MAX, scope }: LogLinesQuery = {}): readonly LogLine[] {
      const filter = { level, scopes: scope === undefined ? [] : [scope] }
      return linesAfter(0, filter).lines.slice(-limit)
    },
  }
}

export function lineMatcher(
  { ids = [], level = 'TRACE', scopes: wanted, text }: LogFilter,
  scopes: Pick<LogScopes, 'selects'>,
): (line: LogLine) => boolean {
  const lowerCase = text?.toLowerCase()
  const traceIds = ids.map((id) => (TRACE_ID_PREFIX.test(id) ? id : traceIdOf(id)))
  const hasId = ({ job_id, run_id = job_id, trace_id }: LogLine): boolean =>
    (run_id !== undefined && ids.includes(run_id)) ||
    traceIds.some((id) => trace_id?.startsWith(id))
  return (line) =>
    severity[line.level] >= severity[level] &&
    (wanted.length === 0 || wanted.some((one) => scopes.selects(one, line.scope))) &&
    (lowerCase === undefined || mentions(line, lowerCase)) &&
    (ids.length === 0 || hasId(line))
}

function mentions({ error = '', message, scope }: LogLine, lowerCase: string): boolean {
  return [scope, message, error].some((part) => part.toLowerCase().includes(lowerCase))
}

function cut(line: LogLine): LogLine {
  const { error, message } = line
  const short = { ...line, message: shortenedLogText(message, LINE_CHARACTERS_MAX) }
  // An id may be a part of a frame, which it would keep in memory.
  for (const name of ID_FIELDS) short[name] &&= copiedText(short[name], ID_CHARACTERS_MAX)
  return error === undefined
    ? short
    : {
        ...short,
        error: shortenedLogText(error, Math.max(0, LINE_CHARACTERS_MAX - message.length)),
      }
}

/** Cuts a text of a log line, and says how much is missing. */
export function shortenedLogText(text: string, max: number): string {
  return text.length <= max
    ? copiedText(text)
    : `${copiedText(text, max)} … ${text.length - max} more characters`
}

function size({ error = '', message, scope }: LogLine): number {
  return message.length + error.length + scope.length
}
