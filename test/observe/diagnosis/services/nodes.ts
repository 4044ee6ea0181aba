/** How a service uses its node, in virtual time and on a real process alike. */
import type { Node } from '../../../../src/node/app/index.ts'
import type { Program } from './program.ts'
import type { Service } from './system.ts'

const CONSUMER_CONCURRENCY = 8

/** Offers the function of a service, or consumes its queue. */
export async function serveOnNode(node: Node, program: Program): Promise<void> {
  const { transport, work } = program.service
  if (transport === 'call') node.register(work, (id: number) => program.serve(id))
  if (transport !== 'queue') return
  await node.declareQueue(work)
  node.consume(work, async ({ payload }) => void (await program.serve(payload as number)), {
    concurrency: CONSUMER_CONCURRENCY,
    onError: () => {},
  })
}

export function askOnNode(node: Node, callee: Service, id: number, timeoutMs: number) {
  return callee.transport === 'queue'
    ? node.send(callee.work, id)
    : node.callWith({ timeoutMs }, callee.work, id)
}
