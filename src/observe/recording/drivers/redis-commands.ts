/** Decides which Redis commands are measured, and which of them have waited behind another. */
import { callingWork } from '../../../core/base/index.ts'
import { blockingCommandReason } from '../../../core/wire/index.ts'
import type { Caller, EndOperation } from '../dependency-meters.ts'
import type { RequestWait } from '../outgoing-requests.ts'
import type { RequestStep } from '../request-step.ts'
import { redisSummary } from './redis-summary.ts'

/** These may wait by design. The server answers in order, so later commands wait with them. */
const BLOCKING = /^(?:B[LRZ]|WAIT)/i
/** These block only with the option `BLOCK`. */
const OF_STREAMS = /^XREAD/i
/** These subscribe, or are what a client sends by itself to set up a connection. */
const OF_CONNECTIONS =
  /^(?:[PS]?(?:UN)?SUBSCRIBE|MONITOR|HELLO|AUTH|CLIENT|INFO|SELECT|READONLY|ASKING|CLUSTER|SENTINEL|QUIT)/i
/** A client that is dropped with a blocking command may never settle it. */
const CONNECTIONS_MAX = 1_000

export function isOfApplication(command: string): boolean {
  return !OF_CONNECTIONS.test(command)
}

export interface RedisCommand {
  readonly name: string
  readonly args?: readonly unknown[] | undefined
}

export interface RedisServer {
  readonly name: string
  readonly waitsFor?: RequestWait
}

function mayBlock({ args, name }: RedisCommand): boolean {
  const isBlock = (word: unknown) => typeof word === 'string' && word.toUpperCase() === 'BLOCK'
  return BLOCKING.test(name) || (OF_STREAMS.test(name) && args?.some(isBlock) === true)
}

export class RedisCommands {
  /** The latest unanswered blocking command of each connection. */
  readonly #blockers = new Map<unknown, { readonly reason: string }>()

  begin(
    connection: unknown,
    command: RedisCommand,
    caller: Caller,
    server: RedisServer,
    onStep?: (step: RequestStep) => void,
  ): EndOperation {
    if (mayBlock(command)) return this.#block(connection, caller)
    const summary = redisSummary(command.name)
    const end = caller.begin(server.name, 'request', {
      waitsFor: server.waitsFor,
      summary,
      isQuery: true,
      onStep,
    })
    const blocker = this.#blockers.size === 0 ? undefined : this.#blockers.get(connection)
    return blocker === undefined ? end : (failure, _, answer) => end(failure, blocker, answer)
  }

  #block(connection: unknown, { labels: { caller } }: Caller): EndOperation {
    const blockers = this.#blockers
    const blocker = { reason: blockingCommandReason(caller && callingWork(caller).name) }
    if (blockers.size >= CONNECTIONS_MAX) blockers.clear()
    if (connection !== undefined) blockers.set(connection, blocker)
    return () => {
      if (blockers.get(connection) === blocker) blockers.delete(connection)
    }
  }
}
