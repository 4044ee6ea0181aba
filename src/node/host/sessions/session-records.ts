/**
 * Counts the incoming frames of all sessions of a node, and logs problems with them at most once
 * per peer and interval.
 */
import type { Env, LinkedList, LogScope } from '../../../core/base/index.ts'
import type { Subscriber } from '../../../core/pubsub/index.ts'
import {
  logOncePer,
  type OncePer,
  type RefusalLedger,
  type WorkOrigin,
  type WorkTable,
} from '../../../core/telemetry/index.ts'
import {
  type Connection,
  dialingProgram,
  SlowConsumerError,
} from '../../../core/transport/index.ts'
import type { ClientLoss } from '../../../core/wire/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'

/** A connection that was accepted and is open. */
export interface OpenSession extends Subscriber {
  readonly connection: Connection
  /** Labels the work that arrives on the connection, if the node measures its work. */
  readonly origin?: WorkOrigin | undefined
  /** Whether the other side has identified itself as a node. */
  readonly isPeer: boolean
  /** The other node's id, or the client's address. */
  readonly remote: string
  /** The number of bytes waiting to be sent to the other side. */
  readonly bufferedBytes: number
  /** When the connection was opened, in Unix seconds. */
  readonly connectedAt: number
  /** The connection's unanswered requests. */
  readonly inFlight: LinkedList<object>
  /**
   * On a machine with several processes, further requests may be queued here or running in another
   * process.
   */
  readonly machineCalls?: { readonly hasDeferred: boolean } | undefined
  /** Abandons the connection's requests and closes it with the given reason. */
  disconnect(reason: string): void
}

export interface SessionRecordsDeps {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly open: Set<OpenSession>
  readonly refusals: Pick<RefusalLedger, 'record'>
  /** Undefined if monitoring is disabled. */
  readonly meters: Pick<Meters, 'admissions' | 'connections' | 'subscribed'> | undefined
  /** Undefined if monitoring is disabled. */
  readonly work?: Pick<WorkTable, 'origins'> | undefined
  /** Records a loss that a client reports. */
  lost?(loss: ClientLoss, origin: WorkOrigin): void
}

export interface FrameCounters {
  rpc: number
  publish: number
  subscribe: number
  unsubscribe: number
  /** Frames from other nodes. */
  peer: number
  /** Frames with a role that one of the systems handles. */
  system: number
  /** Frames with a role that this node does not handle. */
  unknownRole: number
  /** Frames that are not UTF-8, not JSON, not an object, or invalid for their role. */
  malformed: number
  /** Answers that were too large for the connection and were replaced by an error. */
  oversizedAnswers: number
}

/** A peer that keeps sending bad frames is logged once per this interval. */
const LOG_INTERVAL_MS = 10_000
const LOSSES_PER_REPORT_MAX = 100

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

  /** Undefined if monitoring is disabled. */
  get connections(): Meters['connections'] | undefined {
    return this.#deps.meters?.connections
  }

  /** Undefined if monitoring is disabled. */
  get admissions(): Meters['admissions'] | undefined {
    return this.#deps.meters?.admissions
  }

  /** Returns the origin of work that a client started inside a function or handler. */
  originWithin(origin: WorkOrigin | undefined, caller: string): WorkOrigin | undefined {
    return origin && this.#deps.work?.origins.within(origin, caller)
  }

  /** Records the losses in a client's report. Malformed entries are skipped. */
  lost(report: unknown, origin: WorkOrigin | undefined): void {
    if (!Array.isArray(report) || origin === undefined) return
    for (const loss of report.slice(0, LOSSES_PER_REPORT_MAX))
      if (isClientLoss(loss)) this.#deps.lost?.(loss, origin)
  }

  warnOnce(kind: string, label: string, line: string): void {
    this.#once.log(`${kind} ${label}`, (more) => this.log.warn(`${line}${more}`))
  }

  /** Records a client's attempt to subscribe or unsubscribe. `ok` is false if it failed. */
  subscribed(ok: boolean): void {
    this.#deps.meters?.subscribed(ok)
  }

  /** @param nodeId The id of the other side, if it was a linked node. */
  closed(session: OpenSession, error: Error | undefined, nodeId: string | undefined): void {
    const { open, refusals } = this.#deps
    open.delete(session)
    if (!(error instanceof SlowConsumerError)) return
    const { headers, identity, remote } = session.connection
    const reader = nodeId ?? identity.name ?? dialingProgram(headers)?.program ?? remote
    refusals.record('slow_consumer', reader, 'dropped', error.message)
  }
}

function isClientLoss(loss: unknown): loss is ClientLoss {
  if (!Array.isArray(loss)) return false
  const [reason, name, count] = loss
  const isCount = Number.isSafeInteger(count) && count > 0
  return (reason === 'dropped' || reason === 'abandoned') && typeof name === 'string' && isCount
}
