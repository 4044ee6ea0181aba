/**
 * The queue operations that hand work over and follow it. They are apart from those of consumers
 * and workers, so that the client that has only the database does not load that code.
 */

import { currentScope, type Env, inCurrentScope } from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import type { CallOptions, ClientOptions } from '../../core/client/options.ts'
import { endedWith } from '../../core/client/traced-call.ts'
import { SHARED_WARNINGS, ValueWarnings } from '../../core/client/value-warnings.ts'
import { copyValue, KEEP_INSTANCES } from '../../core/wire/browser.ts'
import { checkJobOptions } from '../client/check-job-options.ts'
import type { HOOK_SLOT, HookSlot } from '../client/hooks/hook-slot.ts'
import type { Job, JobListing, JobOwner, SubmitOptions } from '../client/job-api.ts'
import { JobSubmitter } from '../client/job-submitter.ts'
import { createJobListing, Jobs, MUST_EXIST, withOwner } from '../client/jobs.ts'
import { createQueueManagement } from '../client/management.ts'
import type { QueueManagement } from '../client/management-api.ts'
import { IS_RUN, QueueSender, type SendOptions, type SendToQueue } from '../client/queue-sender.ts'
import { withPinnedTransaction } from '../client/transactional-send.ts'
import { ClientEvents } from '../workflows/events.ts'
import { ClientWorkflows } from '../workflows/workflows.ts'
import { traceOfSend } from './send-trace.ts'

export type ProgramOptions = Pick<
  ClientOptions,
  'callGraph' | 'contract' | 'program' | 'release' | 'tracer'
> & {
  readonly [SHARED_WARNINGS]?: ValueWarnings | undefined
  /** The clients of a worker's sessions share its hooks. */
  readonly [HOOK_SLOT]?: HookSlot | undefined
  /** Returns the 26 characters that make a consumer's id unique. By default they are a ULID. */
  readonly uniqueId?: (() => string) | undefined
}

export abstract class SendingClient {
  /** The contract's validators, or undefined if the application has no contract. */
  readonly checks: ContractChecks | undefined
  readonly valueWarnings: ValueWarnings | undefined
  readonly #env: Env
  readonly #tracer: ProgramOptions['tracer']
  readonly #sender = new QueueSender((options, fun, ...args) =>
    this.callQueue(options, fun, ...args),
  )
  /** At any time, only this or the sender has collected something, which keeps the order. */
  readonly #submitter = new JobSubmitter({
    call: (options, fun, ...args) => this.callQueue(options, fun, ...args),
    flushMessages: () => this.#sender.flush(),
  })
  readonly #sendToQueue: SendToQueue = (queue, payload, options) => {
    this.#submitter.flush()
    return this.#sender.send(queue, payload, options)
  }
  #queues: QueueManagement | undefined
  #cachedJobs: Jobs | undefined
  #workflows: ClientWorkflows | undefined
  #events: ClientEvents | undefined

  constructor(env: Env, options: ProgramOptions) {
    this.checks = options.contract?.createChecks(env)
    this.valueWarnings =
      options[SHARED_WARNINGS] ??
      new ValueWarnings(
        env.log.scope('client.api'),
        (site, name) => this.checks?.covers(site, name) === true,
      )
    this.#env = env
    this.#tracer = options.tracer
  }

  abstract callWith(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown>

  /**
   * Makes a call whose arguments the client has built itself. A node's own client needs no frame.
   */
  protected callQueue(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    return this.callWith(options, fun, ...args)
  }

  get queues(): QueueManagement {
    this.#queues ??= createQueueManagement(
      (options, fun) => this.callWith(options, fun),
      this.checks,
    )
    return this.#queues
  }

  async send(queue: string, payload: unknown, asked?: SendOptions): Promise<string> {
    checkName('the name of a queue', queue)
    if (asked !== undefined) checkJobOptions('send', asked)
    const options = asked && this.#handedOver(asked)
    this.valueWarnings?.sample('a message for queue', queue, payload)
    if (this.#tracer === undefined && currentScope() === undefined)
      return this.#send(queue, payload, options)
    return this.#asPartOfTrace(queue, options, (given) => this.#send(queue, payload, given))
  }

  /** Without a contract, the options are encoded before the method returns, and need no copy. */
  #handedOver<Options extends SendOptions>(given: Options): Options {
    const options = withPinnedTransaction(given)
    return this.checks === undefined ? options : copyValue(options, KEEP_INSTANCES)
  }

  #send(queue: string, payload: unknown, options: SendOptions | undefined): Promise<string> {
    if (this.checks === undefined) return this.#sendToQueue(queue, payload, options)
    const send = (kept: unknown) => this.#sendToQueue(queue, kept, options)
    return this.checks.sending(queue, payload, send) as Promise<string>
  }

  async submit<R>(queue: string, payload: unknown, options: SubmitOptions = {}): Promise<Job<R>> {
    checkName('the name of a queue', queue)
    checkJobOptions('submit', options)
    this.valueWarnings?.sample('a message for queue', queue, payload)
    const marked = MUST_EXIST in options ? { ...options, [IS_RUN]: true } : options
    const owned = withOwner(this.#handedOver(marked), this.#env.random)
    let isNew: boolean | undefined
    const onAnswer = (answer: boolean | undefined): void => {
      isNew = answer
    }
    const id = await this.#asPartOfTrace(queue, owned, async (given) => {
      const submit = (kept: unknown) => this.#jobs.submit(queue, kept, given, onAnswer)
      return this.checks?.sending(queue, payload, submit) ?? submit(payload)
    })
    return this.#jobs.submitted(queue, id, isNew)
  }

  /**
   * Sends a message as a step of the running function, and with the span's trace in its headers.
   */
  #asPartOfTrace<O extends Pick<SendOptions, 'headers'> | undefined, T>(
    queue: string,
    options: O,
    send: (options: O) => Promise<T>,
  ): Promise<T> {
    const { headers, span } = traceOfSend(this.#tracer, queue, options?.headers)
    const start = () => send(headers === options?.headers ? options : { ...options, headers })
    return inCurrentScope(`send to queue ${queue}`, undefined, () =>
      span === undefined ? start() : endedWith(span, span.within(start)),
    )
  }

  traced<T>(queue: string, send: (headers: SendOptions['headers']) => Promise<T>): Promise<T> {
    const options: SendOptions = {}
    return this.#asPartOfTrace(queue, options, ({ headers }) => send(headers))
  }

  job<R>(queue: string, id: string, owner?: JobOwner): Job<R> {
    return this.#jobs.handle(queue, id, owner)
  }

  get jobs(): JobListing {
    return createJobListing((options, fun) => this.callWith(options, fun))
  }

  get workflows(): ClientWorkflows {
    this.#workflows ??= new ClientWorkflows(this.#env, this)
    return this.#workflows
  }

  get events(): ClientEvents {
    this.#events ??= new ClientEvents(this.#env, this)
    return this.#events
  }

  get #jobs(): Jobs {
    this.#cachedJobs ??= new Jobs(
      this.#env,
      (options, fun) => this.callQueue(options, fun),
      this.#sendToQueue,
      this,
      this.#submitter,
    )
    return this.#cachedJobs
  }

  /** Clients call this before each request, so that it cannot overtake earlier messages. */
  protected flushSends(): void {
    this.#sender.flush()
    this.#submitter.flush()
  }
}
