/**
 * Counts what comes in over all sessions of a node, and logs what is wrong with it: once per peer
 * and interval.
 */
import type { Env, LogScope } from '../../base/index.ts'
import type { Subscriber } from '../../pubsub/index.ts'
import { logOncePer, type OncePer, type RefusalLedger } from '../../telemetry/index.ts'
import { type Connection, SlowConsumerError } from '../../transport/index.ts'
import type { Meters } from '../monitoring/meters.ts'

/** A connection that was accepted and is open. */
export interface OpenSession extends Subscriber {
  readonly connection: Connection
  /** Whether the other side is a node, and has said so. */
  readonly isPeer: boolean
  /** Which node it is, or the address of a client. */
  readonly remote: string
  /** Waits for the other side. */
  readonly bufferedBytes: number
  /** Unix seconds. */
  readonly connectedAt: number
  /** Its requests that are not answered. */
  readonly inFlight: { readonly size: number }
  /**
   * In a machine of several processes, further requests may wait here or run in another process.
   */
  readonly machineCalls?: { readonly hasDeferred: boolean } | undefined
  /** Gives up its requests, and closes the connection with this reason. */
  disconnect(reason: string): void
}

export interface SessionRecordsDeps {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly open: Set<OpenSession>
  readonly refusals: Pick<RefusalLedger, 'record'>
  /** Undefined: nothing is measured. */
  readonly meters: Pick<Meters, 'subscribed'> | undefined
}

export interface FrameCounters {
  rpc: number
  publish: number
  subscribe: number
  unsubscribe: number
  /** Frames of other nodes. */
  peer: number
  /** Frames for systems, by their own roles. */
  system: number
  /** Frames of a role this node does not serve. */
  unknownRole: number
  /** Not JSON, not an object, not UTF-8, or not what the role demands. */
  malformed: number
  /** Answers that were too large for the connection and were replaced by an error. */
  oversizedAnswers: number
}

/** A peer that keeps sending bad frames is logged once in this time. */
const LOG_INTERVAL_MS = 10_000

export class SessionRecords {
  readonly counters: FrameCounters = {
    rpc: 0,
    publish: 0,
    subscribe: 0,
    unsubscribe: 0,
    peer: 0,
    system: 0,
    unknownRole: 0,
    malformed: 0,
    oversizedAnswers: 0,
  }
  readonly log: LogScope
  readonly #once: OncePer
  readonly #deps: SessionRecordsDeps

  constructor(deps: SessionRecordsDeps) {
    const { clock, log } = deps.env
    this.#deps = deps
    this.log = log.scope('server')
    this.#once = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
  }

  warnOnce(kind: string, label: string, line: string): void {
    this.#once.log(`${kind} ${label}`, (more) => this.log.warn(`${line}${more}`))
  }

  /** A client subscribed or unsubscribed; false: it could not. */
  subscribed(ok: boolean): void {
    this.#deps.meters?.subscribed(ok)
  }

  /** @param nodeId of the other side, if it was a linked node */
  closed(session: OpenSession, error: Error | undefined, nodeId: string | undefined): void {
    const { open, refusals } = this.#deps
    open.delete(session)
    if (!(error instanceof SlowConsumerError)) return
    const { identity, remote } = session.connection
    refusals.record('slow_consumer', nodeId ?? identity.name ?? remote, 'dropped', error.message)
  }
}
