/** The operations that erase runs, jobs and messages. */
import type { Erased } from './erasure.ts'
import {
  local_only,
  nullable,
  optional,
  output,
  type QueueOperation,
  queue_name,
  required,
} from './queue-parameters.ts'

export interface ErasureAnswer {
  readonly erasure_id: string
  /** It is null while the erasure runs. The caller then repeats its call with `erasure_id`. */
  readonly erased: Erased | null
}

export const ERASURE_OPERATIONS = {
  queue_erase: {
    summary: 'Cancels and deletes everything with these tags, or one job, with all descendants.',
    input: {
      tags: nullable<object>('dict', 'erase what has all of these tags'),
      job: nullable<object>('dict', 'erase this job, given by queue_name and job_id'),
      cleanup_ms: nullable<number>('float', 'how long cancelled runs may clean up; default 10,000'),
      dry_run: optional<boolean>('bool', 'change nothing, and only count', false),
      by: nullable<string>('str', 'who has asked for it, for the audit log'),
      erasure_id: nullable<string>('str', 'from an answer whose erased was null'),
    },
    output: output<ErasureAnswer>(),
  },
  queue_erase_step: {
    summary: 'For other nodes: does one step of an erasure in one queue.',
    input: {
      queue_name,
      step: required<string>('str'),
      input: required<object>('dict'),
      local_only,
    },
    output: output<unknown>('Any'),
    runsWhereItArrives: true,
  },
} as const satisfies Readonly<Record<string, QueueOperation>>
