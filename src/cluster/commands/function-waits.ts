/**
 * Waits for a queue message or a cache value. Both call a fabric function that replies once the
 * message or value exists, on whichever node that is.
 */
import type { Timers } from '../../core/base/index.ts'
import type { Wait } from '../../core/rpc/index.ts'
import { parseJson, RawJson, scanArray, sliceAt, type WaitRequest } from '../../core/wire/index.ts'
import type { Asking } from './asking.ts'
import { conditionsText, shortcoming } from './conditions.ts'

/**
 * The pause between polls. It prevents a busy loop when the function replies at once with nothing,
 * as it does on a node that is stopping.
 */
const PAUSE_MS = 100
/** The duration of each long poll. */
const LONG_POLL_SECONDS = 20

/**
 * Waits for a message from a queue. The request owns the message: it is acknowledged if the request
 * succeeds, and returned to the queue otherwise.
 */
export function waitForQueue(
  asking: Asking,
  timers: Timers,
  { command, subject: queue_name }: WaitRequest,
  requestId: string,
): Wait {
  const subscriber_id = `request ${requestId}`
  let taken: Readonly<Record<string, unknown>> | undefined
  let isOver = false

  async function begin(): Promise<RawJson> {
    for (;;) {
      const { text } = await asking.ask('queue_receive', {
        queue_name,
        max_messages: 1,
        wait_seconds: LONG_POLL_SECONDS,
        subscriber_id,
      })
      const messages: string[] = []
      scanArray(text, 0, (start, end) => void messages.push(text.slice(start, end)))
      const [message] = messages
      if (message !== undefined) {
        const { attempt, message_id } = parseJson(message) as Readonly<Record<string, unknown>>
        taken = { queue_name, message_id, attempt, subscriber_id }
        return new RawJson(sliceAt(message, ['payload']) ?? 'null')
      }
      await pause(timers)
      if (isOver) return new RawJson('null')
    }
  }

  return {
    command,
    what: `a message of queue ${queue_name}`,
    begin,
    seen: () => 'none that could be delivered',
    end(isUsed) {
      isOver = true
      asking.abandon()
      if (taken === undefined) return undefined
      const answer = isUsed
        ? asking.ask('queue_ack', taken)
        : asking.ask('queue_nack', { ...taken, delay_seconds: 0 })
      // If this call fails, the message is redelivered after its visibility timeout.
      return answer.catch(() => {})
    },
  }
}

export function waitForCache(
  asking: Asking,
  { changed, command, subject: key, where }: WaitRequest,
): Wait {
  let last: string | undefined
  let isOver = false

  async function begin(): Promise<RawJson> {
    let after: RawJson | null = null
    if (changed) after = writtenAt(await asking.ask('cache_wait', { key, seconds: 0 }))
    while (!isOver) {
      const answer = await asking.ask('cache_wait', { key, after, seconds: LONG_POLL_SECONDS })
      if (sliceAt(answer.text, ['found']) !== 'true') continue
      const value = sliceAt(answer.text, ['value']) ?? 'null'
      last = shortcoming(value, where)
      if (last === undefined) return new RawJson(value)
      after = writtenAt(answer)
    }
    return new RawJson('null')
  }

  return {
    command,
    what: `${changed ? 'a new value' : 'a value'} of ${key} in the cache${conditionsText(where)}`,
    begin,
    seen: () => (last === undefined ? 'none' : `one with ${last}`),
    end() {
      isOver = true
      asking.abandon()
      return undefined
    },
  }
}

/** Returns the write time in a `cache_wait` reply, or null if there was no value. */
function writtenAt({ text }: RawJson): RawJson | null {
  const at = sliceAt(text, ['written_at']) ?? 'null'
  return at === 'null' ? null : new RawJson(at)
}

function pause(timers: Timers): Promise<void> {
  return new Promise((resolve) => timers.after(PAUSE_MS, resolve))
}
