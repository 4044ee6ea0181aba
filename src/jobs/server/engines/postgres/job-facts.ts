/** PostgreSQL keeps some facts of a job in columns. A client states them in the job's headers. */

import { storableText } from '../../../../core/storage/index.ts'
import { ownerOfJob } from '../../../../core/wire/index.ts'
import type { PostgresJobFacts } from '../../../storage/index.ts'
import {
  JOB_WAITER_HEADER,
  type QueueMessage,
  RUN_NESTED_HEADER,
  RUN_REPLACES_HEADER,
} from '../../../wire/index.ts'
import { timeoutMsOf, traceIdOf } from '../../front/jobs/job-parts.ts'

/** An index holds the replace key, so its size is bounded. */
const REPLACES_CHARACTERS_MAX = 2_300

/** For the messages of older nodes, `mpreg.facts_in_headers` finds the same values. */
export function jobFactsOf({ message_id: id, options }: QueueMessage): PostgresJobFacts {
  const { [JOB_WAITER_HEADER]: waiter, [RUN_REPLACES_HEADER]: replaces } = options.headers
  return {
    trace: traceIdOf(options) ?? undefined,
    parent: waiter ? storableText(waiter.toWellFormed()) : undefined,
    rivals: rivalsOf(id, replaces),
    timeoutMs: timeoutMsOf(options),
    isNested: RUN_NESTED_HEADER in options.headers || undefined,
  }
}

/** Returns the replace key of a run together with its owner, encoded as in its id. */
export function rivalsOf(id: string, replaces: string | undefined): string | undefined {
  if (!replaces) return undefined
  const key = storableText(replaces.slice(0, REPLACES_CHARACTERS_MAX).toWellFormed())
  return `${key} ${encodeURIComponent(ownerOfJob(id)?.id ?? '')}`
}
