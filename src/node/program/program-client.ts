/**
 * The senders and consumers of the program in which a node runs, and how they end with the node.
 */
import {
  type Coordination,
  counted,
  type Env,
  LinkedList,
  withTimeLimit,
} from '../../base/index.ts'
import {
  type Contract,
  InProcessClient,
  type QueueManagement,
  type RunFrame,
} from '../../client/for-nodes.ts'
import { ownProgram } from '../../platform/program-name.ts'
import { ownCaller } from '../../rpc/index.ts'
import { decodeRpcRequest, parseFrame } from '../../wire/index.ts'
import type { NodeHost } from '../wiring/node-host.ts'

/**
 * What clients reach through any node. It serves a node that has no queues, or is no member of the
 * coordination group.
 */
export interface Anywhere<Queues = Record<string, unknown>> {
  /** As `client.queues`: the queues of all nodes. */
  readonly queues: QueueManagement<Queues>
  /**
   * As `client.coordination`: locks, leaders and shared values, kept by whichever nodes are
   * members. Stop leaders before the node.
   */
  readonly coordination: Coordination
}

/** The least time that running handlers get when their node stops. */
const HANDLER_SECONDS_MIN = 30

/**
 * @param isReal false: the node is one of many in a simulation, whose runs must not depend on the
 *   process
 */
export function createProgramClient(
  { env, executor, settings }: Pick<NodeHost, 'env' | 'executor' | 'settings'>,
  isReal: boolean,
  contract: Contract | undefined,
): InProcessClient {
  const caller = ownCaller(settings.clusterId)
  const run: RunFrame = (text, respond) => {
    // One for each request, so that it can be abandoned alone.
    const source = { caller, inFlight: new LinkedList<object>() }
    executor.execute(decodeRpcRequest(parseFrame(text), text), source, respond)
    return () => executor.abandon(source)
  }
  return new InProcessClient(env, { contract, program: isReal ? ownProgram() : undefined }, run)
}

/**
 * Stops the consumers, and waits for their running handlers: for `drainSeconds`, or 30 s if that is
 * longer. Never rejects.
 */
export async function finishHandlers(
  { log, timers }: Env,
  client: InProcessClient,
  drainSeconds: number,
): Promise<void> {
  const seconds = Math.max(drainSeconds, HANDLER_SECONDS_MIN)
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
