/**
 * Keeps the server out of the errors that the application's users receive. Every answer that a node
 * sends to a user passes through this filter, and so do the errors of the HTTP gateway.
 *
 * The filter reads what is about to be sent, because the error may come from another node, or from
 * a job that failed long ago. It is an allow-list: a text passes only if the application has
 * written it for its users, or if this package has written it about the user's own request. Any
 * other text is replaced by a fixed sentence with the id of its trace, and goes to the log instead.
 */
import {
  type Env,
  type LogScope,
  NODE_STOPPED_TEXT,
  ownTraceKey,
  printable,
  traceIdOf,
} from '../../core/base/index.ts'
import { type RequestSource, traceKeyOfRequest } from '../../core/rpc/index.ts'
import { logOncePer, type OncePer, OWN_REASONS } from '../../core/telemetry/index.ts'
import {
  authorOf,
  encodeJson,
  isLossy,
  type Message,
  NODE_STOPPING,
  RawJson,
  RPC_CODES,
  type RpcErrorObject,
  type RpcRequest,
  RUN_TIMED_OUT,
  remoteFailure,
} from '../../core/wire/index.ts'

type Fields = Record<string, unknown>

/** The request that is answered. It is absent if a frame was refused before it became one. */
export interface UserRequest {
  readonly request: Pick<RpcRequest, 'u'> & Partial<RpcRequest>
  readonly source: Pick<RequestSource, 'caller' | 'traceKey'>
}

const HIDDEN = 'the server could not do this, and its log says why'
const HIDDEN_REASON = 'the reason is not shown to users'
const LOG_INTERVAL_MS = 60_000
const LOGGED_CHARACTERS_MAX = 4_000
const KEY_CHARACTERS_MAX = 200

/** These are whole texts of this package, which quote nothing but the request. */
const OWN_TEXTS = [
  /^(?:RPC execution failed|Internal server error|overloaded|forbidden)$/,
  // The wait of a call for a queue or the cache is a call of its own, with the user's rights.
  /^NestedCallError: the call ran, and a call within it failed: forbidden: ForbiddenError: this user may not call \S+: their login does not grant it under "call"$/,
  /^Command not found(?:: \S+)?$/,
  /^RPC execution timed out after [\d.]+ seconds$/,
  /^The (?:enhanced )?RPC workflow took too long to complete$/,
  /^TypeError: \S+\(\) (?:takes (?:no keyword|\d+ positional)|missing \d+ required|got (?:multiple values for|an unexpected keyword)|argument '\w+' must be) .*$/,
]
/** The errors with which the functions of queues describe a request. */
const ABOUT_JOB_REQUEST =
  /^(?:JobArgument|JobMoving|QueueMessageTooLarge|QueueName|QueueNotFound|RunClosing|TooManyJobWaiters)Error: /
/** With these codes, the refusal of a submission describes only the job or its queue. */
const ABOUT_SUBMISSION: readonly unknown[] = [
  'duplicate_message',
  'id_taken',
  'key_full',
  'message_too_large',
  'queue_full',
  'queue_not_fair',
  'queue_paused',
]
/** Only this package words the error of a job in one of these states. */
const STATES_WITH_OWN_ERROR: readonly unknown[] = ['expired', 'removed', 'unknown']
const NODE_ADDRESS = /\b(?:wss?|tcps?):\/\//

/** Clients decide by these classes and phrases whether and when to try again. */
const DECIDING_CLASS =
  /^(?:Encryption|JobArgument|JobMoving|NestedCall|NonRetryable|QueueNotFound|Storage)Error(?=: )/
const RETRY_PHRASES = new RegExp(
  `NestedCallError: |${NODE_STOPPED_TEXT}|\\bfabric_[a-z_]+|retry after [\\d.]+ s|it offers no queue_\\w+`,
  'g',
)
/** Most frames have none of these members, and are sent without being parsed. */
const MAY_HAVE_ERROR = /"(?:error|error_message|unreadable)":\s?["{]|"trace":\[/
const REQUEST_TOPICS = 'mpreg.rpc.request.'

export class UserErrors {
  readonly #log: LogScope
  readonly #once: OncePer

  constructor(env: Pick<Env, 'clock' | 'log'>) {
    this.#log = env.log.scope('server')
    this.#once = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  /** Returns a frame as a user may see it. Results and payloads keep their values. */
  frame(text: string, asked?: UserRequest): string {
    if (!MAY_HAVE_ERROR.test(text)) return text
    // The hops of a trace name the nodes, and repeat their errors.
    const { trace: _, ...frame } = parsedExactly(text)
    const { error, intermediate_results: levels, r: results } = frame
    if (isFields(error)) frame.error = this.failure(error as unknown as RpcErrorObject, asked)
    this.#replace(frame, 'error', asked)
    this.#replace(frame, 'error_message', asked)
    this.#results(results, asked)
    for (const level of listOf(levels)) {
      this.#results(level.level_results, asked)
      this.#results(level.accumulated_results, asked)
    }
    return encodeJson(frame)
  }

  /** Filters the messages in which a node publishes the failure of a request that has an id. */
  message(given: Message): Message {
    if (!given.topic.startsWith(REQUEST_TOPICS) || !MAY_HAVE_ERROR.test(given.text)) return given
    const { messageId, publisher, timestamp, topic, trace } = given
    const whole = parsedExactly(given.text)
    if (isFields(whole.payload)) {
      this.#replace(whole.payload, 'error_message', undefined)
      for (const member of ['result_data', 'intermediate_result', 'resolved_value'])
        if (member in whole.payload)
          whole.payload[member] = this.#result(whole.payload[member], undefined)
    }
    return { messageId, publisher, timestamp, topic, trace, text: encodeJson(whole) }
  }

  /** Returns the error of a request as a user may see it. */
  failure(given: RpcErrorObject, asked?: UserRequest): RpcErrorObject {
    const { code, details, explanation, message } = given
    const whole = { code, message, details, ...(explanation !== undefined && { explanation }) }
    switch (authorOf(given)) {
      case 'function':
        return whole
      case 'refusal':
        if (!NODE_ADDRESS.test(`${message} ${details}`)) return whole
        break
      case 'contract':
        return isAboutJobs(asked) ? whole : this.#asFailedCall(message, asked)
      case 'failure':
        if (given.isPlain) return this.#asFailedCall(message, asked)
        break
    }
    const { missing_function, waits } = Object(explanation) as Fields
    // The details of an unmet wait describe the topics that the user has asked to wait for.
    const isOfWait = code === RPC_CODES.timedOut && Array.isArray(waits)
    return {
      code,
      message: this.#text(message, asked),
      details: isOfWait ? details : this.#details(details, asked),
      ...((missing_function ?? waits) !== undefined && {
        explanation: { missing_function, waits },
      }),
    }
  }

  /**
   * Returns the error of a job, of its output or of a listed run as a user may see it.
   * @param job A report, whose `user_error` comes from the node that has the queue.
   */
  ofJob(job: Fields, queue: unknown, id: unknown): string | null {
    const { error, state, trace_id: traceId, user_error: written } = job
    if (typeof error !== 'string') return null
    if (typeof written === 'string') return written
    if (error === RUN_TIMED_OUT || STATES_WITH_OWN_ERROR.includes(state)) return error
    if (state === 'cancelled') return OWN_REASONS.has(error) ? error : HIDDEN_REASON
    // The worker has logged this error, and the job's record keeps it until an erasure.
    return fixedSentence(typeof traceId === 'string' ? traceId : ownTraceKey(`${queue}`, `${id}`))
  }

  /** Logs an error of which a user may see nothing, and returns the text that replaces it. */
  hide(text: string, traceKey?: string): string {
    if (!text.includes(HIDDEN)) this.#logForm(text, traceKey)
    return fixedSentence(traceKey)
  }

  #asFailedCall(message: string, asked: UserRequest | undefined): RpcErrorObject {
    const details = this.#text(message, asked)
    return { code: RPC_CODES.executionFailed, message: 'RPC execution failed', details }
  }

  /** Returns the text of an error, which may begin with its class, as a user may see it. */
  #text(text: string, asked: UserRequest | undefined): string {
    if (OWN_TEXTS.some((form) => form.test(text))) return text
    if (isAboutJobs(asked) && ABOUT_JOB_REQUEST.test(text)) return text
    const hidden = this.hide(text, asked && traceKeyOfRequest(asked.request, asked.source))
    const start = text.startsWith(NODE_STOPPING) ? NODE_STOPPING : DECIDING_CLASS.exec(text)?.[0]
    const phrases = new Set(text.match(RETRY_PHRASES))
    phrases.delete(`${start}: `)
    return [start === undefined ? hidden : `${start}: ${hidden}`, ...phrases].join('; ')
  }

  #details(details: unknown, asked: UserRequest | undefined): unknown {
    // With `rpc_error_details_stack`, the line of the error follows its whole stack trace.
    if (typeof details === 'string')
      return this.#text(details.slice(details.trimEnd().lastIndexOf('\n') + 1), asked)
    return remoteFailure(details) ? this.#remoteFailure(details as Fields, asked) : null
  }

  #results(results: unknown, asked: UserRequest | undefined): void {
    if (!isFields(results)) return
    for (const name of Object.keys(results)) results[name] = this.#result(results[name], asked)
  }

  /** Some results are errors: the failure of another node, and the answers about jobs. */
  #result(value: unknown, asked: UserRequest | undefined): unknown {
    if (remoteFailure(value) !== undefined) return this.#remoteFailure(value as Fields, asked)
    const { job_id: id, queue_name: queue } = asked?.request.cmds?.[0]?.kwargs ?? {}
    for (const report of listOf(value)) {
      if (typeof report.job_id !== 'string' || !('waits_for' in report)) continue
      const error = this.ofJob(report, queue, report.job_id)
      Object.assign(report, { error, error_details: undefined, user_error: undefined })
      this.#replace(report, 'unreadable', asked)
    }
    if (!isFields(value)) return value
    const { chunks, end, error_code: code } = value
    if (Array.isArray(chunks) && isFields(end))
      value.end = { state: end.state, error: this.ofJob(end, queue, id) }
    if (isAboutJobs(asked) && !ABOUT_SUBMISSION.includes(code))
      this.#replace(value, 'error_message', asked)
    return value
  }

  /** The members that are left out name the nodes and clusters on the call's way. */
  #remoteFailure(value: Fields, asked: UserRequest | undefined): Fields {
    const { code, command, details, error, error_type: type, isPlain, message, reason } = value
    if (type === undefined) {
      this.#logForm(encodeJson(value), undefined)
      const isWord = /^\w+$/.test(String(reason ?? ''))
      return { error: /^\w+/.exec(String(error))?.[0], command, ...(isWord && { reason }) }
    }
    const failure =
      typeof code === 'number' && typeof message === 'string'
        ? this.failure({ code, message, details, ...(isPlain === true && { isPlain }) }, asked)
        : undefined
    if (failure !== undefined && authorOf(failure) !== 'failure')
      return { error: failure.message, command, error_type: 'RpcError', ...failure }
    const line = this.#text(`${type}: ${error}`, asked)
    const keepsName = line.startsWith(`${type}: `)
    return {
      error: keepsName ? line.slice(`${type}: `.length) : line,
      command,
      error_type: keepsName ? type : 'Error',
      ...failure,
    }
  }

  #replace(fields: Fields, name: string, asked: UserRequest | undefined): void {
    const text = fields[name]
    if (typeof text === 'string') fields[name] = this.#text(text, asked)
  }

  #logForm(text: string, traceKey: string | undefined): void {
    this.#once.log(text.slice(0, KEY_CHARACTERS_MAX).replace(/\b[A-Z_a-z]*\d\w*/g, ''), (more) =>
      this.#log.warn(
        `the details of this error were hidden from a user${traceNote(traceKey)}: ${printable(this.#log.errors?.text(text) ?? text, LOGGED_CHARACTERS_MAX)}${more}`,
      ),
    )
  }
}

/**
 * A user calls these functions only with one command, and no code of the application runs in them.
 */
function isAboutJobs(asked: UserRequest | undefined): boolean {
  const commands = asked?.request.cmds
  return commands?.length === 1 && commands[0]?.fun.startsWith('queue_job_') === true
}

function fixedSentence(traceKey: string | undefined): string {
  return HIDDEN + traceNote(traceKey)
}

function traceNote(traceKey: string | undefined): string {
  return traceKey === undefined ? '' : ` (trace ${traceIdOf(traceKey)})`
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
