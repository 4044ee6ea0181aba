/**
 * Performs one dial of one peer: chooses the retry policy, connects, waits until the peer has
 * identified itself, and records the outcome. Only one dial per peer runs at a time, and concurrent
 * callers share its outcome.
 */

import type { Env, LogScope } from '../../../core/base/index.ts'
import {
  type Diagnostics,
  type DialFailure,
  fixed,
  flag,
  restOfLine,
  seconds,
  word,
} from '../../../core/telemetry/index.ts'
import { AccessDeniedError, type Connection } from '../../../core/transport/index.ts'
import { isTemporaryLinkRefusal } from '../../../core/wire/index.ts'
import { type DialRefusal, DialRefused } from '../peers/dial-refused.ts'
import type { Peers } from '../peers/peers.ts'
import type { Candidate } from './candidates.ts'
import type { Connector } from './connect-attempts.ts'
import { type DialContext, type DialPolicy, dialPolicy, policyFor } from './dial-policy.ts'
import type { DialStates } from './dial-state.ts'
import { dialFailure } from './failure-code.ts'
import { failureText } from './failure-text.ts'
import { dialPressure, type Mesh } from './mesh-size.ts'

export type DialTarget = Pick<Candidate, 'dialUrl' | 'nodeId' | 'source'>

export type DialOutcome =
  | { readonly kind: 'linked'; readonly nodeId: string }
  /** The node is reachable but refuses the link. */
  | { readonly kind: 'refused'; readonly reason: DialRefusal; readonly error: string }
  /** The node that answered is not the one that was dialed. */
  | { readonly kind: 'other_node'; readonly nodeId: string; readonly error: string }
  /**
   * No connection was made. `cause` is the error of the last attempt, and `absent` is true if
   * nothing answered that attempt.
   */
  | {
      readonly kind: 'failed'
      readonly error: string
      readonly cause: string
      readonly absent: boolean
    }
  /** No dial was made, because one has just failed or this node is detached. */
  | { readonly kind: 'held_back'; readonly error: string }
  /** This node is shutting down. */
  | { readonly kind: 'stopped' }

/** The part of `Peers` that the dialer uses. Tests supply a fake. */
export interface DialedPeers extends Pick<Peers, 'dialFailed' | 'instanceOf'> {
  /**
   * Turns a connection into a link once the peer has identified itself. Rejects with `DialRefused`
   * if the link is refused.
   */
  dialed(
    connection: Connection,
    expectedNodeId: string,
    context: DialContext,
  ): Promise<{ readonly nodeId: string }>
}

export interface DialerDeps {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly diagnostics: Pick<Diagnostics, 'enabled' | 'line'>
  readonly connect: Connector
  readonly peers: DialedPeers
  readonly states: DialStates
  /** Called when a dial starts, with an undefined outcome, and again when it ends. */
  readonly onDial?: (target: DialTarget, outcome: DialOutcome | undefined) => void
}

export interface DialerOptions {
  readonly nodeId: string
  readonly name: string
  readonly gossipIntervalSeconds: number
}

/** Refusals that persist until a setting changes or a process restarts. */
const PERSISTENT_REFUSALS: ReadonlySet<DialRefusal> = new Set<DialRefusal>([
  'refused_by_peer',
  'refused_by_federation',
  'own_id_in_use',
  'outdated_release',
  'invalid_status',
  'self',
])

/** A dial in progress. */
interface Dial {
  readonly target: DialTarget
  readonly context: DialContext
  readonly mesh: Mesh
  /** The number of consecutive failed dials of this peer before this one. */
  readonly failures: number
  readonly policy: DialPolicy
  readonly startedMs: number
  /** Set when the dial fails for a reason that the doctor knows. */
  code?: DialFailure | undefined
}

export class Dialer {
  readonly #deps: DialerDeps
  readonly #options: DialerOptions
  readonly #log: LogScope
  readonly #abort = new AbortController()
  readonly #running = new Map<string, Promise<DialOutcome>>()
  readonly #counters = {
    dials_total: 0,
    linked_total: 0,
    failed_total: 0,
    refused_total: 0,
    stopped_total: 0,
  }

  constructor(deps: DialerDeps, options: DialerOptions) {
    this.#deps = deps
    this.#options = options
    this.#log = deps.env.log.scope('core.connection')
  }

  /** Dials a peer, or joins the dial of that peer that is already in progress. Never rejects. */
  dial(target: DialTarget, context: DialContext, mesh: Mesh): Promise<DialOutcome> {
    if (this.#abort.signal.aborted) return Promise.resolve({ kind: 'stopped' })
    const { nodeId } = target
    const running = this.#running.get(nodeId)
    if (running !== undefined) return running
    this.#deps.onDial?.(target, undefined)
    const dial = this.#run(target, context, mesh).then((outcome) => {
      this.#running.delete(nodeId)
      this.#deps.onDial?.(target, outcome)
      return outcome
    })
    this.#running.set(nodeId, dial)
    return dial
  }

  isDialing(nodeId: string): boolean {
    return this.#running.has(nodeId)
  }

  /** Aborts the dials in progress. Later dials end immediately as `stopped`. */
  stop(): void {
    this.#abort.abort()
  }

  snapshot() {
    return { running: this.#running.size, ...this.#counters }
  }

  async #run(target: DialTarget, context: DialContext, mesh: Mesh): Promise<DialOutcome> {
    const { env, states } = this.#deps
    const failures = states.get(target.nodeId)?.failures ?? 0
    const policy = this.#policyOf(target, context, mesh, failures)
    this.#reportPolicy(mesh, failures, policy)
    const startedMs = env.clock.monotonic()
    const dial: Dial = { target, context, mesh, failures, policy, startedMs }
    this.#counters.dials_total++
    states.attempted(target.nodeId)
    this.#report(dial, 'attempt')
    if (this.#log.debugOn) {
      const { baseDelaySeconds, retries, timeoutSeconds } = policy
      const figures = `failures=${failures} retries=${retries} back_off=${seconds(baseDelaySeconds, 3)} timeout=${seconds(timeoutSeconds, 3)}`
      this.#log.debug(
        `dialing peer=${target.nodeId} dial=${target.dialUrl} context=${context} ${figures}`,
      )
    }
    const outcome = await this.#connect(dial)
    this.#settle(dial, outcome)
    if (outcome.kind === 'linked') this.#report(dial, 'success')
    else if (outcome.kind !== 'stopped') this.#report(dial, 'failure', outcome.error)
    return outcome
  }

  #policyOf(
    { source }: DialTarget,
    context: DialContext,
    mesh: Mesh,
    failures: number,
  ): DialPolicy {
    const usual = policyFor(
      context,
      dialPolicy('fast', mesh, failures),
      mesh.connectedRatio,
      this.#options.gossipIntervalSeconds,
    )
    // Skip the retries, with their growing pauses, in two cases. A configured peer that has already
    // failed is dialed again soon anyway, and a registry that listed this address lists others too.
    return source === 'found' || (source === 'seed' && failures > 0)
      ? { ...usual, retries: 0 }
      : usual
  }

  async #connect(dial: Dial): Promise<DialOutcome> {
    const { context, policy, target } = dial
    const { connect, peers, states } = this.#deps
    const { nodeId, dialUrl, source } = target
    try {
      const connection = await connect(dialUrl, policy, this.#abort.signal, (error) =>
        states.attemptFailed(nodeId, failureText(error), dialFailure(error)),
      )
      const link = await peers.dialed(connection, nodeId, context)
      // The URL of a configured or externally found node may differ from its node id.
      if (link.nodeId === nodeId || source === 'seed' || source === 'found')
        return { kind: 'linked', nodeId: link.nodeId }
      return { kind: 'other_node', nodeId: link.nodeId, error: `${link.nodeId} answered` }
    } catch (error) {
      if (this.#abort.signal.aborted) return { kind: 'stopped' }
      dial.code = dialFailure(error)
      if (!(error instanceof DialRefused)) return failure(error)
      if (error.reason === 'stopping') return { kind: 'stopped' }
      return { kind: 'refused', reason: error.reason, error: failureText(error) }
    }
  }

  #settle(dial: Dial, outcome: DialOutcome): void {
    const { context, target } = dial
    switch (outcome.kind) {
      case 'stopped':
        this.#counters.stopped_total++
        break
      case 'linked':
        this.#counters.linked_total++
        if (this.#log.debugOn)
          this.#log.debug(`linked peer=${outcome.nodeId} dial=${target.dialUrl} context=${context}`)
        this.#deps.states.rename(target.nodeId, outcome.nodeId)
        this.#deps.states.succeeded(outcome.nodeId)
        break
      case 'refused':
        this.#noteRefusal(dial, outcome.reason, outcome.error)
        break
      default: {
        const error =
          'cause' in outcome ? `${outcome.error} ${outcome.cause}`.trim() : outcome.error
        this.#noteFailure(dial, error, outcome.kind === 'failed' && outcome.absent)
      }
    }
  }

  #noteRefusal({ code, context, mesh, target }: Dial, reason: DialRefusal, error: string): void {
    const { peers, states } = this.#deps
    const { nodeId, source } = target
    const isLasting = PERSISTENT_REFUSALS.has(reason) && !isTemporaryLinkRefusal(error)
    const refused = isLasting ? { instanceId: peers.instanceOf(nodeId) ?? '' } : undefined
    this.#counters.refused_total++
    const isNews = states.failed(nodeId, { error, code, mesh, source, absent: false, refused })
    if (isLasting && isNews && reason !== 'self')
      this.#log.warn(`${error}; dialed less often until its process changes`)
    peers.dialFailed(nodeId, context)
  }

  #noteFailure({ code, context, mesh, target }: Dial, error: string, absent: boolean): void {
    const { peers, states } = this.#deps
    const { dialUrl, nodeId, source } = target
    this.#counters.failed_total++
    states.failed(nodeId, { error, code, mesh, source, absent })
    // Warn only on the first failure, and not again until the peer has been reached.
    if (source === 'seed' && states.get(nodeId)?.failures === 1)
      this.#log.warn(`configured peer ${nodeId} cannot be reached, retrying: ${error}`)
    if (this.#log.debugOn)
      this.#log.debug(`dial failed peer=${nodeId} dial=${dialUrl} context=${context}: ${error}`)
    peers.dialFailed(nodeId, context)
  }

  #report(dial: Dial, outcome: 'attempt' | 'success' | 'failure', error?: string): void {
    const { diagnostics, env } = this.#deps
    if (!diagnostics.enabled('peer_dial')) return
    const { context, failures, mesh, policy, startedMs, target } = dial
    const timeout = seconds(policy.timeoutSeconds, 3)
    const elapsedSeconds = (env.clock.monotonic() - startedMs) / 1000
    const duration = outcome === 'attempt' ? '' : ` duration=${seconds(elapsedSeconds, 3)}`
    const why = error === undefined ? '' : ` error=${restOfLine(error)}`
    diagnostics.line(
      'peer_dial',
      `[DIAG_PEER_DIAL] node=${word(this.#options.nodeId)} name=${word(this.#options.name)} outcome=${outcome} context=${context} peer=${word(target.nodeId)} dial=${word(target.dialUrl)} fast_connect=${flag(true)} targets=${mesh.targets} connected_ratio=${fixed(mesh.connectedRatio, 2)} failures=${failures} retries=${policy.retries} base_delay=${seconds(policy.baseDelaySeconds, 3)} connect_timeout=${timeout} open_timeout=${timeout}${duration}${why}`,
    )
  }

  #reportPolicy(mesh: Mesh, failures: number, policy: DialPolicy): void {
    const { diagnostics } = this.#deps
    if (!diagnostics.enabled('peer_dial_policy')) return
    diagnostics.line(
      'peer_dial_policy',
      `[DIAG_PEER_DIAL_POLICY] node=${word(this.#options.nodeId)} mode=fast targets=${mesh.targets} failures=${failures} connected_ratio=${fixed(mesh.connectedRatio, 3)} pressure=${fixed(dialPressure(mesh), 3)} retries=${policy.retries} base_delay=${seconds(policy.baseDelaySeconds, 4)} connect_timeout=${seconds(policy.timeoutSeconds, 4)}`,
    )
  }
}

function failure(error: unknown): DialOutcome {
  const cause = error instanceof Error ? error.cause : undefined
  return {
    kind: 'failed',
    error: failureText(error),
    cause: cause === undefined ? '' : failureText(cause),
    absent: !(cause instanceof AccessDeniedError),
  }
}
