/**
 * One command that is sent to the nodes that may run it, one after another, until one has answered.
 */
import type { DeadlineHandle, MapHandle, Replica, TraceSpan } from '../../base/index.ts'
import type { Plan } from '../../fabric/index.ts'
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
import type { PartialResultReceiver } from './remote-partial-results.ts'

/** The state of the call; outgoing-calls.ts changes it. */
export class OutgoingCall {
  readonly command: Command
  readonly args: RawJson
  readonly kwargs: RawJson
  /** The command as the executor of this node runs it. */
  readonly running: RunningCall
  readonly outcome: RemoteOutcome
  /** No other node can replace the first. */
  readonly isOnly: boolean
  readonly #abandon: (call: OutgoingCall, reason: Error) => void
  /** Listens for the abort of the caller's request. */
  readonly onAbort = (reason: Error): void => this.#abandon(this, reason)
  /** Nodes that have not run it. */
  tried: Set<string> | undefined
  deadline: DeadlineHandle<OutgoingCall> | undefined
  /** The way to another cluster; undefined: its node is in this one. */
  plan: Plan | undefined
  /** The balancer's record of the target, if the function has several replicas. */
  replica: Replica | undefined
  cluster = ''
  sentMs = 0
  /**
   * It went by neighbours, without a link to its node: it may end at a node that knows no further
   * way.
   */
  isIndirect = false
  /** Its place among the pending calls. */
  pending: MapHandle | undefined
  requestId = ''
  target = ''
  /** The neighbour it was sent to. */
  hop = ''
  /** Names the caller to the other node; see {@link CallerNames.memberFor}. */
  callerMember = ''
  /** Length of the answer's path. */
  hopCount: number | undefined
  /** Span of this attempt, if the command is traced. */
  span: TraceSpan | undefined
  /** Undefined: the caller waits for the result only. */
  reception: PartialResultReceiver | undefined

  /** @throws EncodingError for an argument without a JSON form */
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

  /** It was sent, or is about to be, and waits for its answer. */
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

  /** @param failure why this attempt failed; undefined: it has an answer */
  endSpan(failure?: string): void {
    const { span } = this
    if (span === undefined) return
    this.span = undefined
    if (failure !== undefined) span.fail(failure)
    span.end()
  }
}
