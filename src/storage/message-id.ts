/**
 * Ids of messages: they rise in the order of sending, and contain its time. So the order needs no
 * column of its own, ids are not used again after a restart, and all that was sent before a certain
 * time lies together.
 *
 * 2^53 ids are 2^41 milliseconds of 4096 each: enough until 2089.
 */
const EPOCH_MS = Date.UTC(2020)
const IDS_PER_MS = 4096

export function firstIdOf(sentMs: number): number {
  return Math.floor(sentMs - EPOCH_MS) * IDS_PER_MS
}

export function sentMsOf(id: number): number {
  return EPOCH_MS + Math.floor(id / IDS_PER_MS)
}

/** The next one, also when the clock was set back or many are sent at once. */
export function idAfter(lastId: number, sentMs: number): number {
  return Math.max(lastId + 1, firstIdOf(sentMs))
}
