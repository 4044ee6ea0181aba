/**
 * Reports the lowering of a limit as a change, so that the problem of the waiting runs names it.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { WorkTable } from '../../../core/telemetry/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import type { StepLimit } from '../../wire/index.ts'

interface Lowering {
  readonly summary: string
  readonly atMs: number
  /** The queues for which it has been reported. */
  readonly queues: Set<string>
}

/** During a deploy, old and new workers take turns at setting the numbers. That is one change. */
const REMEMBERED_MS = 120_000
const LIMITS_MAX = 100
const QUEUES_MAX = 20

export class LoweredLimits {
  readonly #clock: Clock
  readonly #work: WorkTable
  readonly #recent = new Map<string, Lowering>()
  /** For each limit that was raised lately, the lowering that would only undo that. */
  readonly #raised = new Map<string, { readonly undoing: string; readonly atMs: number }>()

  constructor(clock: Clock, work: WorkTable) {
    this.#clock = clock
    this.#work = work
  }

  /** @param queues The queues whose steps have just asked for a permit. */
  note(before: StepLimit | undefined, limit: StepLimit, queues: readonly string[]): void {
    const nowMs = this.#clock.monotonic()
    for (const known of [this.#recent, this.#raised])
      for (const [name, { atMs }] of known) if (nowMs - atMs > REMEMBERED_MS) known.delete(name)
    const summary = before && this.#loweringOf(before, limit, nowMs)
    const isNew = summary !== undefined && summary !== this.#recent.get(limit.name)?.summary
    if (isNew && this.#recent.size < LIMITS_MAX)
      this.#recent.set(limit.name, { summary, atMs: nowMs, queues: new Set() })
    const lowering = this.#recent.get(limit.name)
    if (lowering === undefined) return
    // A limit does not know which workflows share it until they ask.
    for (const queue of queues) {
      if (lowering.queues.has(queue) || lowering.queues.size >= QUEUES_MAX) continue
      lowering.queues.add(queue)
      const subjects = [
        { kind: 'run', name: workflowOfQueue(queue) ?? queue },
        { kind: 'message', name: queue },
      ] as const
      this.#work.changed({ kind: 'setting', summary: lowering.summary, subjects, labels: {} })
    }
  }

  /** While a deploy raises a limit, each old worker sets the old numbers again. */
  #loweringOf(before: StepLimit, limit: StepLimit, nowMs: number): string | undefined {
    const { name } = limit
    const summary = loweringText(before, limit)
    if (summary !== undefined)
      return summary === this.#raised.get(name)?.undoing ? undefined : summary
    const undoing = loweringText(limit, before)
    const isRaise = undoing !== undefined && undoing !== this.#recent.get(name)?.summary
    if (isRaise && (this.#raised.has(name) || this.#raised.size < LIMITS_MAX))
      this.#raised.set(name, { undoing, atMs: nowMs })
    return undefined
  }
}

function loweringText(before: StepLimit, limit: StepLimit): string | undefined {
  const lowered = (['concurrency', 'perSecond'] as const)
    .filter(
      (option) =>
        (limit[option] ?? Number.POSITIVE_INFINITY) < (before[option] ?? Number.POSITIVE_INFINITY),
    )
    .map((option) => `${option} ${before[option] ?? 'unlimited'} to ${limit[option]}`)
  if (lowered.length === 0) return undefined
  return `limit '${limit.name}' was lowered from ${lowered.join(', and from ')}`
}
