/**
 * The log of one node: levels, debug scopes, and the format of a line.
 *
 * Text lines keep the format that existing tools parse:
 *
 *     2026-01-31 09:05:07.042 | WARNING  | mpreg.fabric.gossip:-:0 - no peer answered
 *
 * The three parts `module:function:line` are kept, but function and line are always `-` and `0`.
 * Finding them would cost a stack capture for every line, and the component's scope already says
 * where to look. A message is always one line, because control characters are escaped so that a
 * peer cannot forge a record. The stack of an error follows, indented.
 *
 * Each node in a process has its own log. There is no global state and no I/O here: records go to
 * the sink that the caller provides.
 *
 * @example
 * const sink = (record: string) => process.stderr.write(`${record}\n`)
 * const log = createLog({ clock, level: 'INFO', debugScopes: ['fabric.gossip'], sink })
 * const gossip = log.root.scope('fabric.gossip')
 * if (gossip.debugOn) gossip.debug('cycle: 3 targets')
 */

import {
  type Cancel,
  type Clock,
  describeThrown,
  type ErrorForms,
  isThenable,
  type LogLevel,
  type LogScope,
  maskCredentials,
} from '../base/index.ts'
import type { LogLine } from '../wire/index.ts'
import { type ApplicationLogger, writeTo } from './application-logger.ts'
import { logFields } from './log-fields.ts'
import { severity } from './log-levels.ts'
import { createLogRing, type LogExcerpt, type LogFilter, type LogLinesQuery } from './log-ring.ts'
import { createLogScopes, type DiagnosticChannel, type LogScopes, moduleName } from './scopes.ts'

export type LogFormat = 'text' | 'json'

/**
 * Receives one complete record without its final newline. Returning false or throwing means that
 * the record was lost.
 */
export type LogSink = (record: string) => unknown

export interface LogOptions {
  readonly clock: Clock
  readonly level: LogLevel
  /** Scopes that write DEBUG lines even though `level` is higher; see {@link LogScopes}. */
  readonly debugScopes: readonly string[]
  /** The scope names under which components log. Defaults to the components that every node has. */
  readonly scopes?: LogScopes
  readonly sink: LogSink
  /** Gets the records instead of the sink. */
  readonly logger?: ApplicationLogger | undefined
  /** Returns the name of the node, which JSON records and those of a logger have. */
  readonly node?: () => string | undefined
  /** The output format. Defaults to `text`. */
  readonly format?: LogFormat
  /** Whether to colour the level in text lines with ANSI codes. */
  readonly colour?: boolean
  /** Without these, errors are written with their values. */
  readonly errors?: ErrorForms
}

export interface LogSnapshot {
  readonly level: LogLevel
  readonly debugScopes: readonly string[]
  /** The number of records passed to the sink, by level. */
  readonly lines: Readonly<Record<LogLevel, number>>
  /** The number of records that the sink lost. */
  readonly dropped: number
}

export interface Log {
  readonly scopes: LogScopes
  /** Logs as `mpreg`; `root.scope(name)` is the log of a component. */
  readonly root: LogScope
  setLevel(level: LogLevel): void
  setDebugScopes(scopes: readonly string[]): void
  /** Sets further debug scopes, which are no part of the log's settings or its snapshot. */
  setFollowedScopes(scopes: readonly string[]): void
  /** Whether the DEBUG lines of a scope are written now. */
  debugs(scope: string): boolean
  /** Whether a diagnostic channel is among the debug scopes. */
  channelOn(channel: DiagnosticChannel): boolean
  /**
   * Writes a line regardless of the level and debug scopes. It is meant for diagnostic channels,
   * which have their own switches.
   */
  always(level: LogLevel, scope: string, message: string): void
  /** The latest lines that were written, oldest first. */
  lines(query?: LogLinesQuery): readonly LogLine[]
  /** The kept lines after a position, which is 0 or the `end` of an earlier excerpt. */
  linesAfter(position: number, filter: LogFilter): LogExcerpt
  /** Passes each line that is written to the observer, which replaces any earlier one. */
  observe(observer: (line: LogLine) => void): Cancel
  /** Calls the listener for each record that the sink loses. */
  onLost(listener: () => void): void
  snapshot(): LogSnapshot
}

export function createLog(options: LogOptions): Log {
  const { clock, errors, scopes: names = createLogScopes() } = options
  const output = outputOf(options)
  const lines: Record<LogLevel, number> = {
    TRACE: 0,
    DEBUG: 0,
    INFO: 0,
    SUCCESS: 0,
    WARNING: 0,
    ERROR: 0,
    CRITICAL: 0,
  }
  let { level, debugScopes } = options
  let followedScopes: readonly string[] = []
  let scopesOn = debugScopes
  let dropped = 0
  let lost: () => void = () => {}
  let observer: ((line: LogLine) => void) | undefined
  const scopes = new Map<string, ComponentLog>()
  const ring = createLogRing(names)

  const core: LogCore = {
    errors,
    admits: (wanted) => severity[wanted] >= severity[level],
    admitsDebugOf: (scope) =>
      severity.DEBUG >= severity[level] ||
      scopesOn.some((configured) => names.selects(configured, scope)),
    write(recordLevel, scope, message, cause) {
      lines[recordLevel]++
      const { node: _, ...ids } = logFields()
      const line: LogLine = {
        timestamp: clock.wall(),
        level: recordLevel,
        scope,
        message: maskCredentials(message),
        ...(cause !== undefined && {
          error: maskCredentials(describeCause(errors?.copy(cause) ?? cause)),
        }),
        ...ids,
      }
      const kept = ring.keep(line)
      observer?.(kept)
      if (deliver(output, line)) return
      dropped++
      lost()
    },
    scope(name) {
      let found = scopes.get(name)
      if (found === undefined) {
        found = new ComponentLog(name, core)
        scopes.set(name, found)
      }
      return found
    },
  }

  function refresh(): void {
    scopesOn = [...debugScopes, ...followedScopes]
    for (const scope of scopes.values()) scope.refresh()
  }

  return {
    scopes: names,
    root: core.scope('mpreg'),
    setLevel(wanted) {
      level = wanted
      refresh()
    },
    setDebugScopes(wanted) {
      debugScopes = [...wanted]
      refresh()
    },
    setFollowedScopes(wanted) {
      followedScopes = wanted
      refresh()
    },
    debugs: core.admitsDebugOf,
    channelOn: (channel) => scopesOn.some((configured) => configured.trim() === channel),
    always: (recordLevel, scope, message) => core.write(recordLevel, scope, message),
    lines: ring.lines,
    linesAfter: ring.linesAfter,
    observe(given) {
      observer = given
      return () => {
        observer = undefined
      }
    },
    onLost(listener) {
      lost = listener
    },
    snapshot: () => ({ level, debugScopes, lines: { ...lines }, dropped }),
  }
}

interface LogCore {
  readonly errors: ErrorForms | undefined
  admits(level: LogLevel): boolean
  admitsDebugOf(scope: string): boolean
  write(level: LogLevel, scope: string, message: string, cause?: unknown): void
  scope(name: string): LogScope
}

/** A class, so that `debugOn` and `traceOn` are plain fields: reading them must not cost a call. */
class ComponentLog implements LogScope {
  debugOn = false
  traceOn = false
  readonly errors: ErrorForms | undefined
  readonly #name: string
  readonly #core: LogCore

  constructor(name: string, core: LogCore) {
    this.#name = name
    this.#core = core
    this.errors = core.errors
    this.refresh()
  }

  refresh(): void {
    this.debugOn = this.#core.admitsDebugOf(this.#name)
    this.traceOn = this.#core.admits('TRACE')
  }

  trace(message: string): void {
    if (this.traceOn) this.#core.write('TRACE', this.#name, message)
  }

  debug(message: string): void {
    if (this.debugOn) this.#core.write('DEBUG', this.#name, message)
  }

  info(message: string): void {
    this.#write('INFO', message)
  }

  success(message: string): void {
    this.#write('SUCCESS', message)
  }

  warn(message: string): void {
    this.#write('WARNING', message)
  }

  error(message: string, cause?: unknown): void {
    this.#write('ERROR', message, cause)
  }

  critical(message: string, cause?: unknown): void {
    this.#write('CRITICAL', message, cause)
  }

  scope(name: string): LogScope {
    return this.#core.scope(name)
  }

  #write(level: LogLevel, message: string, cause?: unknown): void {
    if (this.#core.admits(level)) this.#core.write(level, this.#name, message, cause)
  }
}

type Output = (line: LogLine) => unknown

function outputOf({ colour = false, format, logger, node, sink }: LogOptions): Output {
  const named = (line: LogLine) => {
    const name = node?.()
    return name === undefined ? line : { ...line, node: name }
  }
  if (logger !== undefined) return (line) => writeTo(logger, named(line))
  if (format === 'json') return (line) => sink(renderJson(named(line)))
  const render = textRenderer(colour)
  return (line) => sink(render(line))
}

function deliver(output: Output, line: LogLine): boolean {
  try {
    const answer = output(line)
    // The promise is not awaited, so swallow a rejection that would otherwise crash the process.
    if (isThenable(answer)) answer.then(undefined, () => {})
    return answer !== false
  } catch {
    return false
  }
}

/**
 * Renders a line as JSON. `time` is in UTC, and `error` is present only if the record has a cause.
 */
function renderJson({ timestamp, ...line }: LogLine): string {
  const time = new Date(Math.round(timestamp * 1000)).toISOString()
  return escapeControls(JSON.stringify({ time, ...line }))
}

const levelColours: Readonly<Record<LogLevel, string>> = {
  TRACE: '\x1b[36m',
  DEBUG: '\x1b[34m',
  INFO: '\x1b[1m',
  SUCCESS: '\x1b[32m',
  WARNING: '\x1b[33m',
  ERROR: '\x1b[31m',
  CRITICAL: '\x1b[1;31m',
}

function textRenderer(colour: boolean): (line: LogLine) => string {
  const formatTime = localTimeFormatter()
  return ({ error, level, message, scope, timestamp }) => {
    const padded = level.padEnd(8)
    const shown = colour ? `${levelColours[level]}${padded}\x1b[0m` : padded
    const line = `${formatTime(timestamp)} | ${shown} | ${moduleName(scope)}:-:0 - ${escapeControls(message)}`
    return error === undefined ? line : `${line}\n${indent(error)}`
  }
}

/**
 * Returns a formatter for `YYYY-MM-DD HH:MM:SS.mmm` in local time. It caches the text up to the
 * seconds, which a busy log repeats often.
 */
function localTimeFormatter(): (wall: number) => string {
  let keptSecond = Number.NaN
  let keptText = ''
  return (wall) => {
    const ms = Math.round(wall * 1000)
    const second = Math.floor(ms / 1000)
    if (second !== keptSecond) {
      const date = new Date(second * 1000)
      const day = `${digits(date.getFullYear(), 4)}-${digits(date.getMonth() + 1, 2)}-${digits(date.getDate(), 2)}`
      keptText = `${day} ${digits(date.getHours(), 2)}:${digits(date.getMinutes(), 2)}:${digits(date.getSeconds(), 2)}`
      keptSecond = second
    }
    return `${keptText}.${digits(ms - second * 1000, 3)}`
  }
}

function digits(value: number, width: number): string {
  return String(value).padStart(width, '0')
}

/** How many errors of a `cause` chain are shown. */
const causesMax = 5

/** Formats the stack traces of an error and its causes. Any other value is converted to text. */
function describeCause(cause: unknown): string {
  const parts: string[] = []
  try {
    for (let current = cause; current !== undefined && parts.length < causesMax;) {
      parts.push(current instanceof Error ? String(current.stack ?? current) : textOf(current))
      current = causeOf(current)
    }
  } catch {
    // Reading a property of the error threw.
    parts.push(describeThrown(cause).message)
  }
  return parts.join('\ncaused by: ')
}

/** A failed connection is an `AggregateError` without a message, whose errors give the reason. */
function causeOf(error: unknown): unknown {
  if (error instanceof AggregateError) return error.cause ?? error.errors[0]
  return error instanceof Error ? error.cause : undefined
}

function textOf(value: unknown): string {
  try {
    return typeof value === 'object' ? JSON.stringify(value) : String(value)
  } catch {
    return Object.prototype.toString.call(value)
  }
}

function indent(text: string): string {
  return text
    .split(/\r\n|[\r\n\u2028\u2029]/)
    .map((line) => `  ${escapeControls(line)}`)
    .join('\n')
}

const controls =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not reach a terminal or a line-based tool
  /[\u0000-\u0008\u000a-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g

function escapeControls(text: string): string {
  return text.replace(controls, (character) => {
    if (character === '\n') return '\\n'
    if (character === '\r') return '\\r'
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}
