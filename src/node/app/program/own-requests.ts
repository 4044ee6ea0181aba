/** Runs the requests of the application's own client on its node. */

import { LinkedList } from '../../../core/base/index.ts'
import { encodeCall } from '../../../core/client/call-frame.ts'
import { directAnswer } from '../../../core/rpc/calls.ts'
import { type Caller, ownCaller, type RequestSource } from '../../../core/rpc/index.ts'
import { decodeRpcRequest, parseFrame } from '../../../core/wire/index.ts'
import type { DirectCall } from '../../../jobs/server/index.ts'
import { queueSystem } from '../../../jobs/server/system.ts'
import type { OwnNode } from '../../client/in-process-client.ts'
import type { NodeHost } from '../../host/index.ts'

export type OwnRequestsHost = Pick<
  NodeHost,
  | 'callMeters'
  | 'callMiddleware'
  | 'env'
  | 'executor'
  | 'originWithin'
  | 'settings'
  | 'systems'
  | 'tracer'
>

type Start = ReturnType<OwnNode['request']>

export class OwnRequests implements OwnNode {
  readonly #host: OwnRequestsHost
  readonly #caller: Caller
  readonly #queues

  constructor(host: OwnRequestsHost) {
    this.#host = host
    this.#caller = ownCaller(host.settings.clusterId)
    this.#queues = host.systems.of(queueSystem)
  }

  request(frame: string): Start {
    const { executor } = this.#host
    return (respond, within, traceKey) => {
      const source = this.#sourceOf(within, traceKey)
      executor.execute(decodeRpcRequest(parseFrame(frame), frame), source, respond)
      return () => executor.abandon(source)
    }
  }

  direct(...[fun, args, kwargs, copy]: Parameters<OwnNode['direct']>): Start | undefined {
    const { callMeters, callMiddleware, env, executor, settings, tracer } = this.#host
    const service = this.#queues.api?.service
    // The registered function of an operator's change also writes the audit log.
    if (!service || callMiddleware.length > 0 || queueSystem.changes?.[fun]) return undefined
    let call: DirectCall | undefined
    try {
      call = service.valuesOf(fun)?.[copy](args, kwargs)
    } catch {
      // As a frame, a value that cannot be carried gets the error that other clients get.
    }
    if (call === undefined) return undefined
    return (respond, within) => {
      // The call may have waited for the start of the node, or for its turn.
      if (callMiddleware.length > 0 || executor.isStopping)
        return this.request(encodeCall(env.random.ulid(), fun, call.args, call))(respond, within)
      const timeoutMs = settings.rpcRequestTimeoutSeconds * 1000
      const origin = callMeters && this.#host.originWithin(within)
      return service.start(call, { timeoutMs, origin, tracer, ledger: executor.direct }, (end) =>
        respond(directAnswer(end, settings.rpcErrorDetailsStack, env.clock)),
      )
    }
  }

  /** Each request gets its own source, so that it can be abandoned individually. */
  #sourceOf(within: string | undefined, traceKey: string | undefined): RequestSource {
    const origin = this.#host.originWithin(within)
    return { caller: this.#caller, inFlight: new LinkedList<object>(), origin, traceKey }
  }
}
