/**
 * Receives peers' messages for one component of the control plane. It applies a rate limit first,
 * then decodes the messages. Invalid messages are counted and occasionally logged. Nothing here
 * throws, and a bad message never closes the link.
 */
import { type Env, KeyedRateLimiter, type LogScope } from '../../core/base/index.ts'
import { logOncePer } from '../../core/telemetry/index.ts'
import type { FrameError } from '../../core/wire/index.ts'

/** The sustained rate and the burst size of the messages that one peer may send. */
const PEER_MESSAGES_PER_SECOND = 500
const PEER_MESSAGES_BURST = 2_000
const PEERS_MAX = 10_000
const COMPLAINT_INTERVAL_MS = 60_000

type DecodeResult<M> =
  { readonly message: M; readonly dropped: readonly FrameError[] } | { readonly rejected: string }

export interface IntakeDeps<M> {
  readonly env: Pick<Env, 'clock'>
  readonly log: LogScope
  /** The word used for these messages in log lines. */
  readonly noun: string
  decode(frame: { readonly payload?: unknown }, text: string, now: number): DecodeResult<M>
  accept(from: string, message: M): void
}

export type Intake<M> = ReturnType<typeof createIntake<M>>

export function createIntake<M>({ accept, decode, env, log, noun }: IntakeDeps<M>) {
  const { clock } = env
  const complaints = logOncePer({ clock, intervalMs: COMPLAINT_INTERVAL_MS })
  const rates = new KeyedRateLimiter(clock, {
    ratePerSecond: PEER_MESSAGES_PER_SECOND,
    burst: PEER_MESSAGES_BURST,
    keysMax: PEERS_MAX,
  })
  const counts = { rate_limited: 0, unreadable_messages: 0, unreadable_entries: 0 }

  /** Logs a problem with a peer, at most once a minute for each `kind` and peer. */
  function complain(kind: string, from: string, line: string, cause?: unknown): void {
    complaints.log(`${kind} ${from}`, (more) =>
      cause === undefined ? log.warn(`${line}${more}`) : log.error(`${line}${more}`, cause),
    )
  }

  function withinRate(from: string): boolean {
    if (rates.tryTake(from)) return true
    counts.rate_limited++
    complain(
      'rate',
      from,
      `${from} sends more than ${PEER_MESSAGES_PER_SECOND} ${noun} messages per second; the excess is dropped`,
    )
    return false
  }

  return {
    /** Receives a message that is already decoded. */
    receive(from: string, message: M): void {
      if (withinRate(from)) accept(from, message)
    },
    /** Receives a frame that has not been decoded yet. */
    receiveFrame(from: string, frame: { readonly payload?: unknown }, text: string): void {
      if (!withinRate(from)) return
      const result = decode(frame, text, clock.wall())
      if ('rejected' in result) {
        counts.unreadable_messages++
        complain('frame', from, `a ${noun} message of ${from} is skipped: ${result.rejected}`)
        return
      }
      const { dropped, message } = result
      if (dropped.length > 0) {
        counts.unreadable_entries += dropped.length
        complain(
          'entries',
          from,
          `${dropped.length} parts of a ${noun} message of ${from} left out: ${dropped[0]?.message}`,
        )
      }
      accept(from, message)
    },
    complain,
    counts,
  }
}
