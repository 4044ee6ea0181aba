/**
 * Lets a running function make a call on one specific node. The call never fails over to another
 * node.
 */
import type { Env } from '../../base/index.ts'
import { type FunctionEntry, RPC_CODES, RpcError } from '../../wire/index.ts'
import { type Call, Cancellation, RunningCall } from '../call.ts'
import type { Forwarder } from './forwarder.ts'

interface CallArguments {
  readonly args?: readonly unknown[]
  readonly kwargs?: Readonly<Record<string, unknown>>
}

/** @param timeoutMs Defaults to the remaining time of the parent call. */
export type CallNode = (
  target: FunctionEntry,
  given: CallArguments,
  parent: Call,
  timeoutMs?: number,
) => Promise<unknown>

/**
 * Creates the `CallNode` function. Its promise resolves like that of a remote function, and rejects
 * with an RpcError of code 1004 on a timeout.
 */
export function createNodeCalls(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  calls: Pick<Forwarder, 'functionAt'>,
): CallNode {
  return async (
    target,
    { args = [], kwargs = {} },
    parent,
    timeoutMs = Number.POSITIVE_INFINITY,
  ) => {
    const { function_id, name: fun, version } = target.identity
    const deadlineMs = Math.min(parent.deadlineMs, clock.monotonic() + timeoutMs)
    const cancellation = new Cancellation()
    const fn = { name: fun, versionText: version }
    const call = new RunningCall(
      parent.requestId,
      parent.command,
      parent.caller,
      deadlineMs,
      fn,
      cancellation,
      clock.monotonic,
    )
    if (parent instanceof RunningCall) {
      call.origin = parent.origin
      call.traceKey = parent.traceKey
    }
    const cancelTimer = timers.after(Math.max(0, deadlineMs - clock.monotonic()), () =>
      cancellation.abort(
        new RpcError({
          code: RPC_CODES.timedOut,
          message: `no answer from ${target.node_id} in time`,
        }),
      ),
    )
    const abandon = (): void => cancellation.abort(parent.signal.reason as Error)
    if (parent.signal.aborted) abandon()
    else parent.signal.addEventListener('abort', abandon, { once: true })
    const command = {
      name: parent.command,
      fun,
      args,
      kwargs,
      locs: [],
      // The entry of a hub has an empty function id, because a hub is asked for any function with
      // this name.
      function_id: function_id || null,
      version_constraint: null,
      target_cluster: target.cluster_id,
      routing_topic: null,
    }
    try {
      return await calls.functionAt(target, true).call(command, args, kwargs, call)
    } finally {
      cancelTimer()
      parent.signal.removeEventListener('abort', abandon)
    }
  }
}
