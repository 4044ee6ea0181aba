/**
 * The senders and consumers of the application that embeds a node, and how they shut down with the
 * node.
 */

import { replicasSystem } from '../../../cluster/replicas/system.ts'
import { counted, type Env, withTimeLimit } from '../../../core/base/index.ts'
import type { Contract } from '../../../core/client/contract/contract.ts'
import { ownProgram } from '../../../core/platform/program-name.ts'
import { InProcessClient } from '../../client/in-process-client.ts'
import { type NodeHost, WORK_SECONDS_MIN } from '../../host/index.ts'
import { OwnRequests, type OwnRequestsHost } from './own-requests.ts'

/**
 * @param isReal False for a simulated node, whose behaviour must not depend on the real process.
 */
export function createProgramClient(
  host: OwnRequestsHost & Pick<NodeHost, 'env' | 'release' | 'tracer'>,
  isReal: boolean,
  contract: Contract | undefined,
): InProcessClient {
  const { env, settings, tracer } = host
  const replicas = host.systems.of(replicasSystem).api
  const uniqueId = replicas && (() => replicas.consumerId())
  return new InProcessClient(
    env,
    {
      contract,
      program: isReal ? ownProgram() : undefined,
      release: host.release,
      tracer,
      callGraph: settings.callGraph,
      uniqueId,
    },
    new OwnRequests(host),
  )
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
  const seconds = Math.min(Math.max(drainSeconds, WORK_SECONDS_MIN), secondsMax)
  const stop = (): Promise<void> => client.stopConsumers()
  await withTimeLimit(timers, seconds * 1000, stop, () => new Error('too late')).catch(() => {
    for (const { queue, running } of client.consumers)
      log
        .scope('server')
        .warn(
          `the node stops with ${counted(running, 'message')} of queue ${queue} still being handled after ${seconds} s; the queue delivers them again if they have a retry left. Raise drain_seconds to wait longer`,
        )
  })
}
