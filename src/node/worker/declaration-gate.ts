/**
 * Each instance declares its queues and schedules again. In a preview or a replaced deployment,
 * that must neither fail, nor undo what the current deployment has declared.
 */
import type { Env } from '../../core/base/index.ts'
import type { CallOptions } from '../../core/client/options.ts'
import type { KeyValueStore, Promised } from '../../core/storage/index.ts'
import type { DeclaredQueue, QueueOptions } from '../../jobs/client/management-api.ts'
import { callError, PreviewRefusedError } from '../../jobs/database-client/index.ts'
import type { OwnDeployment } from '../../jobs/server/for-clients.ts'
import { HeldDeclarations } from './held-declarations.ts'

export interface ScheduleCall {
  readonly kwargs: Readonly<Record<string, unknown>>
  readonly options: CallOptions
}

/** The gate uses these members to repeat the held declarations after a rollback. */
interface GatedWorker {
  readonly isCalledByWork: boolean
  callWith(options: CallOptions, fun: string): Promise<unknown>
  declareQueue(queue: string, options?: QueueOptions): Promise<unknown>
}

const CHANGES_SCHEDULE = /^queue_(?:un)?schedule/
const DECLARES_SCHEDULE = /^queue_(?:un)?schedule$/
const SENDS = /^queue_(?:(?:send|job_submit)(?:_many)?|job_start_or_signal|event_send)$/

const REASONS = {
  replaced: 'another deployment has replaced this one',
  preview: 'this deployment is a preview, and the database may be that of production',
}

export class DeclarationGate {
  readonly held: HeldDeclarations
  /** A framework can tell the code that each instance runs at its start from that of a request. */
  isInSetup: (() => boolean) | undefined
  readonly #clock: Env['clock']
  readonly #own: OwnDeployment
  readonly #worker: GatedWorker
  /** A preview that may not work on the database goes on as a client. */
  #refusal: PreviewRefusedError | undefined
  /** The calls of `schedule` and `unschedule` that belong to the set-up of this instance. */
  readonly #setupCalls = new WeakSet<CallOptions>()
  /** Without a framework, the first `work`, send or start marks the end of that set-up. */
  #hasServed = false

  constructor({ clock, log }: Env, own: OwnDeployment, worker: GatedWorker) {
    this.held = new HeldDeclarations(log.scope('server'))
    this.#clock = clock
    this.#own = own
    this.#worker = worker
  }

  get isRefused(): boolean {
    return this.#refusal !== undefined
  }

  endSetup(): void {
    this.#hasServed = true
  }

  noteCall(fun: string, options: CallOptions): void {
    if (!this.#hasServed) this.#hasServed = SENDS.test(fun)
    if (DECLARES_SCHEDULE.test(fun) && this.#isSettingUp) this.#setupCalls.add(options)
  }

  /** @throws The error itself, unless it is the refusal of a preview. */
  noteRefusal(error: unknown): void {
    if (!(error instanceof PreviewRefusedError)) throw error
    this.#refusal = error
    this.#own.warnOnce('refused', error.message)
  }

  async answerDeclaration(
    queue: string,
    options: QueueOptions | undefined,
    declaring: Promise<DeclaredQueue | 'replaced'>,
  ): Promise<DeclaredQueue> {
    const answer = await declaring.catch((error: unknown) => {
      if (!this.#mayBeSetup) throw error
      this.noteRefusal(error)
      return 'preview' as const
    })
    const subject = `the options of queue '${queue}'`
    if (answer === 'replaced')
      this.held.hold(subject, () => this.#worker.declareQueue(queue, options))
    else this.held.forget(subject)
    if (typeof answer !== 'string') return answer
    return { status: 'deferred', changes: {}, reason: REASONS[answer] }
  }

  /** Resolves with undefined if the call may go ahead. */
  answerInstead(
    fun: string,
    call: ScheduleCall,
    keys: Promised<KeyValueStore>,
  ): Promise<object | undefined> | undefined {
    return CHANGES_SCHEDULE.test(fun) ? this.#answerSchedule(fun, call, keys) : undefined
  }

  async #answerSchedule(
    fun: string,
    { kwargs, options }: ScheduleCall,
    keys: Promised<KeyValueStore>,
  ): Promise<object | undefined> {
    const declares = DECLARES_SCHEDULE.test(fun)
    const unchanged = { due_at: this.#clock.wall(), unscheduled: false }
    if (this.#refusal !== undefined) {
      if (declares && this.#mayBeSetup) return unchanged
      throw this.#refusal
    }
    const subject = `schedule '${kwargs.schedule_name}' of queue '${kwargs.queue_name}'`
    if (declares) this.held.forget(subject)
    if (!this.#setupCalls.has(options)) return undefined
    const isReplaced = await this.#own.isReplacedAt(`${kwargs.queue_name}`, keys).catch((error) => {
      throw callError(error, 'lookup')
    })
    if (!isReplaced) return undefined
    this.#own.warnOfReplacement()
    const repeated = { kwargs }
    this.#setupCalls.add(repeated)
    this.held.hold(subject, () => this.#worker.callWith(repeated, fun))
    return unchanged
  }

  get #mayBeSetup(): boolean {
    return !this.#worker.isCalledByWork && this.isInSetup?.() !== false
  }

  get #isSettingUp(): boolean {
    return this.#mayBeSetup && (this.isInSetup !== undefined || !this.#hasServed)
  }
}
