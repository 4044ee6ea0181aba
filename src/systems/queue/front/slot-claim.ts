/** What the size limits of a queue need to know about a run that will wait for a slot. */
import {
  type ConcreteQueueOptions,
  JOB_HEADER,
  type QueueConfig,
  RUN_NESTED_HEADER,
  RUN_REPLACES_HEADER,
} from '../../../wire/index.ts'
import { NO_KEY } from './key-options.ts'

export interface SlotClaim {
  /** The id of the run, which names its owner. It is empty if it has yet to be generated. */
  readonly id: string
  readonly fairKey: string
  /** The value of {@link RUN_REPLACES_HEADER}. */
  readonly replaces: string | undefined
}

/** Describes the open runs that have the fair key of a claim. */
export interface SlotLine {
  /** The number of held runs. Counting may stop at `max_size_per_key`, or without that at one. */
  readonly held: number
  /** Whether the new run supersedes one of them. */
  readonly hasRival: boolean
}

/** Returns undefined unless a new job with these options is held (see jobs/slot-store.ts). */
export function slotClaimOf(
  config: QueueConfig,
  { fair_key: fairKey = NO_KEY, headers }: ConcreteQueueOptions,
  id = '',
): SlotClaim | undefined {
  if (headers[JOB_HEADER] === undefined) return undefined
  const replaces = headers[RUN_REPLACES_HEADER]
  const isLimited = fairKey !== NO_KEY && (config.max_open_per_key ?? null) !== null
  const isHeld = (isLimited || replaces) && headers[RUN_NESTED_HEADER] === undefined
  return isHeld ? { id, fairKey, replaces } : undefined
}
