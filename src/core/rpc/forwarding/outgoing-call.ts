/**
 * A command that is sent to the nodes that can run it, one after another, until one of them
 * answers.
 */
import type { DeadlineHandle, MapHandle, Replica, TraceSpan } from '../../base/index.ts'
import {
  type BundledRequest,
  type Command,
  encodeJson,
  NO_KWARGS,
  RawJson,
} from '../../wire/index.ts'
import type { RunningCall } from '../call.ts'
import { hasNoKeys } from '../functions/parameters.ts'
import type { RemoteOutcome } from './command-targets.ts'
import type { Plan } from './plan.ts'
import type { PartialResultReceiver } from './remote-partial-results.ts'

/** The state of an outgoing call. outgoing-calls.ts updates it. */
export class OutgoingCall {
  readonly command: Command
  readonly args: RawJson
  readonly kwargs: RawJson
  /** The call as this node's executor tracks it. */
  readonly running: RunningCall
  readonly outcome: RemoteOutcome
  /** Whether the call must run on its first target, without failover to another node. */
  readonly isOnly: boolean
  readonly #abandon: (call: OutgoingCall, reason: Error) => void
  /** Listens for the abort of the caller's request. */
  readonly onAbort = (reason: Error): void => this.#abandon(this, reason)
  /** The nodes that were tried and did not run the call. */
  tried: Set<string> | undefined
  deadline: DeadlineHandle<OutgoingCall> | undefined
  /** The route to another cluster, or undefined if the target is in this cluster. */
  plan: Plan | undefined
  /** The balancer's record of the target, if the function has several replicas. */
  replica: Replica | undefined
  cluster = ''
  sentMs = 0
  /**
   * Whether the call was routed through neighbours because there is no link to its target. It may
   * then reach a node that knows no further route.
   */
  isIndirect = false
  /** The call's handle in the map of pending calls. */
  pending: MapHandle | undefined
  requestId = ''
  target = ''
  /** The neighbour that the call was sent to. */
  hop = ''
  /**
   * The metadata member that names the caller to the other node. See {@link CallerNames.memberFor}.
   */
  callerMember = ''
  /** The number of hops on the answer's path. */
  hopCount: number | undefined
  /** The span of the current attempt, if the command is traced. */
  span: TraceSpan | undefined
  /**
   * The receiver of partial results, or undefined if the caller waits only for the final result.
   */
  reception: PartialResultReceiver | undefined

  /** @throws {EncodingError} If an argument cannot be encoded as JSON. */
  constructor(
    command: Command,
    running: RunningCall,
    outcome: RemoteOutcome,
    isOnly: boolean,
    abandon: (call: OutgoingCall, reason: Error) => void,
  ) {
    this.command = command
    this.args = new RawJson(encodeJson(command.args))
    this.kwargs = hasNoKeys(command.kwargs) ? NO_KWARGS : new RawJson(encodeJson(command.kwargs))
    this.running = running
    this.outcome = outcome
    this.isOnly = isOnly
    this.#abandon = abandon
  }

  /** Whether the call has been sent, or is about to be, and is waiting for its answer. */
  get isPending(): boolean {
    return this.pending?.value !== undefined
  }

  requestAt(nowMs: number): BundledRequest {
    const { fun: command, function_id, locs: resources, version_constraint } = this.command
    return {
      request_id: this.requestId,
      command,
      args: this.args,
      kwargs: this.kwargs,
      resources,
      function_id,
      version_constraint,
      deadline_ms: Math.max(0, Math.ceil(this.running.deadlineMs - nowMs)),
    }
  }

  /** @param failure Why this attempt failed, or undefined if it was answered. */
  endSpan(failure?: string): void {
    const { span } = this
    if (span === undefined) return
    this.span = undefined
    if (failure !== undefined) span.fail(failure)
    span.end()
  }
}
