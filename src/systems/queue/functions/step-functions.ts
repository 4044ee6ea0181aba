/** The functions with which workers store the steps of jobs, and with which jobs are signalled. */
import type { Call } from '../../../rpc/index.ts'
import {
  encodeJson,
  JOB_RESULT_CHARACTERS_MAX,
  JOB_STEPS_MAX,
  type JobHistoryPage,
  RawJson,
  type StepRecord,
} from '../../../wire/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import { isMessageId } from '../core/config.ts'
import { JobArgumentError } from '../jobs/job-errors.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { MessageMeters } from '../observability/message-meters.ts'
import { consumer, declare, localOnly, maxBytes, name, optional } from './function-parts.ts'
import type { QueueAccess } from './queue-access.ts'
import { queueFunction } from './queue-function.ts'

const NAME_CHARACTERS_MAX = 255
/** Bounds the places of parts, whose names have eight digits. */
const PLACE_MAX = 10_000_000
/** The end of the year 9999. */
const LATEST_SECONDS = 253_402_300_799
const claim = { job_id: 'str', subscriber_id: consumer, attempt: 'int' } as const

export function stepFunctions(
  access: QueueAccess,
  jobs: NodeJobs,
  meters: MessageMeters | undefined,
): SystemFunction[] {
  return [
    queueFunction(
      access,
      'queue_job_history',
      'Reads the stored steps and signals of a job, as many as fit in one answer.',
      {
        job_id: 'str',
        steps: optional('int', 'the number of lists of steps to skip', 0),
        signals: optional('int', 'the number of signals to skip', 0),
        max_bytes: maxBytes,
      },
      async (queue, _call, id: string, steps: number, signals: number, bytesMax: number) => {
        checkPlaces(queue.name, id, { steps, signals })
        return fitting(await queue.jobs.steps.history(id, steps, signals), bytesMax)
      },
    ),
    queueFunction(
      access,
      'queue_job_step',
      'Stores steps of a job. It stores nothing unless the attempt is still in flight.',
      {
        ...claim,
        place: { type: 'int', doc: 'the number of lists that the job already has' },
        records: { type: 'str', doc: 'a JSON list of records' },
      },
      async (
        queue,
        _call,
        id: string,
        by: string,
        attempt: number,
        place: number,
        text: string,
      ) => {
        checkPlaces(queue.name, id, { place, attempt })
        const records = recordsIn(queue.name, text)
        const stored = await queue.jobs.steps.append({ id, consumer: by, attempt }, place, text)
        if (stored) for (const record of records) meters?.stepEnded(queue.name, id, by, record)
        return { stored }
      },
    ),
    queueFunction(
      access,
      'queue_job_suspend',
      'Ends an attempt without counting it. The job waits for a time or for a signal.',
      {
        ...claim,
        signals: { type: 'int', doc: 'the number of signals that the consumer has read' },
        wake_at: optional('float | None', 'Unix seconds; null waits only for a signal'),
      },
      async (
        queue,
        _,
        id: string,
        by: string,
        attempt: number,
        signals: number,
        at: number | null,
      ) => {
        checkPlaces(queue.name, id, { signals, attempt })
        const wakeAt = at === null || at > LATEST_SECONDS ? null : Math.max(0, at)
        const claimed = { id, consumer: by, attempt }
        return { outcome: await queue.jobs.steps.suspend(claimed, signals, wakeAt) }
      },
    ),
    signalFunction(jobs),
  ]
}

function signalFunction(jobs: NodeJobs): SystemFunction {
  return declare(
    'queue_job_signal',
    'Sends a signal to a run of a workflow, which keeps it until it waits for it.',
    'dict',
    {
      queue_name: name,
      job_id: 'str',
      name: { type: 'str', doc: 'the name that the run waits for' },
      value: optional('Any', `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON`),
      signal_id: optional('str | None', 'a run takes one signal under each id'),
      local_only: localOnly,
    },
    (
      call: Call,
      queueName: string,
      id: string,
      signalName: string,
      given: unknown,
      key: string | null,
      isLocal: boolean,
    ) => {
      const value = encodeJson(given)
      const refuse = (argument: string, wanted: string) =>
        new JobArgumentError(queueName, argument, wanted)
      if (signalName === '' || signalName.length > NAME_CHARACTERS_MAX)
        throw refuse('the name of a signal', `a text of 1 to ${NAME_CHARACTERS_MAX} characters`)
      if (value.length > JOB_RESULT_CHARACTERS_MAX)
        throw refuse('a signal', `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON`)
      if (key !== null && !isMessageId(key))
        throw refuse('signal_id', '1 to 128 visible ASCII characters')
      const kwargs = { name: signalName, value: new RawJson(value), signal_id: key }
      return jobs.at({ queueName, id, isLocal }, call, kwargs, async ({ jobs: { steps } }) => {
        const state = await steps.signal(id, { key: key ?? jobs.newId(), name: signalName, value })
        if (state === 'full') throw refuse('the signals of one job', `at most ${JOB_STEPS_MAX}`)
        return { state }
      })
    },
    { raw: true },
  )
}

/** @throws JobArgumentError */
function checkPlaces(queue: string, id: string, places: Readonly<Record<string, number>>): void {
  if (!isMessageId(id)) throw new JobArgumentError(queue, 'job_id', 'the id of a job')
  for (const [argument, place] of Object.entries(places))
    if (!(place >= 0 && place <= PLACE_MAX))
      throw new JobArgumentError(queue, argument, `a number from 0 to ${PLACE_MAX}`)
}

/** @throws JobArgumentError */
function recordsIn(queue: string, text: string): StepRecord[] {
  try {
    const records = JSON.parse(text) as StepRecord[]
    const isValid = ({ at, name: step, started_at }: StepRecord) =>
      typeof step === 'string' && Number.isFinite(at) && Number.isFinite(started_at)
    if (records.every(isValid)) return records
  } catch {
    // Text that is not a list of objects gets the same error as a list of wrong ones.
  }
  throw new JobArgumentError(
    queue,
    'records',
    'a JSON list of objects with name, started_at and at',
  )
}

/** Keeps the signals, then the steps, that fit in an answer, and at least one of them. */
function fitting(page: JobHistoryPage, bytesMax: number): JobHistoryPage {
  let bytes = 0
  const end = [...page.signals, ...page.steps].findIndex((text, at) => {
    bytes += Buffer.byteLength(JSON.stringify(text)) + 1
    return bytes > bytesMax && at > 0
  })
  if (end === -1) return page
  const steps = page.steps.slice(0, Math.max(0, end - page.signals.length))
  return { ...page, signals: page.signals.slice(0, end), steps, is_complete: false }
}
