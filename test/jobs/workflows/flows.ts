/** Defines workflows for the tests that run on every kind of storage. */

import { afterEach, beforeEach } from 'vitest'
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
let urls: readonly [string, string]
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
  beforeEach(() => {
    const [first, second] = nodes()
    urls = [first.url, second.url]
    return connectWith(null)
  })
  afterEach(disconnect)
}

/** Replaces both clients with ones that have these `defaults`. */
export async function useDefaults(defaults: '0.6' | '0.7' | null = '0.6'): Promise<void> {
  await disconnect()
  await connectWith(defaults)
}

async function connectWith(defaults: '0.6' | '0.7' | null): Promise<void> {
  const open = (url: string) => connect({ url, defaults, env: createRealEnv({ log: silentLog }) })
  sender = await open(urls[0])
  worker = await open(urls[1])
}

const disconnect = () => Promise.all([sender.close(), worker.close()])
