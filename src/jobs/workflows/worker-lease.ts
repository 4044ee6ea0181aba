/** Tells the queue of a workflow which triggers this worker has, for as long as it runs. */
import type { Cancel, Env } from '../../core/base/index.ts'
import { ClientClosedError } from '../../core/client/errors.ts'
import type { Consumer } from '../client/consumer-api.ts'
import { type LeaseAnswer, TRIGGER_RENEWAL_MS } from '../wire/browser.ts'
import { isFinalRefusal } from './final-refusal.ts'
import type { RunClient } from './open-step.ts'

const RETRY_MS_MIN = 50
/** A lease that is not ended expires, so a stopping worker does not wait for long. */
const LEAVING_MS = 2_000

/** Clients and nodes stop it like a consumer. */
export class WorkerLease implements Consumer {
  readonly queue: string
  readonly running = 0
  onRenewed: (() => void) | undefined
  readonly #env: Env
  readonly #client: RunClient
  readonly #kwargs: {
    readonly queue_name: string
    readonly worker: string
    readonly triggers: string
  }
  readonly #ended = Promise.withResolvers<void>()
  readonly stopped = this.#ended.promise
  #isStopping = false
  #wasGranted = false
  #failures = 0
  #cancel: Cancel | undefined

  constructor(env: Env, client: RunClient, queue: string, triggers: string) {
    this.queue = queue
    this.#env = env
    this.#client = client
    this.#kwargs = { queue_name: queue, worker: env.random.ulid(), triggers }
  }

  /** Renews the lease now, and goes on doing so. It rejects only if the lease is refused. */
  async renew(): Promise<void> {
    if (this.#isStopping) return
    try {
      const request = {
        kwargs: { ...this.#kwargs, is_renewal: this.#wasGranted },
        idempotent: true,
      }
      const answer = (await this.#client.callWith(request, 'queue_triggers')) as LeaseAnswer
      this.#failures = 0
      this.#wasGranted = true
      if (!answer.is_needed) this.#end()
      if (!this.#isStopping) this.onRenewed?.()
    } catch (error) {
      this.#failures++
      if (error instanceof ClientClosedError) this.#end()
      else if (isFinalRefusal(error)) throw error
    } finally {
      const retryMs = Math.min(TRIGGER_RENEWAL_MS, RETRY_MS_MIN * 2 ** this.#failures)
      if (!this.#isStopping)
        this.#cancel = this.#env.timers.after(
          this.#failures > 0 ? retryMs : TRIGGER_RENEWAL_MS,
          () => void this.renew().catch(() => {}),
        )
    }
  }

  stop(): Promise<void> {
    if (this.#isStopping) return this.stopped
    this.#isStopping = true
    this.#cancel?.()
    const request = { kwargs: { ...this.#kwargs, is_leaving: true }, timeoutMs: LEAVING_MS }
    const end = () => this.#end()
    this.#client.callWith(request, 'queue_triggers').then(end, end)
    return this.stopped
  }

  #end(): void {
    this.#isStopping = true
    this.#ended.resolve()
  }

  leave(): Promise<void> {
    return this.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
