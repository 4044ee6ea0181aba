/**
 * Runs the node of the soak test in its own process. It reports its memory on request, and the
 * resources that are still active after it has stopped.
 */
import { createNode } from '../../../src/node/app/index.ts'

/**
 * `reachable` asks for the memory after a full garbage collection, which pauses the node briefly.
 */
export type SoakQuestion = 'usage' | 'reachable' | 'stop'
export type SoakAnswer =
  | { readonly kind: 'ready'; readonly url: string }
  | { readonly kind: 'usage'; readonly rss: number }
  | { readonly kind: 'reachable'; readonly heapUsed: number; readonly external: number }
  | { readonly kind: 'stopped'; readonly resources: readonly string[] }

const node = await createNode({ monitoringEnabled: false, logLevel: 'WARNING' })
node.register('add', (a: number, b: number) => a + b, { params: { a: 'float', b: 'float' } })
node.register('later', (value: unknown) => new Promise((resolve) => setTimeout(resolve, 1, value)))
await node.start()

process.on('message', (question: SoakQuestion) => {
  if (question === 'usage') answer({ kind: 'usage', rss: process.memoryUsage.rss() })
  else if (question === 'reachable') {
    globalThis.gc?.()
    const { external, heapUsed } = process.memoryUsage()
    answer({ kind: 'reachable', heapUsed, external })
  } else void stop()
})
answer({ kind: 'ready', url: node.url })

async function stop(): Promise<void> {
  await node.stop()
  // Wait for one turn of the event loop. Any resource that is still active after it would keep the
  // process alive.
  await new Promise((resolve) => setImmediate(resolve))
  const standing = new Set(['PipeWrap', 'TTYWrap', 'Immediate'])
  answer({
    kind: 'stopped',
    resources: process.getActiveResourcesInfo().filter((name) => !standing.has(name)),
  })
  process.disconnect?.()
}

function answer(message: SoakAnswer): void {
  process.send?.(message)
}
