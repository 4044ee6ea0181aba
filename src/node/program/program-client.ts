/**
 * The senders and consumers of the application that embeds a node, and how they shut down with the
 * node.
 */
import { counted, type Env, LinkedList, withTimeLimit } from '../../base/index.ts'
import {
  type Contract,
  InProcessClient,
  type OwnNode,
  type PlainSend,
} from '../../client/for-nodes.ts'
import type { NodeHost } from '../../host/index.ts'
import { ownProgram } from '../../platform/program-name.ts'
import { ownCaller } from '../../rpc/index.ts'
import { replicasSystem } from '../../systems/replicas/system.ts'
import {
  bareRequest,
  CALL_LABEL,
  decodeRpcRequest,
  parseFrame,
  RawJson,
  type RpcRequest,
  wholeCharacters,
} from '../../wire/index.ts'

/** The minimum time that running handlers get to finish when their node stops. */
const HANDLER_SECONDS_MIN = 30

/**
 * @param isReal False for a simulated node, whose behaviour must not depend on the real process.
 */
export function createProgramClient(
  host: Pick<
    NodeHost,
    | 'callMiddleware'
    | 'env'
    | 'executor'
    | 'originWithin'
    | 'release'
    | 'settings'
    | 'systems'
    | 'tracer'
  >,
  isReal: boolean,
  contract: Contract | undefined,
): InProcessClient {
  const { env, executor, settings, tracer } = host
  const caller = ownCaller(settings.clusterId)
  const node: OwnNode = {
    run(request, respond, within) {
      // Each request gets its own source, so that it can be abandoned individually.
      const source = {
        caller,
        inFlight: new LinkedList<object>(),
        origin: host.originWithin(within),
      }
      executor.execute(requestOf(request), source, respond)
      return () => executor.abandon(source)
    },
    get takesPlainSends() {
      return host.callMiddleware.length === 0
    },
  }
  const replicas = host.systems.of(replicasSystem).api
  const uniqueId = replicas && (() => replicas.consumerId())
  return new InProcessClient(
    env,
    {
      contract,
      defaults: settings.defaults,
      program: isReal ? ownProgram() : undefined,
      release: host.release,
      tracer,
      callGraph: settings.callGraph,
      uniqueId,
    },
    node,
  )
}

function wellFormed(payload: RawJson): RawJson {
  const text = wholeCharacters(payload.text).toWellFormed()
  return text === payload.text ? payload : new RawJson(text)
}

function requestOf(request: string | PlainSend): RpcRequest {
  if (typeof request === 'string') return decodeRpcRequest(parseFrame(request), request)
  const [queue, ...payloads] = request.args as [string, ...RawJson[]]
  return bareRequest(request.id, {
    name: CALL_LABEL,
    fun: request.fun,
    // A frame replaces lone surrogates, so a send without one must do the same.
    args: [queue.toWellFormed(), ...payloads.map(wellFormed)],
    kwargs: {},
    locs: [],
    function_id: null,
    version_constraint: null,
    target_cluster: null,
    routing_topic: null,
  })
}

/**
 * Stops the consumers and waits for their running handlers for up to `drainSeconds` or 30 s,
 * whichever is longer, but for at most `secondsMax`. Never rejects.
 */
export async function finishHandlers(
  { log, timers }: Env,
  client: InProcessClient,
  drainSeconds: number,
  secondsMax = Number.POSITIVE_INFINITY,
): Promise<void> {
  const seconds = Math.min(Math.max(drainSeconds, HANDLER_SECONDS_MIN), secondsMax)
  const stop = (): Promise<void> => client.stopConsumers()
  await withTimeLimit(timers, seconds * 1000, stop, () => new Error('too late')).catch(() => {
    for (const { queue, running } of client.consumers)
      log
        .scope('server')
        .warn(
          `the node stops with ${counted(running, 'message')} of queue ${queue} still being handled after ${seconds} s; the queue delivers them again. Raise drain_seconds to wait longer`,
        )
  })
}
