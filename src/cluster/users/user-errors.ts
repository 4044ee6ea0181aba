/**
 * Keeps the server out of the errors that the application's users receive. Everything that a node
 * sends to a user passes through this filter, and so do the errors of the HTTP gateway.
 *
 * The filter reads what is about to be sent, because the error may come from another node, or from
 * the stored text of a job that failed long ago. A message that the application wrote passes. One
 * that describes the server is replaced, and goes to the log instead.
 */
import { type Env, type LogScope, NODE_STOPPED_TEXT, printable } from '../../core/base/index.ts'
import { logOncePer, type OncePer } from '../../core/telemetry/index.ts'
import {
  encodeJson,
  isLossy,
  type Message,
  NODE_STOPPING,
  RawJson,
  RPC_CODES,
  type RpcErrorObject,
  remoteFailure,
} from '../../core/wire/index.ts'
import { DRIVER_NAME } from './outages.ts'
import { describesServer } from './server-details.ts'

type Fields = Record<string, unknown>

const HIDDEN = 'the server could not do this, and its log says why'
const LOG_INTERVAL_MS = 60_000
const LOGGED_CHARACTERS_MAX = 4_000
const KEY_CHARACTERS_MAX = 200

/** A caller's error quotes that of the function. */
const PASSED_ON = /RPC execution failed: (\w+): /
const STACK_FRAMES = /\n(?:\t| {3})[\t ]*at .*/g
/** Clients decide by these phrases whether and when to try again. */
const RETRY_PHRASES = new RegExp(
  `NestedCallError: |${NODE_STOPPED_TEXT}|\\bfabric_[a-z_]+|retry after [\\d.]+ s|it offers no \\w+`,
  'g',
)
/** With these codes, the text of a queue's refusal is that of another error. */
const FAILED_SENDS: readonly unknown[] = ['storage_failed', 'outcome_unknown', 'send_failed']
/** Functions may use these codes too, so their details may be the application's. */
const SHARED_CODES: readonly number[] = [
  RPC_CODES.forbidden,
  RPC_CODES.rateLimited,
  RPC_CODES.overloaded,
]
const BUILTIN_CODES: readonly number[] = Object.values(RPC_CODES)
/** Most frames have none of these members, and are sent without being parsed. */
const MAY_HAVE_ERROR = /"(?:error|error_message)":\s?["{]|"(?:refused|trace)":\[/
const REQUEST_TOPICS = 'mpreg.rpc.request.'

export class UserErrors {
  readonly #log: LogScope
  readonly #once: OncePer

  constructor(env: Pick<Env, 'clock' | 'log'>) {
    this.#log = env.log.scope('server')
    this.#once = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  /** Returns a frame as a user may see it. Results and payloads keep their values. */
  frame(text: string): string {
    if (!MAY_HAVE_ERROR.test(text)) return text
    // The hops of a trace name the nodes, and repeat their errors.
    const { trace: _, ...frame } = parsedExactly(text)
    const { error, intermediate_results: levels, r: results, refused } = frame
    if (isFields(error)) frame.error = this.failure(error as unknown as RpcErrorObject)
    this.#replace(frame, 'error')
    this.#replace(frame, 'error_message')
    this.#results(results)
    for (const level of listOf(levels)) {
      this.#results(level.level_results)
      this.#results(level.accumulated_results)
    }
    for (const row of listOf(refused)) this.#replace(row, '1')
    return encodeJson(frame)
  }

  /** Filters the messages in which a node publishes the failure of a request that has an id. */
  message(given: Message): Message {
    if (!given.topic.startsWith(REQUEST_TOPICS) || !MAY_HAVE_ERROR.test(given.text)) return given
    const { messageId, publisher, timestamp, topic, trace } = given
    const whole = parsedExactly(given.text)
    if (isFields(whole.payload)) {
      this.#replace(whole.payload, 'error_message')
      for (const member of ['result_data', 'intermediate_result', 'resolved_value'])
        if (member in whole.payload) whole.payload[member] = this.#result(whole.payload[member])
    }
    return { messageId, publisher, timestamp, topic, trace, text: encodeJson(whole) }
  }

  /** An `RpcError` with the application's own code is meant for its caller, and stays whole. */
  failure({ code, details, explanation, message }: RpcErrorObject): RpcErrorObject {
    const whole = { code, message, details, ...(explanation !== undefined && { explanation }) }
    if (!BUILTIN_CODES.includes(code)) return whole
    const shown = { code, message: this.text(message), details: this.#details(details) }
    if (SHARED_CODES.includes(code)) return { ...whole, ...shown }
    const { missing_function, waits } = Object(explanation) as Fields
    if ((missing_function ?? waits) === undefined) return shown
    return { ...shown, explanation: { missing_function, waits } }
  }

  /** Returns the text of an error, which may begin with its name, as a user may see it. */
  text(given: string): string {
    const text = given.replace(STACK_FRAMES, '')
    const name = /^\w+(?=: )/.exec(text)?.[0] ?? ''
    const isOfDriver = DRIVER_NAME.test(PASSED_ON.exec(text)?.[1] ?? name)
    if (!isOfDriver && !describesServer(text)) {
      if (text !== given) this.#logWhole(given)
      return text
    }
    if (!text.includes(HIDDEN)) this.#logWhole(given)
    const isNamed = name.endsWith('Error') && !DRIVER_NAME.test(name)
    const shownName = isNamed ? name : ''
    const start = text.startsWith(NODE_STOPPING) ? NODE_STOPPING : shownName
    const phrases = new Set(text.match(RETRY_PHRASES))
    phrases.delete(`${start}: `)
    return [start === '' ? HIDDEN : `${start}: ${HIDDEN}`, ...phrases].join('; ')
  }

  /** Logs an error of which a user may see nothing, and returns the text that replaces it. */
  hide(text: string): string {
    this.#logWhole(text)
    return HIDDEN
  }

  #details(details: unknown): unknown {
    if (typeof details !== 'string') return this.#result(details)
    // With `rpc_error_details_stack`, the line of the error follows its whole stack trace.
    const hasStack = details.search(STACK_FRAMES) >= 0
    const line = details.slice(details.trimEnd().lastIndexOf('\n') + 1)
    if (!hasStack || /^\s+at /.test(line)) return this.text(details)
    this.#logWhole(details)
    return this.text(line)
  }

  #results(results: unknown): void {
    if (!isFields(results)) return
    for (const name of Object.keys(results)) results[name] = this.#result(results[name])
  }

  /** Some results are errors: the failure of another node, and the answers about jobs. */
  #result(value: unknown): unknown {
    if (remoteFailure(value) !== undefined) return this.#remoteFailure(value as Fields)
    for (const report of listOf(value)) {
      if (typeof report.job_id !== 'string' || !('waits_for' in report)) continue
      this.#replace(report, 'error')
      report.error_details = undefined
    }
    if (!isFields(value)) return value
    if (Array.isArray(value.chunks) && isFields(value.end)) this.#replace(value.end, 'error')
    if (FAILED_SENDS.includes(value.error_code)) this.#replace(value, 'error_message')
    return value
  }

  /** The members that are left out name the nodes and clusters on the call's way. */
  #remoteFailure(value: Fields): Fields {
    const { code, command, error, error_type: type, message, reason } = value
    if (type === undefined) {
      this.#logWhole(encodeJson(value))
      const isWord = /^\w+$/.test(String(reason ?? ''))
      return { error, command, ...(isWord && { reason }) }
    }
    const whole = `${type}: ${error}`
    const line = this.text(whole)
    const keepsName = line.startsWith(`${type}: `)
    const shown = {
      error: keepsName ? line.slice(`${type}: `.length) : line,
      command,
      error_type: keepsName ? type : 'Error',
    }
    if (typeof code !== 'number' || typeof message !== 'string') return shown
    const failure = this.failure({ code, message, details: value.details })
    // The text of a chosen error is also in `error`, and must not differ from its `message`.
    return { ...shown, ...(!BUILTIN_CODES.includes(code) && { error }), ...failure }
  }

  #replace(fields: Fields, name: string): void {
    const text = fields[name]
    if (typeof text === 'string') fields[name] = this.text(text)
  }

  #logWhole(text: string): void {
    this.#once.log(text.slice(0, KEY_CHARACTERS_MAX).replace(/\b[A-Z_a-z]*\d\w*/g, ''), (more) =>
      this.#log.warn(
        `the details of this error were hidden from a user: ${printable(this.#log.errors?.text(text) ?? text, LOGGED_CHARACTERS_MAX)}${more}`,
      ),
    )
  }
}

/** Numbers that JavaScript would write differently, such as large integers, keep their text. */
function parsedExactly(text: string): Fields {
  return JSON.parse(text, (_key, value: unknown, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' && isLossy(source) ? new RawJson(source) : value,
  )
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !(value instanceof RawJson)
}

function listOf(value: unknown): readonly Fields[] {
  return Array.isArray(value) ? value.filter(isFields) : []
}
