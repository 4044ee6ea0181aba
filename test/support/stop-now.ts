import { lifecycleOf, type Node } from '../../src/node/app/index.ts'

/** Stops a node without waiting for the calls that its test has left running. */
export function stopNow(node: Pick<Node, 'stop'>): Promise<void> {
  lifecycleOf(node as Node).skipCallWait()
  return node.stop()
}
