/**
 * Applies admission rules to client-style requests. Nodes of other clusters can also send such
 * requests, as `rpc` frames on their links, and those are subject to the rules for calls over the
 * fabric.
 */
import {
  type Executor,
  type Following,
  type FunctionNames,
  type RequestSource,
  resolveAliases,
} from '../../../core/rpc/index.ts'
import {
  encodeRpcError,
  FOREIGN_CALLER_TEXT,
  RPC_CODES,
  type RpcRequest,
} from '../../../core/wire/index.ts'
import type { Admission } from './admission.ts'

type Respond = (text: string) => void

export class AdmittedRequests
  implements Pick<Executor, 'abandon' | 'execute' | 'follow' | 'requests'>
{
  readonly #executor: Executor
  readonly #clusterId: string
  readonly #admission: Pick<Admission, 'requestRefusal'>
  readonly #names: FunctionNames

  constructor(
    executor: Executor,
    clusterId: string,
    admission: Pick<Admission, 'requestRefusal'>,
    names: FunctionNames,
  ) {
    this.#names = names
    this.#executor = executor
    this.#clusterId = clusterId
    this.#admission = admission
  }

  execute(given: RpcRequest, source: RequestSource, respond: Respond): void {
    const request = resolveAliases(given, this.#names)
    if (this.#admits(request, source, respond)) this.#executor.execute(request, source, respond)
  }

  follow(
    given: RpcRequest,
    source: RequestSource,
    respond: Respond,
    following: Following,
  ): (reason: string) => void {
    const request = resolveAliases(given, this.#names)
    if (this.#admits(request, source, respond))
      return this.#executor.follow(request, source, respond, following)
    following.onEnd()
    return () => {}
  }

  abandon(source: RequestSource): void {
    this.#executor.abandon(source)
  }

  requests(): readonly RpcRequest[] {
    return this.#executor.requests()
  }

  /** Returns false if the request is refused. It has then already been answered with the reason. */
  #admits(
    { cmds, u }: RpcRequest,
    { caller: { viewerCluster: cluster } }: RequestSource,
    respond: Respond,
  ): boolean {
    if (cluster === this.#clusterId) return true
    for (const { fun } of cmds) {
      const reason = this.#admission.requestRefusal(cluster, fun)
      if (reason === undefined) continue
      respond(
        encodeRpcError(u, {
          code: reason === 'rate_limited' ? RPC_CODES.rateLimited : RPC_CODES.forbidden,
          message: `${FOREIGN_CALLER_TEXT.write(cluster)} may not call '${fun}' here`,
          details: { reason, command: fun, source_cluster: cluster },
        }),
      )
      return false
    }
    return true
  }
}
