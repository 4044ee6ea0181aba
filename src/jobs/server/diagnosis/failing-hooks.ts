/**
 * Reports an `onFailed` or `onCancelled` that never returns normally. A worker tells the queue
 * nothing when its hook throws or its process ends, so the sign is that the queue hands out the
 * same failure again and again.
 */
import type { Clock } from '../../../core/base/index.ts'
import {
  commands,
  duration,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { JOB_FAILURE_LEASE_SECONDS } from '../../wire/index.ts'

const { listOf, number, optional, record, text, time } = factsOf

/** The failure of a queue that has been handed out most often. */
const failingHook = record({ queue: text, job: text, times: number, since: time })
type FailingHook = FactsOf<typeof failingHook>

export const failingHookFacts = { failing_hooks: optional(listOf(failingHook)) }

export interface FailingHookFacts {
  readonly failing_hooks?: readonly FailingHook[]
}

/** A second delivery may follow a deploy or a short outage. */
const TIMES_MIN = 3
/** Other replicas hand the failure out too, so this one may miss a few turns. */
const KEPT_MS = 4 * JOB_FAILURE_LEASE_SECONDS * 1000
const FAILURES_MAX = 1_000

export class FailingHooks {
  readonly #clock: Clock
  readonly #open = new Map<string, { readonly hook: FailingHook; readonly atMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  handedOut(queue: string, job: string, receipt: string): void {
    const key = JSON.stringify([queue, job, receipt])
    const { since = this.#clock.wall(), times = 0 } = this.#open.get(key)?.hook ?? {}
    if (this.#open.size >= FAILURES_MAX) this.#forgetOld()
    // When the table is full, the failures in it are enough to show the fault.
    if (times === 0 && this.#open.size >= FAILURES_MAX) return
    const hook = { queue, job, times: times + 1, since }
    this.#open.set(key, { hook, atMs: this.#clock.monotonic() })
  }

  handled(queue: string, job: string, receipt: string): void {
    this.#open.delete(JSON.stringify([queue, job, receipt]))
  }

  facts(): FailingHookFacts {
    this.#forgetOld()
    const worst = new Map<string, FailingHook>()
    for (const { hook } of this.#open.values())
      if (hook.times > (worst.get(hook.queue)?.times ?? TIMES_MIN - 1)) worst.set(hook.queue, hook)
    return worst.size === 0 ? {} : { failing_hooks: [...worst.values()] }
  }

  #forgetOld(): void {
    for (const [key, { atMs }] of this.#open)
      if (this.#clock.monotonic() - atMs > KEPT_MS) this.#open.delete(key)
  }
}

export const hookFailing = rule({
  code: 'failure_hook_failing',
  find: (exam: Examination<FailingHookFacts>) =>
    exam.nodes.flatMap((by) =>
      (by.failing_hooks ?? []).map((hook) => ({ ...hook, by, node: by.node_id })),
    ),
  severity: 'warning',
  place: ({ by }) => by.cluster_id,
  subject: ({ queue }) => queue,
  subjects: ({ by, queue }) => [subjects.queue(by.cluster_id, queue)],
  since: ({ since }) => since,
  summary: ({ job, queue }) => {
    const workflow = workflowOfQueue(queue)
    return workflow === undefined
      ? `The onFailed hook of queue '${queue}' keeps failing for job ${job}.`
      : `The onFailed or onCancelled hook of workflow '${workflow}' keeps failing for run ${job}.`
  },
  evidence: ({ by, job, since, times }) => [
    `${by.node_id}: has handed out the end of ${job} ${times} times in ${duration(by.wall_clock - since)}, and no hook has returned`,
  ],
  remedy: `Fix the hook. The worker passes its error to onError, or logs it. The hook is called again every ${JOB_FAILURE_LEASE_SECONDS} seconds.`,
  command: ({ by, job, queue }) => commands.jobShow(`${by.cluster_id}/${queue}`, job),
})
