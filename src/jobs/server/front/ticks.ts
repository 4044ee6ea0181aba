/**
 * A tick holds the data that its schedule was set with. An erasure therefore judges both by that
 * time, however late the tick was sent.
 */
import { type QueueSendOptions, SCHEDULED_HEADER, TAGS_HEADER } from '../../wire/index.ts'

/** Notes when a schedule is set, if it has tags. Its ticks get a copy of that header. */
export function withScheduledMs(options: QueueSendOptions, nowMs: number): QueueSendOptions {
  const { headers } = options
  if (headers?.[TAGS_HEADER] === undefined) return options
  return { ...options, headers: { ...headers, [SCHEDULED_HEADER]: String(Math.floor(nowMs)) } }
}

export function scheduledMsOf({ headers }: QueueSendOptions): number | undefined {
  const text = headers?.[SCHEDULED_HEADER]
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

/** Returns when the application gave the data of a job or a message, in Unix milliseconds. */
export function givenMsOf(sentMs: number, scheduledMs: number | null | undefined): number {
  return Math.min(sentMs, scheduledMs ?? sentMs)
}
