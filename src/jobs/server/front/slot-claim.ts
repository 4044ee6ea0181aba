/** What the size limits of a queue need to know about a run that will wait for a slot. */
import {
  type ConcreteQueueOptions,
  JOB_HEADER,
  JOB_WAITER_HEADER,
  type QueueConfig,
  RUN_NESTED_HEADER,
  RUN_REPLACES_HEADER,
} from '../../wire/index.ts'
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

/** Returns whether a new job needs a slot, and how it gets one (see jobs/slot-store.ts). */
export function slotNeedOf(
  config: QueueConfig,
  { fair_key: fairKey = NO_KEY, headers }: ConcreteQueueOptions,
): 'none' | 'held' | 'nested' {
  if (headers[JOB_HEADER] === undefined) return 'none'
  const isLimited = fairKey !== NO_KEY && (config.max_open_per_key ?? null) !== null
  if (!(isLimited || headers[RUN_REPLACES_HEADER])) return 'none'
  return headers[RUN_NESTED_HEADER] === undefined ? 'held' : 'nested'
}

/**
 * Returns undefined unless the held runs count against a new job. They do not count against a
 * child, because they may be waiting for its parent. The limit on blocked jobs bounds children.
 */
export function slotClaimOf(
  config: QueueConfig,
  options: ConcreteQueueOptions,
  id = '',
): SlotClaim | undefined {
  const { fair_key: fairKey = NO_KEY, headers } = options
  if (slotNeedOf(config, options) !== 'held' || JOB_WAITER_HEADER in headers) return undefined
  return { id, fairKey, replaces: headers[RUN_REPLACES_HEADER] }
}
