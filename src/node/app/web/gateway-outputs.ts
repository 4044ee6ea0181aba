/** Admits the readers of output over HTTP, and ends them with their logins or their server. */
import { UserRights } from '../../../cluster/authorization/index.ts'
import { tokensSystem } from '../../../cluster/tokens/system.ts'
import { type AdmittedLogin, loginOf } from '../../../cluster/users/index.ts'
import type { Caller } from '../../../core/rpc/index.ts'
import { isMessageId } from '../../../jobs/server/index.ts'
import type { NodeHost } from '../../host/index.ts'
import { failureOfReading, GatewayError, unknownJob } from './gateway-answers.ts'
import type { OutputAddress } from './gateway-paths.ts'
import type { HttpVisitor } from './http-visitors.ts'
import { holdAsConnection } from './open-request.ts'
import { type OutputPosition, OutputStream } from './output-stream.ts'

const STREAMS_MAX = 10_000

export class GatewayOutputs {
  readonly #host: NodeHost
  readonly #streams = new Set<OutputStream>()
  #isClosed = false

  constructor(host: NodeHost) {
    this.#host = host
  }

  /**
   * @param gone Aborts when the reader has left.
   * @returns Undefined if the reader has already had the last event.
   * @throws {GatewayError} If the stream cannot begin.
   */
  async open(
    job: OutputAddress,
    visitor: HttpVisitor,
    position: OutputPosition,
    gone: AbortSignal,
  ): Promise<OutputStream | undefined> {
    const login = loginOf(visitor.identity)
    if (!isMessageId(job.id)) throw unknownJob()
    let stream: OutputStream | undefined
    try {
      if (login !== undefined && !(await this.#mayFollow(login, job))) throw unknownJob()
      stream = this.#add(job, visitor, gone)
      if (login !== undefined) holdAsConnection(this.#host.users, login, stream)
      if (await stream.begin(position)) return stream
    } catch (error) {
      stream?.end()
      throw failureOfReading(error)
    }
    stream.end()
    return undefined
  }

  close(): void {
    this.#isClosed = true
    for (const stream of this.#streams) stream.end()
  }

  #add(job: OutputAddress, visitor: HttpVisitor, gone: AbortSignal): OutputStream {
    if (this.#isClosed || this.#streams.size >= STREAMS_MAX || gone.aborted)
      throw new GatewayError(503, 'unavailable', 'the output cannot be read now: try again')
    const isAllowed = () => this.#isStillAllowed(visitor, job)
    const stream = new OutputStream(this.#host, this.#readerOf(visitor), job, isAllowed)
    this.#streams.add(stream)
    stream.ended.addEventListener('abort', () => this.#streams.delete(stream))
    gone.addEventListener('abort', () => stream.end(), { signal: stream.ended })
    return stream
  }

  /** A user's grant has no function of the queues, so their stream gets the one that it needs. */
  #readerOf({ caller, identity }: HttpVisitor): Caller {
    const login = loginOf(identity)
    if (login === undefined) return caller
    const rights = new UserRights({ call: ['queue_job_output'] })
    return this.#host.users.callerOf({ ...login.user }, rights, caller.connectionId, caller.remote)
  }

  #isStillAllowed(
    { identity, isWithdrawn }: HttpVisitor,
    job: OutputAddress,
  ): boolean | Promise<boolean> {
    const { name = '', token } = identity
    const login = loginOf(identity)
    if (login !== undefined) return this.#mayFollow(login, job)
    if (isWithdrawn()) return false
    return !(token && this.#host.systems.of(tokensSystem).api?.refusalOf({ ...token, name }))
  }

  async #mayFollow(login: AdmittedLogin, { id, queue }: OutputAddress): Promise<boolean> {
    return (await this.#host.users.hiddenJobs(login, queue, [id])).length === 0
  }
}
