/**
 * Says what stored messages, jobs and runs wait for, and who has their slots and limits. A queue
 * may have millions, so each group of them is reported by its oldest member. Any other job is read
 * only when a chain has reached it.
 */
import { foldIds, mapConcurrently } from '../../../core/base/index.ts'
import {
  type Activity,
  jobOfWaitId,
  type OpenWait,
  type WaitReport,
  type WaitSource,
  waitIds,
} from '../../../core/telemetry/index.ts'
import {
  jobWaitReason,
  WAIT_FOR_HANDLER,
  WAIT_FOR_RESUME,
  WAIT_FOR_RETRY,
  WAIT_FOR_STEP,
  workflowOfQueue,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { isOpenJob, type JobReference, type JobState, type LimitStatus } from '../../wire/index.ts'
import { openWaits, waitsForConsumer } from '../front/counts/open-work.ts'
import { awaitsSignal } from '../front/jobs/run-waits.ts'
import type { StoredJob } from '../front/jobs/stored-job.ts'
import type { Queue } from '../front/queue.ts'
import { openSteps } from './step-history.ts'

interface StoredWaitsDeps {
  readonly isShared: boolean
  readonly queues: { list(): readonly Queue[]; get(name: string): Queue | undefined }
  readonly limits: { list(): Promise<readonly LimitStatus[]> }
}

type AwaitedThing = Omit<OpenWait, 'ms'>

const GROUPS_MAX = 8
const AWAITED_JOBS_MAX = 100
const AWAITED_QUEUES_MAX = 10
/** A sample is spread over the newest suspended jobs that are old enough to be stuck. */
const SAMPLE = { size: 8, scanned: 1_000, ageMsMin: 10_000 }
/** The statements of a look must leave connections for the node's work. */
const READS_AT_ONCE = 4
const LIMIT_ID = 'limit '
const SLOT = {
  kind: 'slot',
  text: 'a slot of the same key',
  held_by: 'That slot is held by',
  if_normal: 'raise maxOpenPerKey',
}
const REPLACED_RUN = {
  kind: 'replaced_run',
  text: 'the end of a run with the same replace key',
  held_by: 'That key is held by',
}

export class StoredWaits implements WaitSource {
  readonly isShared: boolean
  readonly #deps: StoredWaitsDeps

  constructor(deps: StoredWaitsDeps) {
    this.isShared = deps.isShared
    this.#deps = deps
  }

  report(report: WaitReport): Promise<void> {
    return readAll(report, this.#deps.queues.list(), (queue) => reportGroups(report, queue))
  }

  async lookUp(report: WaitReport, ids: readonly string[]): Promise<void> {
    if (ids.some((id) => id.startsWith(LIMIT_ID)))
      for (const limit of await this.#deps.limits.list())
        if (ids.includes(LIMIT_ID + limit.name)) reportPermits(report, limit)
    const sampled = this.#deps.queues
      .list()
      .filter(({ name }) => ids.includes(waitIds.sample(name)))
    await readAll(report, sampled, (queue) => reportSample(report, queue))
    await readAll(report, ids, (id) => this.#reportJob(report, id))
  }

  async #reportJob(report: WaitReport, id: string): Promise<void> {
    const job = jobOfWaitId(id)
    const queue = job && this.#deps.queues.get(job.queue)
    const stored = job && (await queue?.encryption.storedInTime(job.id))
    if (job === undefined || queue === undefined || stored === undefined) return
    if (!isOpenJob(stored.state as JobState)) return
    const attempt = stored.attemptLog.at(-1)
    const isRunning = stored.state === 'running'
    const sinceMs = isRunning && attempt ? 1000 * attempt.started_at : stored.sinceMs
    const ms = Math.max(0, 1000 * report.at - sinceMs)
    report.add({
      ...{ ...subjectOf(queue), id, job, ms, holds: [] },
      waits: isRunning
        ? []
        : (await awaitedBy(report, queue, stored)).map((one) => ({ ...one, ms })),
      ...(isRunning && { state: `running in ${attempt?.worker ?? 'a client'}` }),
    })
  }
}

/** A queue that fails does not hide the others, and no read begins after the report is over. */
async function readAll<T>(
  report: WaitReport,
  all: readonly T[],
  read: (one: T) => Promise<void>,
): Promise<void> {
  await mapConcurrently(all, READS_AT_ONCE, async (one) => {
    if (!report.isOver) await read(one).catch(() => report.markPartial())
  })
}

async function reportGroups(report: WaitReport, queue: Queue): Promise<void> {
  const groups = openWaits(queue, await queue.openGroups()).slice(0, GROUPS_MAX)
  for (const { count, id, oldestMs: ms = 0, reason, wait } of groups) {
    const job = id === undefined ? {} : { job: { queue: queue.name, id } }
    const group = { ...subjectOf(queue), ...job, count, reason, ms, holds: [] }
    if (reason === WAIT_FOR_HANDLER || reason === WAIT_FOR_STEP) {
      // Handlers that run in the process of a node take the place of this group.
      const state = 'running in a client'
      report.add({ ...group, id: waitIds.consumers(queue.name), waits: [], state })
      continue
    }
    const stored = id === undefined ? undefined : await queue.encryption.storedInTime(id)
    const ofGroup = waitsForConsumer(reason) ? consumersOf(queue) : asStored(reason, wait)
    const isHeldBack = stored?.state === 'suspended' || stored?.state === 'blocked'
    const awaited = isHeldBack ? await awaitedBy(report, queue, stored) : [ofGroup]
    report.add({ ...group, waits: awaited.map((one) => ({ ...one, ms })) })
  }
}

async function reportSample(report: WaitReport, { jobs, name }: Queue): Promise<void> {
  const before = { id: '', submittedMs: Math.floor(1000 * report.at - SAMPLE.ageMsMin) }
  const all = await jobs.scan({ states: ['suspended'], before, sinceMs: 0, max: SAMPLE.scanned })
  const step = Math.ceil(all.length / SAMPLE.size)
  for (const [at, { id }] of all.entries())
    if (at % step === step >> 1) report.relay(waitIds.sample(name), waitIds.job(name, id))
}

/** The holders of permits are not in the way of a step that waits for the rate or a pause. */
function reportPermits(report: WaitReport, limit: LimitStatus): void {
  const { concurrency = Number.POSITIVE_INFINITY, holders, name, pausedMs, permits } = limit
  if (permits < concurrency || pausedMs > 0) return
  for (const { run, workflow } of holders)
    report.relay(LIMIT_ID + name, waitIds.job(workflowQueue(workflow), run))
}

/** The first wait is the one under which the job is counted. */
async function awaitedBy(
  report: WaitReport,
  queue: Queue,
  job: StoredJob,
): Promise<AwaitedThing[]> {
  const { jobs, name } = queue
  const behind = (others: readonly JobReference[], awaited: AwaitedThing): AwaitedThing => {
    const on = `${awaited.text} for ${waitIds.job(name, job.id)}`
    for (const { job_id, queue_name } of others.slice(0, AWAITED_JOBS_MAX))
      report.relay(on, waitIds.job(queue_name, job_id))
    return { ...awaited, on }
  }
  if (job.state === 'waiting') return [awaitedInQueue(queue, job)]
  if (job.state === 'blocked')
    return [behind((await jobs.reports([job.id]))[0]?.waits_for ?? [], withoutHolder('other jobs'))]
  const { kind, reason = 'a signal, a job or a timer' } = job.wait ?? {}
  if (kind === 'slot') {
    const wait = await jobs.slots.slotWaitOf(job.id)
    if (wait?.dueMs != null) return [withoutHolder('the end of a delay')]
    const holders = (wait?.holders ?? []).map((job_id) => ({ queue_name: name, job_id }))
    return [behind(holders, { name, ...(wait?.hasRivals ? REPLACED_RUN : SLOT) })]
  }
  if (kind !== 'job' && kind !== 'limit') return [asStored(reason, job.wait)]
  const steps = await openSteps(jobs, job.id)
  const limit = steps.find((step) => step.limit !== undefined)?.limit?.name
  if (kind === 'limit' && limit !== undefined) return [permitsOf(limit, reason)]
  const children = Map.groupBy(
    steps.flatMap((step) => step.job ?? []),
    ({ queue_name }) => jobWaitReason(foldIds(queue_name)),
  )
  return [...new Set([reason, ...children.keys()])]
    .slice(0, AWAITED_QUEUES_MAX)
    .map((text) => behind(children.get(text) ?? [], withoutHolder(text)))
}

function permitsOf(limit: string, text: string): AwaitedThing {
  return {
    ...{ kind: 'limit', name: limit, on: LIMIT_ID + limit },
    ...{ text, held_by: 'Its permits are held by' },
    if_normal: 'raise the concurrency of the limit',
  }
}

/** The record of a job does not say whether its message is ready, so only a plain one counts. */
function awaitedInQueue(queue: Queue, { attemptLog, message }: StoredJob): AwaitedThing {
  if (queue.isPaused) return withoutHolder(WAIT_FOR_RESUME, 'turn')
  if (attemptLog.at(-1)?.error) return withoutHolder(WAIT_FOR_RETRY, 'turn')
  const { delay_seconds, order_key } = message?.options ?? {}
  return delay_seconds || order_key
    ? withoutHolder('its turn in the queue', 'turn')
    : consumersOf(queue)
}

function consumersOf(queue: Queue): AwaitedThing {
  const { kind, name } = subjectOf(queue)
  const [consumer, noun] = kind === 'run' ? ['worker', 'workflow'] : ['consumer', 'queue']
  return {
    ...{ kind: 'consumer', name, on: waitIds.consumers(queue.name) },
    text: `a ${consumer} of ${noun} '${name}'`,
    held_by: `The ${consumer}s are busy with`,
    if_normal: `raise the concurrency or add ${consumer}s`,
    remedy: `Check that a ${consumer} of ${noun} '${name}' is running.`,
  }
}

function asStored(reason: string, wait: StoredJob['wait']): AwaitedThing {
  return awaitsSignal(wait) ? { kind: 'stored', name: reason, text: reason } : withoutHolder(reason)
}

/** A timer, a retry, a rate or a pause ends as planned, or has a finding of its own. */
function withoutHolder(reason: string, kind = 'stored'): AwaitedThing {
  return { kind, name: reason, text: reason, is_fault: false }
}

function subjectOf({ name }: Queue): Pick<Activity, 'kind' | 'name'> {
  const workflow = workflowOfQueue(name)
  return workflow === undefined ? { kind: 'message', name } : { kind: 'run', name: workflow }
}
