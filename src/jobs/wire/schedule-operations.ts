/** The entries of `QUEUE_OPERATIONS` that control a schedule which exists. */
import {
  local_only,
  nullable,
  optional,
  output,
  type QueueOperation,
  queue_name,
  required,
} from './queue-parameters.ts'

/** The most times that one backfill may cover. */
export const BACKFILL_TIMES_MAX = 1_000

export interface ScheduledJob {
  readonly job_id: string
  /** The time for which the job runs, in Unix milliseconds. */
  readonly due_ms: number
  readonly is_new: boolean
}

const schedule = { queue_name, schedule_name: required<string>('str', 'name of the schedule') }

export const SCHEDULE_OPERATIONS = {
  queue_schedule_pause: {
    summary: 'Makes a schedule skip its times until it is resumed.',
    input: { ...schedule, local_only },
    output: output<{ readonly changed: boolean }>(),
  },
  queue_schedule_resume: {
    summary: 'Lets a paused schedule fire again, from its next time on.',
    input: { ...schedule, local_only },
    output: output<{ readonly changed: boolean }>(),
  },
  queue_schedule_trigger: {
    summary: 'Starts one run of the schedule of a workflow now.',
    input: {
      ...schedule,
      job_id: nullable<string>('str', 'id of the run; default: a new id'),
      local_only,
    },
    output: output<Omit<ScheduledJob, 'due_ms'>>(),
  },
  queue_schedule_backfill: {
    summary: 'Starts a run for each past time of the schedule of a workflow that has none.',
    input: {
      ...schedule,
      from_ms: required<number>('float', 'the earliest time, in Unix milliseconds'),
      to_ms: nullable<number>('float', 'the latest time, in Unix milliseconds; default: now'),
      allow_repeats: optional<boolean>('bool', 'also times whose runs may be pruned', false),
      local_only,
    },
    output: output<{ readonly jobs: readonly ScheduledJob[] }>(),
  },
} as const satisfies Readonly<Record<string, QueueOperation>>
