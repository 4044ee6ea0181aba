/**
 * A worker is absent between its calls, so a node sees its queues without a consumer, and their
 * work waiting. That is no fault, unless the judge of workers finds one in those calls.
 */
import { type Finding, faults } from '../../../core/telemetry/index.ts'
import { WAIT_FOR_WORKER, type WorkerRow, workflowQueue } from '../../../core/wire/index.ts'

/** A call whose `nextDueAt` is no later than this after its end has left work behind. */
const LEFT_SECONDS = 1
const OF_CONSUMERS: ReadonlySet<string> = new Set([
  ...['queue_unattended', 'queue_unacknowledged', 'queue_failing'],
  ...['queue_full', 'queue_filling', 'queue_dead_letters'],
])

/** Returns the workers in whose calls the judge has found no fault. */
export function calledInTime(workers: readonly WorkerRow[]): WorkerRow[] {
  return workers.filter(({ fault_codes }) => fault_codes === undefined)
}

/** Removes a node's findings about the work that only waits for the next call of these workers. */
export function withoutWaitsForCalls(
  own: readonly Finding[],
  called: readonly WorkerRow[],
): Finding[] {
  const emptied = new Set(called.filter(keepsUp).flatMap(({ queues }) => queues))
  return own.filter((finding) => !emptied.has(queueOfLine(finding) ?? ''))
}

/** Lets a fault in the calls of a worker explain what the rules of its queues have found. */
export function withWorkerAsCause(finding: Finding, clusterId: string): Finding {
  const { code, effects = [], subject } = finding
  if (!OF_CONSUMERS.has(code)) return finding
  return { ...finding, effects: [...effects, faults.workerFailing(clusterId, subject)] }
}

function keepsUp({ calls, next_due_at: dueAt }: WorkerRow): boolean {
  const last = calls.find(({ state }) => state !== 'running')
  if (last?.state !== 'returned') return false
  return dueAt === null || dueAt > last.started_at + last.seconds + LEFT_SECONDS
}

/** Returns the queue whose work a finding shows to be waiting for a consumer. */
function queueOfLine({ cases, code, subject, work }: Finding): string | undefined {
  if (code !== 'work_stuck') return undefined
  if (work?.kind === 'message') return subject
  return work?.kind === 'run' && cases?.wait === WAIT_FOR_WORKER
    ? workflowQueue(subject)
    : undefined
}
