/** Defines workflows for the tests that run on every kind of storage. */

import { beforeEach } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import type { ServerMethods } from '../../../src/index.ts'
import {
  type Client,
  connect,
  type Job,
  type Node,
  type RunContext,
  type WorkflowOptions,
} from '../../../src/index.ts'

let names = 0
export let sender: Client & ServerMethods
export let worker: Client & ServerMethods

export type Definition = (run: RunContext, input: never) => unknown

export async function define(
  definition: Definition,
  options: WorkflowOptions = {},
  name = uniqueName('flow'),
) {
  const handle = worker.workflow(name, definition, { onError() {}, ...options })
  await handle.ready
  const start = (input: unknown = null, id?: string) => sender.workflows.start(name, input, { id })
  return { name, queue: `workflow.${name}`, start, stop: () => handle.stop() }
}

export async function suspended(run: Job): Promise<void> {
  for await (const { state } of run.watch()) if (state === 'suspended') return
  throw new Error(`the run has ended: ${(await run.status()).error}`)
}

export function fail(message: string): never {
  throw Object.assign(new RangeError(message), { code: 'E_TEST' })
}

export const uniqueName = (prefix: string) => `${prefix}-${++names}`

/** @param nodes Returns two nodes. The sender connects to the first, the worker to the second. */
export function connectForEachTest(nodes: () => readonly [Node, Node]): void {
  const open = ({ url }: Node) => connect({ url, env: createRealEnv({ log: silentLog }) })
  beforeEach(async () => {
    const [first, second] = nodes()
    sender = await open(first)
    worker = await open(second)
    return () => Promise.all([sender.close(), worker.close()])
  })
}
