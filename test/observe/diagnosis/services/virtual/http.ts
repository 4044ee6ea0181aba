/** The clients and servers of HTTP in virtual time, with their timeouts, aborts and resets. */
import type { TraceHeaders } from '../../../../../src/observe/recording/edges/trace-headers.ts'
import { beginRequest, serveRequest } from '../../../../support/simulated-http.ts'
import { statusError } from '../program.ts'
import type { VirtualProcess } from './process.ts'

export interface Request {
  /** The method and the pattern, such as `GET /stock/:id`. */
  readonly route: string
  readonly id: number
  readonly headers?: TraceHeaders
}

export interface Answer {
  readonly status: number
  readonly body?: unknown
}

/** Takes a request to its server. It returns the function by which the client hangs up. */
export type Way = (request: Request, reply: (answer: Answer) => void) => () => void

export const BAD_GATEWAY: Answer = { status: 502 }

interface Outgoing extends Omit<Request, 'headers'> {
  readonly host: string
  readonly timeoutMs: number
}

/** Resolves with the body of a good answer. */
export async function request(
  from: VirtualProcess,
  way: Way,
  outgoing: Outgoing,
): Promise<unknown> {
  const { env, node } = from
  const { host, id, route, timeoutMs } = outgoing
  const [method, pattern] = route.split(' ')
  const asking = beginRequest(node, host, method, `${pattern}?id=${id}`)
  const answered = Promise.withResolvers<Answer>()
  const hangUp = way({ route, id, headers: asking.headers }, (answer) => {
    env.timers.after(0, () => answered.resolve(answer))
  })
  const cancel = env.timers.after(timeoutMs, () => {
    asking.failed('TimeoutError')
    hangUp()
    answered.reject(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
  })
  const { body, status } = await answered.promise
  cancel()
  asking.answered(status, body)
  if (status >= 500) throw statusError(status)
  return body
}

export class VirtualServer {
  readonly #process: VirtualProcess
  readonly #handle: (request: Request) => Promise<unknown>
  readonly #unanswered = new Set<(answer: Answer) => void>()

  constructor(process: VirtualProcess, handle: (request: Request) => Promise<unknown>) {
    this.#process = process
    this.#handle = handle
  }

  readonly accept: Way = (request, reply) => {
    const { clock, timers } = this.#process.env
    const arrivedMs = clock.monotonic()
    const hungUp = Promise.withResolvers<undefined>()
    this.#unanswered.add(reply)
    timers.after(0, async () => {
      const answer = await this.#serve(request, clock.monotonic() - arrivedMs, hungUp.promise)
      if (this.#unanswered.delete(reply) && answer !== undefined) reply(answer)
    })
    return () => void timers.after(0, () => hungUp.resolve(undefined))
  }

  /** The process has ended, so its balancer answers the open requests. */
  reset(): void {
    for (const reply of this.#unanswered) reply(BAD_GATEWAY)
    this.#unanswered.clear()
  }

  /** The handler goes on after its client has hung up, as it does in a real server. */
  async #serve(
    request: Request,
    blockedMs: number,
    hungUp: Promise<undefined>,
  ): Promise<Answer | undefined> {
    const [method = '', path = ''] = request.route.split(' ')
    const served = { method, path, headers: request.headers ?? {}, blockedMs }
    let body: unknown
    const status = await serveRequest(this.#process.node, served, async () => {
      body = await Promise.race([this.#handle(request), hungUp])
      return body === undefined ? undefined : 200
    })
    return status === undefined ? undefined : { status, body }
  }
}
