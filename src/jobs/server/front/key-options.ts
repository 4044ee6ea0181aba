/**
 * Decides which queues accept messages with a `replace_key` or a `fair_key`. A key is never
 * accepted and then ignored.
 */

import { type QueueEntry, queueRefusal } from '../../../core/wire/index.ts'
import type { ConcreteQueueOptions, QueueConfig, QueueSendOptions } from '../../wire/index.ts'
import { QueueOptionError } from './errors.ts'

const KEY_OPTIONS = ['replace_key', 'fair_key'] as const
type KeyOption = (typeof KEY_OPTIONS)[number]

/** The key under which a fair queue groups all messages that have no `fair_key`. */
export const NO_KEY = ''
/** The maximum number of held-back keys that `queue_info` lists. */
export const HELD_KEYS_LISTED = 10

/** Whether a queue serves its keys in turn. Any per-key limit implies that it does. */
export function isFair(config: QueueConfig): boolean {
  return (
    config.fair_share === true || hasKeyLimits(config) || (config.max_size_per_key ?? null) !== null
  )
}

/**
 * Returns the key whose messages are delivered one at a time. A `replace_key` also acts as such a
 * key, so that a message never runs concurrently with the one that it replaces.
 */
export function orderKeyIn(options: ConcreteQueueOptions): string | undefined {
  return options.order_key ?? options.replace_key
}

export function hasKeyLimits(config: QueueConfig): boolean {
  return (config.max_in_flight_per_key ?? config.max_deliveries_per_second_per_key ?? null) !== null
}

/**
 * Returns the supported key options, for the queue's metadata in the catalog. Python nodes announce
 * none, and would drop these options from a request.
 */
export function announcedKeys(config: QueueConfig): string {
  return isFair(config) ? KEY_OPTIONS.join() : 'replace_key'
}

export function announcesKey(entry: QueueEntry | undefined, option: KeyOption): boolean {
  return String(entry?.metadata.keys).split(',').includes(option)
}

/**
 * Checks the `fair_key` of a recurring message in advance, because later there is no sender to
 * report a refusal to.
 * @throws {QueueOptionError} If there is a key and the queue is not fair.
 */
export function checkFairKey(queue: string, config: QueueConfig, options: QueueSendOptions): void {
  const { fair_key: key = null } = options
  if (key === null || isFair(config)) return
  throw new QueueOptionError(queueRefusal('queue_not_fair', queue).text)
}

/**
 * Returns why a message's keys prevent it from going to another node's queue, or undefined if they
 * do not.
 * @param entry The queue's catalog entry, or undefined if the queue is unknown.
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
    ? `Queue ${queue} does not announce support for ${missing}: send without that option`
    : queueRefusal('queue_not_fair', queue).text
}
