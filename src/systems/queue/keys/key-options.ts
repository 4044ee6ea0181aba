/**
 * Which queues take messages with a `replace_key` or a `fair_key`. A key is never accepted and then
 * ignored.
 */
import {
  type ConcreteQueueOptions,
  type QueueConfig,
  type QueueEntry,
  type QueueSendOptions,
  queueRefusal,
} from '../../../wire/index.ts'
import { QueueOptionError } from '../core/errors.ts'

const KEY_OPTIONS = ['replace_key', 'fair_key'] as const
type KeyOption = (typeof KEY_OPTIONS)[number]

/** The key of all messages that a fair queue got without one. */
export const NO_KEY = ''
/** Of the keys that a limit holds, `queue_info` names so many. */
export const HELD_KEYS_LISTED = 10

/** Whether a queue serves its keys in turn. A limit for each key implies it. */
export function isFair(config: QueueConfig): boolean {
  return (
    config.fair_share === true || hasKeyLimits(config) || (config.max_size_per_key ?? null) !== null
  )
}

/**
 * Returns the key whose messages are delivered one at a time. A `replace_key` serves as one, so
 * that a message never runs beside the one that it replaces.
 */
export function orderKeyIn(options: ConcreteQueueOptions): string | undefined {
  return options.order_key ?? options.replace_key
}

export function hasKeyLimits(config: QueueConfig): boolean {
  return (config.max_in_flight_per_key ?? config.max_deliveries_per_second_per_key ?? null) !== null
}

/**
 * For the metadata of a queue in the catalog. Older nodes announce none, and would drop these
 * options from a request.
 */
export function announcedKeys(config: QueueConfig): string {
  return isFair(config) ? KEY_OPTIONS.join() : 'replace_key'
}

export function announcesKey(entry: QueueEntry | undefined, option: KeyOption): boolean {
  return String(entry?.metadata.keys).split(',').includes(option)
}

/**
 * For a recurring message, which has no sender to reject later.
 * @throws QueueOptionError
 */
export function checkFairKey(queue: string, config: QueueConfig, options: QueueSendOptions): void {
  const { fair_key: key = null } = options
  if (key === null || isFair(config)) return
  throw new QueueOptionError(
    `message for queue ${queue}`,
    'fair_key',
    key,
    'for a queue with fair_share',
  )
}

/**
 * Why a message cannot go to the queue of another node; undefined: it can.
 * @param entry undefined: nothing is known of the queue
 */
export function remoteKeyProblem(
  queue: string,
  options: QueueSendOptions,
  entry: QueueEntry | undefined,
): string | undefined {
  const missing = KEY_OPTIONS.find(
    (option) => (options[option] ?? null) !== null && !announcesKey(entry, option),
  )
  if (missing === undefined) return undefined
  return entry?.metadata.keys === undefined
    ? `Queue ${queue} does not announce that it knows ${missing}: upgrade its node, or send without that option`
    : queueRefusal('queue_not_fair', queue).text
}
