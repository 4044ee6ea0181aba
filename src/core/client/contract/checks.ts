/**
 * Validates the outgoing and incoming events and queue messages of one client or node against a
 * contract.
 */
import {
  type Clock,
  type Env,
  InOrder,
  isThenable,
  type LogScope,
  loggedMessage,
  matchesTopicGlob,
  onceResolved,
  type StandardSchema,
} from '../../base/index.ts'
import {
  type Conforming,
  conformReceived,
  copyValue,
  InvalidOptionError,
  SchemaError,
  workflowQueue,
} from '../../wire/browser.ts'
import { ResultSchemaError } from '../errors.ts'
import type { Message } from '../topics/subscription.ts'
import type { ValueSite } from '../value-warnings.ts'
import { checkInOrder } from './check-in-order.ts'
import { checksOwnPayload } from './own-payload.ts'
import { checkedResult } from './results.ts'
import { RichCalls } from './rich-calls.ts'
import type { ContractSchemas } from './schemas.ts'
import { strip } from './strip.ts'
import { type Tables, tablesOf } from './tables.ts'
import { PLAIN_JSON, RICH_VALUES, type ValueForm } from './value-forms.ts'

type Handler<M> = (message: M) => unknown
/** The option of a consumer that decides on a retry. */
interface Retrying<M> {
  readonly backoff?: ((attempt: number, error: unknown, message: M) => unknown) | undefined
}

/** What the contract says about the results of a function. */
export interface FunctionResults {
  readonly fun: string
  readonly returns: StandardSchema | undefined
  readonly yields: StandardSchema | undefined
  readonly form: ValueForm
  /**
   * Checks a result, removes the fields that its schema strips, and encodes rich values. It returns
   * a promise only if the schema is asynchronous, and fails with `ResultSchemaError`.
   */
  strip(result: unknown): unknown
}

/**
 * The minimum time between two log lines about skipped events. A faulty publisher sends many
 * invalid events.
 */
const LOG_INTERVAL_MS = 10_000

export class ContractChecks {
  /** Set only if the contract has `richValues`. */
  readonly richCalls: RichCalls | undefined
  readonly #form: ValueForm
  readonly #clock: Clock
  readonly log: LogScope
  #tables: Tables
  readonly #outgoing = new InOrder()
  #eventsSkipped = 0
  #quietUntilMs = Number.NEGATIVE_INFINITY

  constructor(env: Pick<Env, 'clock' | 'log'>, schemas: ContractSchemas) {
    const { functions = {}, richValues = false } = schemas
    this.#tables = tablesOf(schemas)
    this.#form = richValues ? RICH_VALUES : PLAIN_JSON
    this.richCalls = richValues ? new RichCalls(Object.keys(functions)) : undefined
    this.#clock = env.clock
    this.log = env.log.scope('client.api')
  }

  get tables(): Tables {
    return this.#tables
  }

  /** Takes the schemas of an edited contract. Running consumers keep those that they began with. */
  replace(schemas: ContractSchemas): void {
    this.#tables = tablesOf(schemas)
  }

  /**
   * Calls `send` with the stripped payload if it fits its queue.
   * @throws SchemaError, EncodingError
   */
  sending<T>(queue: string, payload: unknown, send: (payload: unknown) => T): T | Promise<T> {
    return this.checkOutgoing(
      this.#tables.queues.get(queue)?.payload,
      payload,
      `message for queue ${queue}`,
      send,
    )
  }

  /**
   * Calls `publish` with the stripped payload if it fits its topic.
   * @throws SchemaError, EncodingError
   */
  publishing<T>(topic: string, payload: unknown, publish: (payload: unknown) => T): T | Promise<T> {
    return this.checkOutgoing(this.#schemaOf(topic), payload, `event on ${topic}`, publish)
  }

  /** Returns what is wrong if the workflow lists its signals, and this name is not among them. */
  signalProblem(workflow: string, name: string): string | false | undefined {
    const declared = this.#tables.workflows[workflow]?.signals
    return (
      declared &&
      !this.#signalSchema(workflow, name) &&
      `the contract has no signal '${name}' for workflow '${workflow}': use one of [${Object.keys(declared).join(', ')}], or add it`
    )
  }

  /**
   * Calls `send` with the stripped value of a signal if it fits its workflow.
   * @throws SchemaError, EncodingError, InvalidOptionError
   */
  signalling<T>(
    workflow: string,
    name: string,
    value: unknown,
    send: (value: unknown) => T,
  ): T | Promise<T> {
    const schema = this.#signalSchema(workflow, name)
    const problem = this.signalProblem(workflow, name)
    if (problem) throw new InvalidOptionError(problem)
    if (schema === undefined) return send(this.encodeFor(workflowQueue(workflow), value))
    return this.checkOutgoing(schema, value, `signal ${name} of workflow ${workflow}`, send)
  }

  /**
   * Calls `write` with the stripped chunk if it fits the output of its queue.
   * @throws SchemaError, EncodingError
   */
  writing(
    queue: string,
    chunk: unknown,
    write: (chunk: unknown) => Promise<void> | undefined,
  ): Promise<void> | undefined {
    const schema = this.#tables.queues.get(queue)?.output
    if (schema === undefined) return write(this.encodeFor(queue, chunk))
    return this.checkOutgoing(schema, chunk, `output of ${queue}`, write) as ReturnType<
      typeof write
    >
  }

  /**
   * Returns what its schema makes of a stored signal, or a promise if the schema is asynchronous.
   * @throws SchemaError
   */
  readSignal(workflow: string, name: string, json: unknown): unknown {
    return this.#read(workflow, `signal ${name}`, this.#signalSchema(workflow, name), json)
  }

  /**
   * Returns what the schema of a step's checkpoint makes of it, or a promise of that.
   * @throws SchemaError
   */
  readCheckpoint(workflow: string, step: string, json: unknown): unknown {
    const declared = this.#tables.workflows[workflow]?.checkpoints ?? {}
    const schema = Object.hasOwn(declared, step) ? declared[step] : undefined
    return this.#read(workflow, `checkpoint ${step}`, schema, json)
  }

  #read(
    workflow: string,
    what: string,
    schema: StandardSchema | undefined,
    json: unknown,
  ): unknown {
    const value = this.decodeFor(workflowQueue(workflow), json)
    if (schema === undefined) return value
    const checked = conformReceived(schema, value, 'payload', `${what} of workflow ${workflow}`)
    return isThenable(checked) ? checked.then((done) => done.value) : checked.value
  }

  payloadSchema(queue: string): StandardSchema | undefined {
    return this.#tables.queues.get(queue)?.payload
  }

  /** Resolves when outgoing messages no longer wait for a schema. Undefined if none does. */
  get pending(): Promise<unknown> | undefined {
    return this.#outgoing.pending
  }

  /**
   * Returns whether the contract takes care of values that JSON would change. Without rich values
   * it does so for events and messages, whose JSON form it validates before they are sent.
   */
  covers(site: ValueSite, name: string): boolean {
    if (site === 'an event on') return this.#schemaOf(name) !== undefined
    if (site === 'a message for queue') return this.#tables.queues.has(name)
    return site === 'a job result of queue' ? this.#isRichQueue(name) : this.#isRichFunction(name)
  }

  /** Returns undefined if the values of this function are plain JSON. */
  richFormOf(fun: string): ValueForm | undefined {
    return this.#isRichFunction(fun) ? this.#form : undefined
  }

  /** Prepares a value for `encodeJson`, so that {@link decodeFor} restores it. */
  encodeFor(queue: string, value: unknown): unknown {
    return this.#isRichQueue(queue) ? this.#form.encode(value) : value
  }

  /** Restores a stored payload or a job's result of this queue from its JSON form. */
  decodeFor(queue: string, json: unknown): unknown {
    return this.#isRichQueue(queue) ? this.#form.decode(json) : json
  }

  /** Like {@link leaving}, for a progress report. */
  stripProgress(queue: string, report: unknown): unknown {
    const schema = this.#tables.queues.get(queue)?.progress
    return schema === undefined
      ? report
      : this.leaving(schema, report, `a progress report of ${queue}`)
  }

  /** Reverses the encoding of {@link stripProgress}. */
  readProgress(queue: string, json: unknown): unknown {
    return this.#tables.queues.get(queue)?.progress === undefined ? json : this.#form.decode(json)
  }

  /** Returns undefined if the results of this function leave as they are. */
  resultsOf(fun: string): FunctionResults | undefined {
    const schemas = Object.hasOwn(this.#tables.functions, fun)
      ? this.#tables.functions[fun]
      : undefined
    if (schemas === undefined) return undefined
    if (!schemas.returns && !schemas.yields && !this.#isRichFunction(fun)) return undefined
    const what = `the result of '${fun}'`
    const { returns, yields } = schemas
    return {
      fun,
      returns,
      yields,
      form: this.#form,
      strip: (result) => this.leaving(returns, result, what),
    }
  }

  /**
   * Wraps the handler and options of a consumer, so that it validates each message first and does
   * not retry invalid ones.
   */
  consuming<M extends { readonly payload: unknown }, Options extends Retrying<M>>(
    queue: string,
    handle: Handler<M>,
    options: Options,
  ): [Handler<M>, Options] {
    const schema = this.#tables.queues.get(queue)?.payload
    if (schema === undefined) return [handle, options]
    const handleAndStrip: Handler<M> = async (message) =>
      onceResolved(handle(message), (result) => {
        // The result of a plain message is discarded, and a run that is suspended has none yet.
        if ((message as { readonly isOver?: boolean }).isOver !== false) return result
        const declared = this.#tables.queues.get(queue)?.result
        return this.leaving(declared, copyValue(result), `the result of a job of ${queue}`)
      })
    // Only messages that fail validation skip their retries. A SchemaError thrown by the handler is
    // about other data, and a schema that throws may work next time, so both cases are retried. A
    // handler whose result is refused has done its work, which a retry would repeat.
    const invalid = new WeakSet<M>()
    const backoff: Retrying<M>['backoff'] = (attempt, error, message) =>
      invalid.has(message) || error instanceof ResultSchemaError
        ? false
        : options.backoff?.(attempt, error, message)
    if (checksOwnPayload(options)) return [handleAndStrip, { ...options, backoff }]
    const check: Handler<M> = async (message) => {
      try {
        const payload = this.#form.decode(message.payload)
        const { value } = await conformReceived(schema, payload, 'payload', `message of ${queue}`)
        Object.assign(message, { payload: value })
      } catch (error) {
        if (error instanceof SchemaError) invalid.add(message)
        throw error
      }
      return handleAndStrip(message)
    }
    return [check, { ...options, backoff }]
  }

  /**
   * Returns a callback that passes valid events to `receive` in their original order, and skips
   * invalid ones.
   */
  receiving<M extends Message>(receive: (message: M) => unknown): (message: M) => unknown {
    const order = new InOrder()
    return (message) => {
      const { headers, payload, topic } = message
      const schema = this.#schemaOf(topic)
      const check = () =>
        schema
          ? conformReceived(schema, this.#form.decode(payload), 'payload', `event on ${topic}`)
          : { value: payload }
      let isPassedOn = false
      const skip = (error: unknown): void => {
        // An error thrown by `receive` is rethrown, so that the subscription reports it.
        if (isPassedOn) throw error
        this.skipped(message.publisher, error)
      }
      try {
        const outcome = checkInOrder(order, check, ({ value }) => {
          isPassedOn = true
          return receive({ ...message, headers, payload: value })
        })
        return isThenable(outcome) ? outcome.then(undefined, skip) : outcome
      } catch (error) {
        return skip(error)
      }
    }
  }

  /**
   * Counts an event that failed validation where there is no caller to receive the error. The event
   * is logged unless another one was logged recently.
   */
  skipped(publisher: string, error: unknown): void {
    this.#eventsSkipped++
    const nowMs = this.#clock.monotonic()
    if (nowMs < this.#quietUntilMs) return
    this.#quietUntilMs = nowMs + LOG_INTERVAL_MS
    this.log.warn(
      `an event of ${publisher} is skipped (${this.#eventsSkipped} so far): ${loggedMessage(this.log, error)}`,
    )
  }

  checkOutgoing<T>(
    schema: StandardSchema | undefined,
    payload: unknown,
    what: string,
    pass: (payload: unknown) => T,
  ): T | Promise<T> {
    // Validate what the receiver will validate. In plain JSON, for example, a Date arrives as a
    // string.
    const form = schema === undefined ? PLAIN_JSON : this.#form
    const check = (): Conforming | Promise<Conforming> => {
      if (schema === undefined) return { value: this.pending ? copyValue(payload) : payload }
      const json = form.asReceived(payload)
      const checked = conformReceived(schema, json, 'payload', what)
      // A payload that waits for no schema is encoded before this method returns.
      const kept = isThenable(checked) || this.pending ? copyValue(payload) : payload
      const finish = ({ value: output }: Conforming) => strip(schema, kept, form, { json, output })
      return isThenable(checked) ? checked.then(finish) : finish(checked)
    }
    return checkInOrder(this.#outgoing, check, ({ value }) => pass(form.encode(value)))
  }

  /**
   * Checks, strips and encodes a result. Returns a promise only if the schema is asynchronous.
   * @param what Describes the value in the error's message.
   * @throws ResultSchemaError, EncodingError
   */
  leaving(schema: StandardSchema | undefined, value: unknown, what: string): unknown {
    if (schema === undefined) return this.#form.encode(value)
    return this.#encoded(checkedResult(schema, value, this.#form, what))
  }

  #encoded(value: unknown): unknown {
    const { encode } = this.#form
    return isThenable(value) ? value.then((done) => encode(done)) : encode(value)
  }

  #isRichFunction(fun: string): boolean {
    return this.#form === RICH_VALUES && Object.hasOwn(this.#tables.functions, fun)
  }

  #isRichQueue(queue: string): boolean {
    return this.#form === RICH_VALUES && this.#tables.queues.has(queue)
  }

  #signalSchema(workflow: string, name: string): StandardSchema | undefined {
    // A run receives events as signals.
    const signals = { ...this.#tables.events, ...this.#tables.workflows[workflow]?.signals }
    return Object.hasOwn(signals, name) ? signals[name] : undefined
  }

  #schemaOf(topic: string): StandardSchema | undefined {
    const exact = this.#tables.topics.get(topic)
    return exact ?? this.#tables.patterns.find(([key]) => matchesTopicGlob(key, topic))?.[1]
  }
}
