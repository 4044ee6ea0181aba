/** The limits on waiting messages: `max_size` for a queue, and `max_size_per_key` for each key. */

import { type QueueRefusal, queueRefusal } from '../../../core/wire/index.ts'
import type { ConcreteQueueOptions, QueueConfig } from '../../wire/index.ts'
import { isFair, NO_KEY } from './key-options.ts'
import type { SlotLine } from './slot-claim.ts'

/**
 * A fair queue may exceed `max_size` by this fraction, for keys that have no message waiting. One
 * key's backlog therefore cannot lock the other keys out.
 */
const RESERVE_SHARE = 0.1

/**
 * Returns why there is no room for one more message.
 * @param waitingOfKey The number of waiting messages with the same key. If it is not given, only
 *   `max_size` applies.
 * @param line Given for a run that will be held. `waiting` then includes all held runs.
 */
export function roomRefusal(
  config: QueueConfig,
  options: ConcreteQueueOptions,
  waiting: number,
  waitingOfKey?: number,
  line?: SlotLine,
): QueueRefusal | undefined {
  if (line?.hasRival === true) return undefined
  const ofKey = waitingOfKey === undefined ? undefined : waitingOfKey + (line?.held ?? 0)
  if (waiting >= config.max_size && !(ofKey === 0 && hasReserve(config, options, waiting)))
    return queueRefusal('queue_full')
  const { max_size_per_key: keyMax = null } = config
  return keyMax !== null && (ofKey ?? 0) >= keyMax
    ? queueRefusal('key_full', fairKeyIn(options), keyMax)
    : undefined
}

/** Whether {@link roomRefusal} needs the number of waiting messages with the same key. */
export function dependsOnKey(
  config: QueueConfig,
  options: ConcreteQueueOptions,
  waiting: number,
): boolean {
  return waiting >= config.max_size
    ? hasReserve(config, options, waiting)
    : (config.max_size_per_key ?? null) !== null
}

/** Whether {@link roomRefusal} needs the line of a run that will be held. */
export function dependsOnLine(config: QueueConfig, waiting: number): boolean {
  return waiting >= config.max_size || (config.max_size_per_key ?? null) !== null
}

export function fairKeyIn(options: ConcreteQueueOptions): string {
  return options.fair_key ?? NO_KEY
}

function hasReserve(config: QueueConfig, options: ConcreteQueueOptions, waiting: number): boolean {
  const reserve = Math.floor(config.max_size * RESERVE_SHARE)
  return options.fair_key !== undefined && isFair(config) && waiting < config.max_size + reserve
}
