/** Runs a client's request that has come in the body of an HTTP request. */

import { type AdmittedLogin, loginOf } from '../../../cluster/users/index.ts'
import { LinkedList } from '../../../core/base/index.ts'
import {
  decodeRpcRequest,
  encodeRpcError,
  POLL_BATCH_ROLE,
  POLL_FUNCTIONS,
  parseFrame,
  RPC_CODES,
  RpcError,
  type RpcRequest,
} from '../../../core/wire/index.ts'
import { type RunningFabric, serveUserRequest } from '../../host/index.ts'
import { GatewayError, refusedAccess } from './gateway-answers.ts'
import type { HttpVisitor } from './http-visitors.ts'
import { holdAsConnection, type OpenRequest } from './open-request.ts'
import { type DecodedBatch, decodeBatch, firstAnswers } from './poll-batches.ts'

const REQUESTS_MAX = 10_000

type Work = Pick<DecodedBatch, 'cost' | 'requests'>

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
   * Resolves with the answer that the same frame would get on a WebSocket, or with the first
   * answers to a batch of polls.
   * @throws {FrameError} If the text is no request.
   * @throws {GatewayError} If the request has not begun, because a limit is reached.
   */
  async execute(text: string, visitor: HttpVisitor, left: AbortSignal): Promise<string> {
    const frame = parseFrame(text)
    const { env, users } = this.#running.host
    const answer = async (request: RpcRequest, ended: AbortSignal): Promise<string> =>
      users.errors.frame(await this.#answer(request, visitor, ended), { request, source: visitor })
    if (frame.role === POLL_BATCH_ROLE) {
      const batch = decodeBatch(frame)
      return this.#whileOpen(batch, visitor, left, async (ended) => {
        // Node.js warns about a signal that has many listeners, so each poll gets its own.
        const answers = batch.requests.map((one) => answer(one, AbortSignal.any([ended])))
        return JSON.stringify(await firstAnswers(env.timers, answers, batch.waitMs))
      })
    }
    if (frame.role !== 'rpc')
      throw new GatewayError(400, 'invalid_body', 'only calls and jobs work without a WebSocket')
    const request = decodeRpcRequest(frame, text)
    const work = { requests: [request], cost: request.cmds.length - 1 }
    return this.#whileOpen(work, visitor, left, (ended) => answer(request, ended))
  }

  /** Admits the work of one HTTP request, and drops what is left of it when `run` has ended. */
  async #whileOpen(
    work: Work,
    visitor: HttpVisitor,
    left: AbortSignal,
    run: (ended: AbortSignal) => Promise<string>,
  ): Promise<string> {
    const gone = work.requests.every(isPoll) ? AbortSignal.any([left, this.#draining]) : left
    if (this.#open >= REQUESTS_MAX || gone.aborted)
      throw new GatewayError(503, 'overloaded', 'the node takes no more requests now: try again')
    const ending = new AbortController()
    const open = { ended: ending.signal, end: () => ending.abort() }
    gone.addEventListener('abort', open.end)
    this.#open += work.requests.length
    try {
      const login = loginOf(visitor.identity)
      if (login !== undefined) this.#admit(login, work, open)
      return await run(open.ended)
    } finally {
      this.#open -= work.requests.length
      gone.removeEventListener('abort', open.end)
      open.end()
    }
  }

  /** The login has counted as one request already. It may have ended while the body arrived. */
  #admit(login: AdmittedLogin, { cost, requests }: Work, open: OpenRequest): void {
    const { users } = this.#running.host
    const ended = users.endOf(login)
    if (ended !== undefined) throw refusedAccess(ended)
    const limited = cost > 0 ? users.rateRefusal(login, cost) : undefined
    if (limited !== undefined) throw refusedAccess({ status: 429, reason: limited })
    if (requests.every(isPoll)) holdAsConnection(users, login, open)
  }

  #answer(request: RpcRequest, { caller, identity }: HttpVisitor, ended: AbortSignal) {
    const { host, requests } = this.#running
    const { promise, reject, resolve: respond } = Promise.withResolvers<string>()
    const source = { caller, inFlight: new LinkedList<object>() }
    ended.addEventListener('abort', () => {
      requests.abandon(source)
      // A poll can be repeated. A call may have run, so its caller must learn that it was lost.
      const message = 'the request was ended before its answer'
      if (isPoll(request))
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

function isPoll({ cmds }: RpcRequest): boolean {
  return POLL_FUNCTIONS.includes(cmds[0]?.fun)
}
