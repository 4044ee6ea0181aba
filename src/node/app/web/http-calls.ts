/** Runs a client's request that has come in the body of an HTTP request. */

import { type AdmittedLogin, loginOf } from '../../../cluster/users/index.ts'
import { LinkedList } from '../../../core/base/index.ts'
import {
  decodeRpcRequest,
  encodeRpcError,
  parseFrame,
  RPC_CODES,
  RpcError,
  type RpcRequest,
} from '../../../core/wire/index.ts'
import { type RunningFabric, serveUserRequest } from '../../host/index.ts'
import { GatewayError, refusedAccess } from './gateway-answers.ts'
import type { HttpVisitor } from './http-visitors.ts'
import { holdAsConnection, type OpenRequest } from './open-request.ts'

const REQUESTS_MAX = 10_000
const POLLS: ReadonlySet<string | undefined> = new Set(['queue_job_output', 'queue_job_status'])

export class HttpCalls {
  readonly #running: RunningFabric
  readonly #draining: AbortSignal
  #open = 0

  /** @param draining Aborts when the web server wants to close, which a poll must not delay. */
  constructor(running: RunningFabric, draining: AbortSignal) {
    this.#draining = draining
    this.#running = running
  }

  frameOf(command: object): string {
    return JSON.stringify({ role: 'rpc', u: this.#running.host.env.random.ulid(), cmds: [command] })
  }

  /**
   * Resolves with the answer that the same frame would get on a WebSocket.
   * @throws {FrameError} If the text is no request.
   * @throws {GatewayError} If the request has not begun, because a limit is reached.
   */
  async execute(text: string, visitor: HttpVisitor, left: AbortSignal): Promise<string> {
    const frame = parseFrame(text)
    if (frame.role !== 'rpc')
      throw new GatewayError(400, 'invalid_body', 'only calls and jobs work without a WebSocket')
    const request = decodeRpcRequest(frame, text)
    const gone = POLLS.has(request.cmds[0]?.fun) ? AbortSignal.any([left, this.#draining]) : left
    if (this.#open >= REQUESTS_MAX || gone.aborted)
      throw new GatewayError(503, 'overloaded', 'the node takes no more requests now: try again')
    const ending = new AbortController()
    const open = { ended: ending.signal, end: () => ending.abort() }
    gone.addEventListener('abort', open.end)
    this.#open++
    try {
      const login = loginOf(visitor.identity)
      if (login !== undefined) this.#admit(login, request, open)
      return this.#running.host.users.errors.frame(await this.#answer(request, visitor, open.ended))
    } finally {
      this.#open--
      gone.removeEventListener('abort', open.end)
      open.end()
    }
  }

  /** The login has counted as one request already. It may have ended while the body arrived. */
  #admit(login: AdmittedLogin, { cmds }: RpcRequest, open: OpenRequest): void {
    const { users } = this.#running.host
    const ended = users.endOf(login)
    if (ended !== undefined) throw refusedAccess(ended)
    const limited = cmds.length > 1 ? users.rateRefusal(login, cmds.length - 1) : undefined
    if (limited !== undefined) throw refusedAccess({ status: 429, reason: limited })
    if (POLLS.has(cmds[0]?.fun)) holdAsConnection(users, login, open)
  }

  #answer(request: RpcRequest, { caller, identity }: HttpVisitor, ended: AbortSignal) {
    const { host, requests } = this.#running
    const { promise, reject, resolve: respond } = Promise.withResolvers<string>()
    const source = { caller, inFlight: new LinkedList<object>() }
    ended.addEventListener('abort', () => {
      requests.abandon(source)
      // A poll can be repeated. A call may have run, so its caller must learn that it was lost.
      const message = 'the request was ended before its answer'
      if (POLLS.has(request.cmds[0]?.fun))
        respond(encodeRpcError(request.u, { code: RPC_CODES.overloaded, message, details: null }))
      else reject(new GatewayError(502, 'bad_gateway', message))
    })
    const login = loginOf(identity)
    const deps = { env: host.env, users: host.users, requests }
    try {
      const asking = login && { login, source, respond, hasEnded: () => ended.aborted }
      if (!(asking && serveUserRequest(deps, request, asking)))
        requests.execute(request, source, respond)
    } catch (error) {
      if (!(error instanceof RpcError)) reject(error)
      else respond(encodeRpcError(request.u, error.toObject()))
    }
    return promise
  }
}
