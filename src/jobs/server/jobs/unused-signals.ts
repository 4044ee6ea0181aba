/** Reports the signals that a run has accepted and has not used by its end. */
import type { Env } from '../../../core/base/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import { errorLine, workflowOfQueue } from '../../../core/wire/index.ts'
import { JOB_PARTS } from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  isOpenJob,
  JOB_RELAY_PREFIX,
  type JobState,
  noteUsedSignal,
  type SignalRecord,
  type StepRecord,
} from '../../wire/index.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'

export interface UnusedSignal {
  readonly name: string
  readonly place: number
  /** Whether `startOrSignal` has sent it, so that any run with this id may take it. */
  readonly isStarting: boolean
  readonly characters: number
}

const LOG_INTERVAL_MS = 10_000
const NAMES_LISTED = 5
const REMEDIES: Partial<Record<JobState, string>> = {
  completed:
    '. Check their names, and let the function look for signals as the last thing that it does',
  failed: '. A retry of the run would get them',
}

/** @param onCancelRequest It is called for each ended run that was asked to cancel itself. */
export function reportUnusedSignals(
  env: Pick<Env, 'clock' | 'log'>,
  { jobs, name }: Queue,
  onCancelRequest: (id: string) => Promise<void>,
): void {
  const workflow = workflowOfQueue(name)
  if (workflow === undefined) return
  const log = env.log.scope('queue')
  const warnings = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  const report = async (id: string): Promise<void> => {
    const { hasCancelRequest, unused } = await readSignals(jobs, id)
    if (hasCancelRequest) await onCancelRequest(id)
    const [{ state } = { state: 'unknown' as const }] =
      unused.length > 0 ? await jobs.reports([id]) : []
    // A retry or a new run under the same id may have begun meanwhile.
    if (state === 'unknown' || isOpenJob(state)) return
    const remedy = REMEDIES[state] ?? ''
    warnings.log(name, (more) =>
      log.warn(
        `run ${id} of workflow ${workflow} has ended as ${state} ${withoutUsing(unused)}${remedy}${more}`,
      ),
    )
  }
  jobs.signals.followEnded((id) =>
    report(id).catch((error: unknown) =>
      log.debug(`signals not checked queue=${name} id=${id} ${errorLine(error)}`),
    ),
  )
}

export function withoutUsing(unused: readonly UnusedSignal[]): string {
  const names = [...new Set(unused.map(({ name }) => JSON.stringify(name)))].slice(0, NAMES_LISTED)
  return `without using ${unused.length} of its signals (${names.join(', ')})`
}

/** Returns the signals of senders that no step has used, oldest first. */
export async function unusedSignalsOf(jobs: JobStore, id: string): Promise<UnusedSignal[]> {
  return (await readSignals(jobs, id)).unused
}

async function readSignals(
  jobs: JobStore,
  id: string,
): Promise<{ hasCancelRequest: boolean; unused: UnusedSignal[] }> {
  let hasCancelRequest = false
  const sent: UnusedSignal[] = []
  let place = 0
  for await (const text of numberedParts(jobs, id, JOB_PARTS.signal, 0)) {
    const { name, start } = JSON.parse(text) as SignalRecord
    hasCancelRequest ||= name === CANCEL_SIGNAL
    if (!name.startsWith(JOB_RELAY_PREFIX))
      sent.push({ name, place, isStarting: start !== undefined, characters: text.length })
    place++
  }
  const used = new Set<number>()
  if (sent.length > 0)
    for await (const list of numberedParts(jobs, id, JOB_PARTS.step, 0))
      for (const record of JSON.parse(list) as StepRecord[]) noteUsedSignal(used, record)
  return { hasCancelRequest, unused: sent.filter((one) => !used.has(one.place)) }
}
