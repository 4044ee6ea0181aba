/** What workers leave in their database, kept in memory, for tests in virtual time. */
import { silentLog } from '../../../src/core/base/index.ts'
import type { KeyValue } from '../../../src/core/storage/index.ts'
import { type WorkRow, workflowQueue } from '../../../src/core/wire/index.ts'
import type { LeftQueues } from '../../../src/jobs/storage/index.ts'
import { floorTo } from '../../../src/node/management/work/work-history.ts'
import { storeInterval } from '../../../src/node/management/work/worker-history.ts'
import { type CallRecord, storedCall } from '../../../src/node/management/workers/call-record.ts'
import type { WorkerSource } from '../../../src/node/management/workers/worker-source.ts'
import { row, timed } from '../../support/judge-bench.ts'

const WORKFLOW = 'invoice'
export const QUEUE = workflowQueue(WORKFLOW)
const STEP = { queue: QUEUE, step: 'charge' }

export interface PlayedCall extends Partial<CallRecord> {
  readonly started_at: number
  /** For how long it gives signs of life. */
  readonly seconds?: number
  /** It is killed in {@link STEP}, and stores no measurements. */
  readonly isKilled?: boolean
  readonly rows?: readonly WorkRow[]
}

export class MemoryWorkers implements WorkerSource {
  /** Since when a run has been due in {@link dueIn}, in Unix seconds. */
  dueAt: number | undefined
  dueIn = QUEUE
  /** When another consumer last took a message of it. */
  takenAt: number | null = null
  readonly #calls: { readonly value: string; readonly expiresMs: number }[] = []
  readonly #periods = new Map<string, string>()

  readonly calls = {
    expiringAfter: async (ms: number): Promise<string[]> =>
      this.#calls.filter(({ expiresMs }) => expiresMs > ms).map(({ value }) => value),
  }

  readonly history = {
    read: async (keys: readonly string[] = []): Promise<KeyValue[]> =>
      keys.flatMap((key) => {
        const value = this.#periods.get(key)
        return value === undefined ? [] : { key, value }
      }),
  }

  /** Stores all that a call leaves. By default, the scheduler has made it, and it is idle. */
  async call({ isKilled = false, rows = [], seconds = 0.2, ...given }: PlayedCall): Promise<void> {
    const begun = isKilled || rows.length > 0 ? [STEP] : []
    const call: CallRecord = {
      ...{ id: String(this.#calls.length), name: 'worker', queues: [QUEUE] },
      ...{ is_scheduled: true, for_ms: 50_000, seen_at: given.started_at + seconds },
      ...{ tasks: begun.length, begun, running: isKilled ? [STEP] : [] },
      busy_at: given.started_at,
      ...(!isKilled && { end: {} }),
      ...given,
    }
    this.#calls.push(storedCall(call))
    await this.store(call.seen_at, rows)
  }

  async store(at: number, rows: readonly WorkRow[]): Promise<void> {
    const update = async (key: string, change: (before: string | undefined) => string) =>
      void this.#periods.set(key, change(this.#periods.get(key)))
    const interval = { start: floorTo(at, 10), seconds: 10, rows, resources: [] }
    if (rows.length > 0)
      await storeInterval(silentLog.scope('core.persistence'), { update }, interval)
  }

  async unclaimedWork({ queues }: LeftQueues): ReturnType<WorkerSource['unclaimedWork']> {
    const { dueAt = null, dueIn, takenAt } = this
    return queues.map((queue) =>
      queue === dueIn
        ? { queue, count: dueAt === null ? 0 : 1, dueAt, takenAt, isHeld: false }
        : { queue, count: 0, dueAt: null, takenAt: null, isHeld: false },
    )
  }

  queues: WorkerSource['queues'] = async () => []

  async evidence(): ReturnType<WorkerSource['evidence']> {
    return []
  }
}

export interface Runs {
  readonly good?: number
  readonly failed?: number
  /** The attempts of the step that have failed. By default, each failed run has had four. */
  readonly failedAttempts?: number
  readonly stepMs?: number
  /** For how long the runs have waited for the call. */
  readonly waitedMs?: number
  readonly release?: string
}

/** Returns the measurements of some runs of {@link WORKFLOW}. */
export function rowsOf(runs: Runs): WorkRow[] {
  const { failed = 0, failedAttempts = 4 * failed, good = 0, stepMs = 40, waitedMs = 0 } = runs
  const cell = (failures: number, ms: number, example: string) => ({
    ...timed(good + failures, ms),
    ...(failures > 0 && { failures, errors: { [example]: { count: failures, example } } }),
  })
  const error = 'Error: the account is suspended'
  const ofRun = `step 'charge' failed after 4 attempts: ${error}`
  const labels = { node: 'worker', program: 'shop', ...(runs.release && { release: runs.release }) }
  const handled = { ...labels, operation: 'handle' } as const
  return [
    row('step', `${WORKFLOW}/charge`, cell(failedAttempts, stepMs, error), handled),
    row('message', QUEUE, cell(failed, stepMs + 10, ofRun), handled),
    row('run', WORKFLOW, cell(failed, stepMs + waitedMs, ofRun), labels),
  ].filter(({ cell }) => cell.count > 0)
}
