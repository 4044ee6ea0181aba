/**
 * The process of an actor. It runs a node, and executes the requests of a test. The argument is the
 * URL of the package's entry point.
 */
import type * as Package from '../../src/index.ts'
import { addQueue } from './add-queue.ts'

/** It names a method of the node, of its queues, or of `program` below. */
export interface Request {
  readonly of: 'node' | 'queues' | 'program'
  readonly method: string
  readonly args: readonly unknown[]
}

type Methods = Record<string, (...args: readonly unknown[]) => unknown>

const { createNode } = (await import(process.argv[2] as string)) as typeof Package
let node: Package.Node | undefined

const program = {
  addQueue: (name: string) => addQueue(node as Package.Node, name),
  async start(settings: Package.SettingsInput) {
    node = await createNode(settings)
    await node.start()
    return { url: node.url, monitoringUrl: node.monitoringUrl }
  },
}

async function perform({ args, method, of }: Request): Promise<unknown> {
  const target = { node, program, queues: node?.queues }[of] as unknown as Methods
  return target[method]?.(...args)
}

process.on('message', ({ id, ...request }: Request & { readonly id: number }) => {
  perform(request).then(
    (value) => process.send?.({ id, value }),
    (error: Error) => process.send?.({ id, error: error.message }),
  )
})
process.once('disconnect', () => process.exit(0))
process.send?.('ready')
