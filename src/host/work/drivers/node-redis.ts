/** Observes the commands of node-redis through its diagnostics channels. */
import { type ChannelListener, subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type Cancel, currentScope, type Env, type WorkScope } from '../../../base/index.ts'
import { type EndRequest, failureCode } from '../outgoing-requests.ts'

interface Recorder {
  readonly env: Env
  begin(host: string, scope: WorkScope | undefined): EndRequest
}

interface RedisCommand {
  readonly command: string
  readonly serverAddress: string
  readonly serverPort?: number
  readonly error?: unknown
}

const BLOCKING_COMMAND = /^(?:B[LRZ]|XREAD|WAIT)/i
const LISTENERS = Object.entries({
  'tracing:node-redis:command:start': began,
  'tracing:node-redis:command:error': ended,
  'tracing:node-redis:command:asyncStart': ended,
}) as [string, ChannelListener][]

let recorders: readonly Recorder[] = []
const running = new WeakMap<object, EndRequest>()

export function watchNodeRedis(recorder: Recorder): Cancel {
  if (recorders.length === 0) for (const [name, listener] of LISTENERS) subscribe(name, listener)
  recorders = [...recorders, recorder]
  return () => {
    recorders = recorders.filter((other) => other !== recorder)
    if (recorders.length === 0)
      for (const [name, listener] of LISTENERS) unsubscribe(name, listener)
  }
}

function began(request: RedisCommand): void {
  const { command, serverAddress, serverPort } = request
  if (BLOCKING_COMMAND.test(command)) return
  const host = serverPort === undefined ? 'redis' : `${serverAddress}:${serverPort}`
  const scope = currentScope()
  const recorder = recorders.find(({ env }) => env === scope?.site?.env) ?? recorders[0]
  if (recorder !== undefined) running.set(request, recorder.begin(host, scope))
}

function ended(request: RedisCommand): void {
  running.get(request)?.('error' in request ? failureCode(request.error) : undefined)
  running.delete(request)
}
