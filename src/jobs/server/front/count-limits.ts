/**
 * Tells the count limits that a user has written from those that nobody has. Only a written limit
 * deletes dead letters, or the results in a storage.
 *
 * Release 0.8.0 stores and declares its defaults as if they were written, and its nodes delete by
 * whatever is stored. This file translates at those two edges, so that the rest of the code finds
 * null for a limit that is not written.
 */
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { EVENTS_QUEUE, type QueueConfig } from '../../wire/index.ts'

type Options = Readonly<Record<string, unknown>>

/** The highest value of an option that counts. It is stored in place of no limit. */
export const COUNT_MAX = 10_000_000
const LETTERS_IN_MEMORY = 1_000
const EVENT_IDS_IN_MEMORY = 100_000
/** A queue that was created with one of these sizes kept that limit if its size was lowered. */
const PRESET_SIZES = [10_000, 50_000]
const LIMITS = ['dead_letters_max', 'keep_jobs_max'] as const

/**
 * Returns the number of dead letters at which a queue without storage refuses new work. A failed
 * run holds all its steps, so a workflow has the lowest limit.
 */
export function lettersInMemoryMax(name: string, { max_size: size }: QueueConfig): number {
  return workflowOfQueue(name) === undefined ? Math.max(LETTERS_IN_MEMORY, size) : LETTERS_IN_MEMORY
}

/** Returns how many ended jobs a queue without storage keeps by default. */
export function jobsInMemoryMax(name: string): number {
  return name === EVENTS_QUEUE ? EVENT_IDS_IN_MEMORY : 10_000
}

/** Returns the members to store for the limits. Undefined ones remove what was stored before. */
export function storedLimits(name: string, config: QueueConfig): Options {
  const written = LIMITS.filter((limit) => isDefault(name, config, limit))
  return {
    dead_letters_max: config.dead_letters_max ?? COUNT_MAX,
    keep_jobs_max: config.keep_jobs_max,
    // It has the values, because a node of 0.8.0 can change a limit and leave this member.
    written_limits:
      written.length === 0
        ? undefined
        : Object.fromEntries(written.map((limit) => [limit, config[limit]])),
  }
}

/**
 * Undoes {@link storedLimits}.
 * @param written The stored member `written_limits`.
 */
export function withWrittenLimits(
  name: string,
  config: QueueConfig,
  written: unknown,
): QueueConfig {
  const unwritten = LIMITS.filter(
    (limit) => isDefault(name, config, limit) && Object(written)[limit] !== config[limit],
  )
  return { ...config, ...Object.fromEntries(unwritten.map((limit) => [limit, null])) }
}

function isDefault(name: string, config: QueueConfig, limit: (typeof LIMITS)[number]): boolean {
  const { [limit]: value, max_size: size } = config
  if (limit === 'keep_jobs_max') return name === EVENTS_QUEUE && value === EVENT_IDS_IN_MEMORY
  return [
    COUNT_MAX,
    Math.max(LETTERS_IN_MEMORY, size),
    lettersInMemoryMax(name, config),
    ...PRESET_SIZES.filter((preset) => preset > size),
  ].includes(value as number)
}

/**
 * Leaves out the limits that workers and nodes of 0.8.0 declare by themselves. Our workers send
 * `enable_dead_letter_queue` with a written limit, and only nodes declare all options of the
 * events.
 */
export function withoutDeclaredLimits(name: string, given: Options): Options {
  const isWorkerDefault =
    given.dead_letters_max === LETTERS_IN_MEMORY &&
    given.unwind_cancelled_jobs !== undefined &&
    given.enable_dead_letter_queue === undefined
  if (isWorkerDefault) return { ...given, dead_letters_max: undefined }
  const isNodeDefault =
    name === EVENTS_QUEUE &&
    given.keep_jobs_max === EVENT_IDS_IN_MEMORY &&
    given.retry_backoff_max_seconds !== undefined
  return isNodeDefault ? { ...given, keep_jobs_max: undefined } : given
}
