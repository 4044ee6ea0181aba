/**
 * Detects slow consumers: connections that have had a large send backlog for some time.
 *
 * A large message also causes a brief backlog, so several consecutive checks are required. The
 * transport closes a connection that reaches its buffer limit, but one that is merely slow may
 * never reach it.
 */
import type { Env } from '../../../base/index.ts'
import type { SlowConsumerFacts } from '../facts/node-facts.ts'

/** The properties of a connection that the watch inspects. */
export interface Outlet {
  readonly remote: string
  readonly bufferedBytes: number
}

export interface WatchedOutlet<O> {
  readonly outlet: O
  readonly kind: 'client' | 'peer'
  /** Returns the name that the client gave itself. */
  program?(): string | undefined
  /** Returns the topics that are sent to the connection. */
  topics(): readonly string[]
}

export interface SlowConsumerWatch {
  /** Returns the current slow consumers, largest backlog first. */
  list(): SlowConsumerFacts[]
  stop(): void
}

export interface SlowConsumerWatchOptions {
  /** The buffer size at which the transport closes a connection. */
  readonly bufferBytesMax: number
}

const CHECK_INTERVAL_MS = 1_000
/** A healthy reader never has a backlog of this size for more than a moment. */
const WAITING_BYTES = 1024 * 1024
/**
 * Number of consecutive checks that must find such a backlog. A reader that needs 3 s for 1 MiB
 * reads less than 3 Mbit/s.
 */
const CONSECUTIVE_CHECKS = 3
const LISTED_MAX = 100
/** Maximum number of topics listed. They only serve to identify the connection. */
const TOPICS_MAX = 3

export function createSlowConsumerWatch<O extends Outlet>(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  outlets: () => Iterable<WatchedOutlet<O>>,
  { bufferBytesMax }: SlowConsumerWatchOptions,
): SlowConsumerWatch {
  const bytes = Math.min(WAITING_BYTES, bufferBytesMax / 2)
  let slow = new Map<
    O,
    Pick<WatchedOutlet<O>, 'kind' | 'program' | 'topics'> & {
      readonly looks: number
      readonly since: number
    }
  >()

  const stop = timers.every(CHECK_INTERVAL_MS, () => {
    const found: typeof slow = new Map()
    for (const { kind, outlet, program, topics } of outlets()) {
      if (outlet.bufferedBytes < bytes) continue
      const known = slow.get(outlet)
      found.set(outlet, {
        kind,
        program,
        topics,
        looks: (known?.looks ?? 0) + 1,
        since: known?.since ?? clock.wall(),
      })
    }
    slow = found
  })

  return {
    list: () =>
      [...slow]
        .filter(
          ([{ bufferedBytes }, { looks }]) => looks >= CONSECUTIVE_CHECKS && bufferedBytes >= bytes,
        )
        .map(([{ bufferedBytes, remote }, { kind, program, since, topics }]) => ({
          remote,
          program: program?.(),
          kind,
          buffered_bytes: bufferedBytes,
          since,
          topics: topics().slice(0, TOPICS_MAX),
        }))
        .sort((a, b) => b.buffered_bytes - a.buffered_bytes)
        .slice(0, LISTED_MAX),
    stop,
  }
}
