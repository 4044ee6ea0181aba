/**
 * All that clients and workers can do with messages, jobs and runs. It needs no executor, transport
 * or fabric, so the same code serves a node, and a client or worker that has only the database.
 *
 * The table in wire/queue-operations.ts gives each operation its name and its types. A call of this
 * process enters at {@link JobService.start}, which is the one wrapper for its deadline, trace and
 * measurements. A call over the wire has had these from the executor, and enters at
 * {@link JobService.run}.
 */

import {
  type DeadlineHandle,
  DeadlineQueue,
  type Env,
  errorFrom,
  isThenable,
  NODE_STOPPED_TEXT,
  type Tracer,
} from '../../../core/base/index.ts'
import {
  type Call,
  type CallEnd,
  type Caller,
  type CallLedger,
  Cancellation,
  directSpan,
  ownCall,
  ownCaller,
  RunningCall,
  timeoutError,
} from '../../../core/rpc/calls.ts'
import type { WorkOrigin } from '../../../core/telemetry/index.ts'
import {
  CALL_LABEL,
  CALLER_DISCONNECTED,
  errorLine,
  RawJson,
  RpcError,
  remoteFailure,
} from '../../../core/wire/index.ts'
import {
  type FoundJobs,
  type JobQuery,
  LONG_POLLS,
  type QueueKwargs,
  type QueueOperationName,
  type QueueOutput,
} from '../../wire/index.ts'
import { TriggerTable } from '../events/trigger-table.ts'
import { type JobsOptions, NodeJobs } from '../jobs/node-jobs.ts'
import { searchJobs } from '../jobs/search-jobs.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { type DirectCall, DirectValues } from './direct-values.ts'
import { jobOperations } from './job-operations.ts'
import type { Input, JobServiceDeps, Operation } from './operation.ts'
import { outputOperations } from './output-operations.ts'
import { repairOperations } from './repair-operations.ts'
import { runListOperation } from './run-list-operation.ts'
import { scheduleOperations } from './schedule-operations.ts'
import { sendOperations } from './send-operations.ts'
import { signalOperations } from './signal-operations.ts'
import { stepOperations } from './step-operations.ts'

/** A caller of another cluster needs the right to `queue_send` for these too. */
const FOR_SENDERS: ReadonlySet<QueueOperationName> = new Set([
  'queue_job_fork',
  'queue_job_prepare_start',
  'queue_job_start_or_signal',
  'queue_job_submit',
  'queue_job_submit_many',
  'queue_prepare_send',
  'queue_schedule',
  'queue_schedule_backfill',
  'queue_schedule_pause',
  'queue_schedule_resume',
  'queue_schedule_trigger',
])

const SEARCH_MS = 30_000

/** How a process runs and records its own calls. */
export interface CallContext {
  readonly timeoutMs: number
  /** The work that makes the call. */
  readonly origin?: WorkOrigin | undefined
  readonly tracer?: Tracer | undefined
  readonly ledger?: CallLedger | undefined
}

export class JobService {
  readonly jobs: NodeJobs
  readonly triggers: TriggerTable
  readonly #deps: JobServiceDeps
  readonly #access: QueueAccess
  readonly #caller: Caller
  readonly #operations = new Map<string, Operation>()
  /** Most processes use few of the operations, so these are made on demand. */
  readonly #values = new Map<string, DirectValues>()
  readonly #deadlines: DeadlineQueue<OpenCall>

  constructor(deps: JobServiceDeps, access: QueueAccess, options?: JobsOptions) {
    const { env } = deps.host
    const { clock, timers } = env
    const jobs = new NodeJobs(env, deps.queues, access, options)
    this.jobs = jobs
    this.triggers = new TriggerTable(access)
    this.#deps = deps
    this.#access = access
    this.#caller = ownCaller(access.clusterId)
    this.#deadlines = new DeadlineQueue({ clock, timers, onExpire: (open) => open.expire() })
    this.add([
      ...sendOperations(access, deps),
      ...jobOperations(access, jobs, deps),
      ...outputOperations(access, jobs, deps),
      ...repairOperations(access, jobs, env),
      runListOperation(access, env),
      ...stepOperations(access, jobs, deps.meters),
      ...signalOperations(access, jobs, deps),
      ...scheduleOperations(access, deps.queues, jobs),
    ])
  }

  get operations(): Operation[] {
    return [...this.#operations.values()]
  }

  /** Adds the operations of consumers and limits, which a client that only sends does not load. */
  add(operations: readonly Operation[]): void {
    for (const operation of operations) this.#operations.set(operation.name, operation)
  }

  /** Returns what prepares calls for {@link start}, or undefined if there is no such operation. */
  valuesOf(name: string): DirectValues | undefined {
    const operation = this.#values.has(name) ? undefined : this.#operations.get(name)
    if (operation !== undefined) this.#values.set(name, new DirectValues(operation))
    return this.#values.get(name)
  }

  /** Calls an operation of this service, and rejects with what it throws. */
  async call<Name extends QueueOperationName>(
    name: Name,
    kwargs: QueueKwargs<Name>,
    context: CallContext,
  ): Promise<QueueOutput<Name>> {
    return this.resultOf(
      (this.valuesOf(name) as DirectValues).copy([], kwargs),
      context,
    ) as Promise<QueueOutput<Name>>
  }

  /** Lists the jobs of all queues of the cluster, or of those with one name, for an operator. */
  async search(query: JobQuery, queue?: string): Promise<FoundJobs> {
    const call = ownCall(this.#deps.host.env, this.#caller, 'queue_job_list', SEARCH_MS)
    const all = await this.#access.allQueues(call)
    return searchJobs(
      this.#access,
      all.filter(({ name }) => name === (queue ?? name)),
      call,
      query,
    )
  }

  /** Like {@link start}, for a caller that never abandons its call. */
  async resultOf(direct: DirectCall, context: CallContext): Promise<unknown> {
    const end = await new Promise<CallEnd>((resolve) => this.start(direct, context, resolve))
    if (end.is === 'answered') return end.value
    throw end.error
  }

  /**
   * Starts a call of this process. `respond` gets its end once, possibly before this returns.
   * @returns A function that abandons the call.
   */
  start(direct: DirectCall, context: CallContext, respond: (end: CallEnd) => void): () => void {
    const open = new OpenCall(this.#deps.host.env, this.#caller, direct, context, respond)
    const operation = this.#operations.get(direct.name) as Operation
    const work = () => this.run(operation, direct.input(), open.call)
    try {
      const { span } = open.call
      const answer = span === undefined ? work() : span.within(work)
      if (isThenable(answer)) open.await(answer, this.#deadlines)
      else open.succeed(answer)
    } catch (error) {
      open.end({ is: 'failed', error })
    }
    return () => open.end({ is: 'abandoned', error: new Error(CALLER_DISCONNECTED) })
  }

  /**
   * Checks the caller's rights, and runs an operation once its queue has been found.
   * @returns The answer or a promise of it. The answer of another node is still `RawJson`.
   */
  run(operation: Operation, input: Input, call: Call): unknown {
    if (FOR_SENDERS.has(operation.name)) this.#access.checkSender(call)
    if (!operation.isAboutQueue) return operation.run(input, call)
    const { queue_name: name } = input as { readonly queue_name: string }
    return this.#access.whenFound(name, call, () => operation.run(input, call))
  }

  /** Call this when no call is awaited any more. */
  close(): void {
    this.#deadlines.close()
  }
}

/** One call of this process, from its start to its single end. */
class OpenCall {
  readonly call: RunningCall
  readonly #cancellation = new Cancellation()
  readonly #direct: DirectCall
  readonly #context: CallContext
  readonly #record: ((end: CallEnd) => void) | undefined
  #respond: ((end: CallEnd) => void) | undefined
  #deadlines: DeadlineQueue<OpenCall> | undefined
  #deadline: DeadlineHandle<OpenCall> | undefined

  constructor(
    { clock, random }: Env,
    caller: Caller,
    direct: DirectCall,
    context: CallContext,
    respond: (end: CallEnd) => void,
  ) {
    const { ledger, origin, timeoutMs, tracer } = context
    const fn = { name: direct.name, versionText: '' }
    const id = random.ulid()
    const nowMs = clock.monotonic()
    this.call = new RunningCall(
      id,
      CALL_LABEL,
      caller,
      nowMs + timeoutMs,
      fn,
      this.#cancellation,
      clock.monotonic,
    )
    this.call.origin = origin
    this.call.startedMs = nowMs
    this.call.span = tracer && directSpan(tracer, id, fn.name)
    this.#direct = direct
    this.#context = context
    this.#respond = respond
    this.#record = ledger?.begin(this)
  }

  await(answer: PromiseLike<unknown>, deadlines: DeadlineQueue<OpenCall>): void {
    this.#deadlines = deadlines
    this.#deadline = deadlines.add(this, this.call.deadlineMs)
    answer.then(
      (value) => this.succeed(value),
      (error: unknown) => this.end({ is: 'failed', error }),
    )
  }

  succeed(answer: unknown): void {
    if (this.#respond === undefined) return
    try {
      const isForwarded = answer instanceof RawJson
      const value = isForwarded ? answer.parse() : this.#direct.read(answer)
      const failure = isForwarded ? remoteFailure(value) : undefined
      this.end(
        failure
          ? { is: 'failedElsewhere', error: new RpcError(failure), failure }
          : { is: 'answered', value },
      )
    } catch (error) {
      this.end({ is: 'failed', error })
    }
  }

  expire(): void {
    this.end({ is: 'expired', error: timeoutError(this.#context.timeoutMs) })
  }

  stop(): void {
    this.end({ is: 'failed', error: new Error(NODE_STOPPED_TEXT) })
  }

  end(end: CallEnd): void {
    const respond = this.#respond
    if (respond === undefined) return
    this.#respond = undefined
    if (this.#deadline !== undefined) this.#deadlines?.remove(this.#deadline)
    const { fun, span } = this.call
    // It is normal for a caller to leave a long poll.
    const recorded = end.is === 'abandoned' && LONG_POLLS.includes(fun) ? LEFT_POLL : end
    if (recorded.is !== 'answered') span?.fail(errorLine(recorded.error))
    span?.end()
    if (end.is !== 'abandoned') respond(end)
    this.#record?.(recorded)
    if (end.is !== 'answered') this.#cancellation.abort(errorFrom(end.error))
  }
}

const LEFT_POLL: CallEnd = { is: 'answered', value: undefined }
