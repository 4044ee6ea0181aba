/**
 * Decides what becomes of the events that a workflow does not take. They must use up neither the
 * time of the dispatcher nor the room in the queue of events, which all workflows share.
 */
import type { Env } from '../../../core/base/index.ts'
import { commands, logOncePer } from '../../../core/telemetry/index.ts'
import { thrownClassOf, workflowQueue } from '../../../core/wire/index.ts'
import { EVENTS_QUEUE, type ReceivedQueueMessage } from '../../wire/index.ts'
import { retirementAdvice } from '../diagnosis/event-doctor.ts'
import { deliveriesMax } from '../front/config.ts'
import type { Queue } from '../front/queue.ts'
import { BacklogSample } from './backlog-sample.ts'
import type { Delivery } from './event-jobs.ts'
import { WorkflowFullError } from './triggered-runs.ts'

/** If many events of a workflow wait, one of them is retried in each such interval. */
const SPACING_SECONDS = 0.02
const DELAY_SECONDS_MAX = 3_600
const WORKFLOWS_MAX = 1_000
const WARNING_INTERVAL_MS = 600_000

export class EventRetries {
  readonly #env: Env
  readonly #backlog: BacklogSample
  readonly #warnings: ReturnType<typeof logOncePer>
  /** The time of each workflow's latest planned retry, in monotonic seconds. */
  readonly #plannedAt = new Map<string, number>()

  constructor(env: Env) {
    this.#env = env
    this.#backlog = new BacklogSample(env.clock)
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: WARNING_INTERVAL_MS })
  }

  /**
   * Resolves with whether a job that has met this error must leave the queue instead of waiting,
   * and logs why. Rejects with `StorageError`.
   */
  async mustMakeRoom(
    queue: Queue,
    { starts, workflow }: Delivery,
    error: unknown,
  ): Promise<boolean> {
    const isFull = error instanceof WorkflowFullError
    if (!isRefusal(error)) return false
    const fairKey = isFull && error.code === 'key_full' ? starts?.fairKey : undefined
    const isFilling =
      2 * queue.statistics().current_queue_size >= queue.config.max_size &&
      (await this.#backlog.isAmongLargest(queue, { workflow, fairKey }))
    if (isFilling)
      this.#warn(
        workflow,
        `is ${isFull ? 'full' : 'unreachable'}, and ${EVENTS_QUEUE} is half full, so its events fail. Run ${commands.queueRedrive(EVENTS_QUEUE)} to repeat them once it has room`,
      )
    else if (isFull) this.#warn(workflow, 'is full, so its events wait')
    return isFilling
  }

  /**
   * Plans a retry, and returns the seconds until then. They never exceed the age of the event, so a
   * short obstacle causes only a short delay.
   * @param sentAt Unix seconds.
   */
  plan(workflow: string, sentAt: number): number {
    const { clock } = this.#env
    const now = clock.monotonic() / 1000
    const at = Math.max(now, this.#plannedAt.get(workflow) ?? now) + SPACING_SECONDS
    const secondsMax = Math.min(clock.wall() - sentAt, DELAY_SECONDS_MAX)
    if (at - now > secondsMax) return secondsMax
    if (this.#plannedAt.size > WORKFLOWS_MAX) this.#plannedAt.clear()
    this.#plannedAt.set(workflow, at)
    return at - now
  }

  #warn(workflow: string, problem: string): void {
    const text = `workflow '${workflow}' ${problem}. Start workers for it. ${retirementAdvice(workflowQueue(workflow))}`
    this.#warnings.log(text, (more) => this.#env.log.scope('queue').warn(text + more))
  }
}

/** Returns whether the workflow has refused a job that has no retry left. */
export function isLastRefusal(queue: Queue, job: ReceivedQueueMessage, error: unknown): boolean {
  return isRefusal(error) && job.attempt >= deliveriesMax(queue.config, job.options)
}

function isRefusal(error: unknown): boolean {
  return error instanceof WorkflowFullError || classOf(error) === 'QueueUnreachableError'
}

/** Returns the name of an error's class, also if another node has thrown it. */
export function classOf(error: unknown): string {
  return thrownClassOf(error) ?? Object(error).name
}
