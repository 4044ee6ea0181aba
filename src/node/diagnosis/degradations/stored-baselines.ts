/**
 * Stores baselines when a node stops, for a node that runs alone or a cluster that stops as one.
 */
import { type LogScope, maskCredentials } from '../../../core/base/index.ts'
import { intactEntries, type StateStorage } from '../../../core/storage/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import { type BaselineHandover, isHandover } from './messages.ts'

type Keys = StateStorage['keys']

export interface StoredBaselines extends BaselineHandover {
  /** The names of the other nodes that were running. Some of the work may have been theirs. */
  readonly peers?: readonly string[] | undefined
}

const NAMESPACE = 'baselines'
/** After a longer break, traffic would seem to have stopped or multiplied. */
const KEPT_SECONDS = 900

/** Baselines can be learned again, so a failure only gets logged. */
export async function storeBaselines(
  keys: Keys,
  handovers: readonly StoredBaselines[],
  log: LogScope,
): Promise<void> {
  try {
    for (const [index, handover] of handovers.entries()) {
      const expiresMs = (handover.sent_at + KEPT_SECONDS) * 1000
      await keys.put(NAMESPACE, String(index), maskCredentials(JSON.stringify(handover)), expiresMs)
    }
  } catch (error) {
    if (log.debugOn) log.debug(`baselines were not stored: ${errorLine(error)}`)
  }
}

export async function storedBaselines(
  keys: Keys,
  now: number,
  log: LogScope,
): Promise<StoredBaselines[]> {
  try {
    const entries = await intactEntries<unknown>(keys, NAMESPACE, now * 1000, log)
    const handovers = entries.map(({ value }) => value).filter(isHandover)
    // The times were taken from this node's own clock, so they need no correction.
    return handovers.map((handover) => ({ ...handover, sent_at: now }))
  } catch (error) {
    if (log.debugOn) log.debug(`baselines were not read: ${errorLine(error)}`)
    return []
  }
}
