/**
 * Message ids increase in send order and encode the send time. As a result, ordering needs no
 * separate column, ids are not reused after a restart, and all messages sent before a given time
 * form one contiguous range.
 *
 * The 2^53 possible ids cover 2^41 milliseconds with 4096 ids each, which is enough until 2089.
 */
const EPOCH_MS = Date.UTC(2020)
const IDS_PER_MS = 4096

export function firstIdOf(sentMs: number): number {
  return Math.floor(sentMs - EPOCH_MS) * IDS_PER_MS
}

export function sentMsOf(id: number): number {
  return EPOCH_MS + Math.floor(id / IDS_PER_MS)
}

/**
 * Returns the next id. It is higher than `lastId` even if the clock was set back or many messages
 * are sent at once.
 */
export function idAfter(lastId: number, sentMs: number): number {
  return Math.max(lastId + 1, firstIdOf(sentMs))
}
