/** Says what the first record of a run keeps of its message, which is deleted on completion. */
import { defined } from '../../core/base/index.ts'
import { RUN_INPUT_KEPT, type StoredOrigin } from './job-steps.ts'
import { JOB_RESULT_CHARACTERS_MAX } from './jobs.ts'

/**
 * Returns undefined if there is nothing to keep. The headers of the application are left out,
 * because they may hold secrets, and records are exported.
 */
export function storedOriginOf(
  json: string,
  { due_at, schedule }: Readonly<Record<string, string>>,
  priority: number | undefined,
): StoredOrigin | undefined {
  const isKept = json.length >= RUN_INPUT_KEPT && json.length <= JOB_RESULT_CHARACTERS_MAX
  if (!isKept && schedule === undefined && !priority) return undefined
  const input = isKept ? json : undefined
  return defined({ input, schedule, due_at, priority: priority || undefined })
}
