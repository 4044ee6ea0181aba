/** Admits the readers of output at a gateway, and ends them with their logins or their server. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { UserRights, userRefusal } from '../../authorization/index.ts'
import type { NodeHost } from '../../host/index.ts'
import type { Caller } from '../../rpc/index.ts'
import { isMessageId } from '../../systems/queue/index.ts'
import { tokensSystem } from '../../systems/tokens/system.ts'
import {
  type AdmittedLogin,
  endsLogin,
  loginOf,
  type UserConnection,
} from '../../systems/users/index.ts'
import type { RemoteIdentity } from '../../transport/index.ts'
import { ownerOfJob, RPC_CODES, RpcError } from '../../wire/index.ts'
import { GatewayError, refusedAccess } from './gateway-answers.ts'
import type { OutputAddress } from './gateway-paths.ts'
import { OutputStream, unknownJob } from './output-stream.ts'

const STREAMS_MAX = 10_000

export interface GatewayVisitor {
  readonly caller: Caller
  readonly identity: RemoteIdentity
}

export class GatewayOutputs {
  readonly #host: NodeHost
  readonly #streams = new Set<OutputStream>()
  #isClosed = false

  constructor(host: NodeHost) {
    this.#host = host
  }

  /** @throws {GatewayError} If the stream cannot begin. */
  async serve(
    job: OutputAddress,
    { caller, identity }: GatewayVisitor,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const { systems, users } = this.#host
    const tokens = systems.of(tokensSystem).api
    const { name = '', token } = identity
    const login = loginOf(identity)
    if (this.#isClosed || this.#streams.size >= STREAMS_MAX) throw unavailable()
    if (!isMessageId(job.id)) throw unknownJob()
    const reader = login === undefined ? caller : this.#admit(login, job, caller)
    const stream = new OutputStream(this.#host, reader, job, response)
    const connection = login && connectionOf(login, stream)
    this.#streams.add(stream)
    if (connection !== undefined) users.opened(connection)
    try {
      await stream.send(request, () => !(token && tokens?.refusalOf({ ...token, name })))
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      throw error.rpcCode === RPC_CODES.forbidden ? forbidden(error) : unavailable()
    } finally {
      this.#streams.delete(stream)
      if (connection !== undefined) users.closed(connection)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const stream of this.#streams) stream.end()
  }

  /** Returns a caller that may read output, if the job is the user's own. */
  #admit(login: AdmittedLogin, { id, queue }: OutputAddress, caller: Caller): Caller {
    const { users } = this.#host
    if (!login.rights.mayFollowJobs(queue))
      throw forbidden(userRefusal(`follow jobs of ${queue}`, 'jobs'))
    if (ownerOfJob(id)?.id !== login.user.id) throw unknownJob()
    const refusal = users.connectionRefusal(login)
    if (refusal !== undefined) throw refusedAccess(refusal)
    const rights = new UserRights({ call: ['queue_job_output'] })
    return users.callerOf({ ...login.user }, rights, caller.connectionId, caller.remote)
  }
}

/** A stream counts as a connection of its user. */
function connectionOf(login: AdmittedLogin, stream: OutputStream): UserConnection {
  return {
    login,
    subscriptionCount: 0,
    obey(order) {
      if (endsLogin(order, login)) stream.end()
    },
    checkDeadlines(now) {
      if (login.expiresAt !== undefined && now >= login.expiresAt) stream.end()
    },
  }
}

function forbidden({ message }: Error): GatewayError {
  return new GatewayError(403, 'forbidden', message)
}

function unavailable(): GatewayError {
  return new GatewayError(503, 'unavailable', 'the output cannot be read now: try again')
}
