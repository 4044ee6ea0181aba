/** Runs the requests of the application's own client on its node. */
import { LinkedList } from '../../../core/base/index.ts'
import { encodeCall } from '../../../core/client/call-frame.ts'
import { type Caller, ownCaller, type RequestSource } from '../../../core/rpc/index.ts'
import { bareRequest, CALL_LABEL, decodeRpcRequest, parseFrame } from '../../../core/wire/index.ts'
import type { PortCall } from '../../../jobs/server/index.ts'
import { queueSystem } from '../../../jobs/server/system.ts'
import type { OwnAnswer, OwnNode } from '../../client/in-process-client.ts'
import type { NodeHost } from '../../host/index.ts'

export type OwnRequestsHost = Pick<
  NodeHost,
  'callMiddleware' | 'executor' | 'originWithin' | 'registry' | 'settings' | 'systems'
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
    return (respond, within) => {
      const source = this.#sourceOf(within)
      executor.execute(decodeRpcRequest(parseFrame(frame), frame), source, respond)
      return () => executor.abandon(source)
    }
  }

  portRequest(...[id, fun, args, kwargs]: Parameters<OwnNode['portRequest']>): Start | undefined {
    if (this.#host.callMiddleware.length > 0) return undefined
    const call = this.#queues.api?.port.prepare(fun, args, kwargs)
    return call && ((respond, within) => this.#throughPort(id, call, respond, within))
  }

  #throughPort(
    id: string,
    { args, fun, kwargs, read, run }: PortCall,
    respond: (answer: OwnAnswer) => void,
    within: string | undefined,
  ): () => void {
    const { callMiddleware, executor, registry } = this.#host
    const fn = registry.named(fun)
    // Middleware expects parsed arguments, and may have been added while the call waited to start.
    if (fn === undefined || callMiddleware.length > 0)
      return this.request(encodeCall(id, fun, args, { kwargs }))(respond, within)
    const source = this.#sourceOf(within)
    const request = bareRequest(id, {
      name: CALL_LABEL,
      fun,
      args,
      kwargs,
      locs: [],
      function_id: null,
      version_constraint: null,
      target_cluster: null,
      routing_topic: null,
    })
    const resolve = (answer: unknown): void => respond({ value: read(answer) })
    executor.executeWithValues(request, source, { fn, run, resolve }, respond)
    return () => executor.abandon(source)
  }

  /** Each request gets its own source, so that it can be abandoned individually. */
  #sourceOf(within: string | undefined): RequestSource {
    const origin = this.#host.originWithin(within)
    return { caller: this.#caller, inFlight: new LinkedList<object>(), origin }
  }
}
