/** Serves the requests of a user that their `call` list does not decide, on any transport. */
import { UserRights } from '../../../../cluster/authorization/index.ts'
import type { AdmittedLogin, NodeUsers } from '../../../../cluster/users/index.ts'
import type { Env } from '../../../../core/base/index.ts'
import type { RequestSource } from '../../../../core/rpc/index.ts'
import {
  encodeRpcError,
  encodeRpcResponse,
  RPC_CODES,
  RpcError,
  type RpcRequest,
} from '../../../../core/wire/index.ts'
import type { AdmittedRequests } from '../admitted-requests.ts'
import { decideOnJobs, type JobDecision } from './user-jobs.ts'
import { answerRunList, isRunList } from './user-runs.ts'

export interface UserRequestDeps {
  readonly env: Env
  readonly users: NodeUsers
  readonly requests: Pick<AdmittedRequests, 'execute'>
}

export interface AskingUser {
  readonly login: AdmittedLogin
  readonly source: RequestSource
  /** The login may end while `canFollow` is asked. */
  hasEnded(): boolean
  respond(text: string): void
}

/**
 * Returns false if the request is an ordinary call, which the caller then has to execute.
 * @throws {RpcError} With code 403 if the user may not make the request.
 */
export function serveUserRequest(
  { env, requests, users }: UserRequestDeps,
  request: RpcRequest,
  { hasEnded, login, respond, source }: AskingUser,
): boolean {
  const [first] = request.cmds
  // Clients call `echo` to keep an idle connection alive.
  if (first?.fun === 'echo' && request.u.startsWith('heartbeat-')) {
    respond(encodeRpcResponse(request.u, new Map([[first.name, 'null']]), [], null))
    return true
  }
  const decided = isRunList(request)
    ? answerRunList({ env, requests, users }, request, { hasEnded, login, source })
    : decideOnJobs(request, login, () => env.random.ulid(), users)
  if (decided === undefined) return false
  const { inFlight, origin } = source
  function carryOut(decision: JobDecision): void {
    if (hasEnded()) return
    if ('answer' in decision) return respond(decision.answer)
    const { connectionId, remote } = source.caller
    const rights = new UserRights({ call: [decision.fun] })
    const caller = users.callerOf({ ...login.user }, rights, connectionId ?? '', remote ?? '')
    requests.execute(decision.request, { caller, inFlight, origin }, respond)
  }
  function refuse(error: unknown): void {
    const isMeant = error instanceof RpcError
    if (!isMeant) env.log.scope('server').error('the request of a user failed', error)
    const failure = { code: RPC_CODES.internal, message: 'Internal server error', details: null }
    if (!hasEnded()) respond(encodeRpcError(request.u, isMeant ? error.toObject() : failure))
  }
  if (decided instanceof Promise) void decided.then(carryOut).catch(refuse)
  else carryOut(decided)
  return true
}
