/** Queues of one name on nodes that have not met yet, in virtual time. */
import { expect, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'
import { mergeAtOnce } from './merge-at-once.ts'

export const QUEUE = 'workflow.print'

/** Each node declares the queue while it is alone. Later queues are merged into earlier ones. */
export async function divided(nodes: number, seed = 1) {
  mergeAtOnce()
  const logged: string[] = []
  const fabric = await createTestFabric({
    log: (line) => void logged.push(line),
    nodes,
    seed,
    start: false,
    disks: true,
    settings: { persistenceConfig: { mode: 'memory' } },
  })
  onTestFinished(() => fabric.close())
  const indexes = [...Array(nodes).keys()]
  fabric.partition(...indexes.map((index) => [index]))
  for (const index of indexes) {
    await fabric.start(index)
    const options = { maxRetries: 0, defaultVisibilityTimeoutSeconds: 3_600, fairShare: true }
    await fabric.settle(fabric.node(index).declareQueue(QUEUE, options))
    await fabric.advance(1_000)
  }
  const queue = (index: number) => fabric.node(index).queues?.get(QUEUE)
  const job = (index: number) => fabric.node(index).job(QUEUE, 'x')
  const until = async (holds: () => boolean) =>
    expect(await fabric.until(holds, 4_000_000)).toBe(true)
  return {
    fabric,
    job,
    logged,
    queue,
    stateAt: async (index: number) => (await fabric.settle(job(index).status())).state,
    copyAt: (index: number) => fabric.settle(Promise.resolve(queue(index)?.jobs.stored('x'))),
    leaves: (index: number) => until(() => queue(index)?.moves?.isLeaving === true),
    merged: (index: number) => until(() => queue(index) === undefined),
    /** Submits a job to the queue of this node, and runs it until the caller settles it. */
    async running(index: number, id: string) {
      const work = Promise.withResolvers<void>()
      const node = fabric.node(index)
      await fabric.settle(node.submit(QUEUE, id, { messageId: id, fairKey: id }))
      const consumer = node.consume(QUEUE, () => work.promise, { onError() {} })
      await fabric.advance(1_000)
      void consumer.stop()
      return work
    },
  }
}

export type World = Awaited<ReturnType<typeof divided>>
