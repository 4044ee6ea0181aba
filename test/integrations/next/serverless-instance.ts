/** The part of the stand-in for a serverless host that runs inside an instance. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'

export interface InstanceRequest {
  readonly id: number
  readonly path: string
  readonly init: RequestInit
}

export type InstanceMessage =
  | { readonly kind: 'ready' }
  | { readonly kind: 'answer'; readonly id: number; readonly status: number; readonly text: string }
  /** The tasks of the request have ended, and the process has this many open connections. */
  | { readonly kind: 'done'; readonly id: number; readonly connections: number }

const isLambda = process.env.AWS_LAMBDA_FUNCTION_NAME !== undefined
const tasks = new AsyncLocalStorage<(() => Promise<unknown>)[]>()
const sockets = new Set<Socket>()
const send = (message: InstanceMessage) => process.send?.(message)

/** Stands for `after` of Next.js. Lambda freezes an instance as soon as it has answered. */
export function after(task: () => Promise<unknown>): void {
  const ofRequest = tasks.getStore()
  if (isLambda || ofRequest === undefined) throw new Error('after is not available here')
  ofRequest.push(task)
}

export function serve(handle: (request: Request) => Promise<Response>): void {
  subscribe('net.client.socket', (message) => {
    const { socket } = message as { socket: Socket }
    sockets.add(socket.once('close', () => sockets.delete(socket)))
  })
  const context = { waitUntil: (promise: Promise<unknown>) => after(() => promise) }
  if (!isLambda)
    Reflect.set(globalThis, Symbol.for('@vercel/request-context'), {
      get: () => tasks.getStore() && context,
    })
  process.on('message', ({ id, init, path }: InstanceRequest) => {
    const waiting: (() => Promise<unknown>)[] = []
    return tasks.run(waiting, async () => {
      const response = await handle(new Request(`https://shop.test${path}`, init))
      send({ kind: 'answer', id, status: response.status, text: await response.text() })
      while (waiting.length > 0) await Promise.all(waiting.splice(0).map((task) => task()))
      const open = [...sockets].filter(({ writable }) => writable)
      send({ kind: 'done', id, connections: open.length })
    })
  })
  process.on('disconnect', () => process.exit())
  send({ kind: 'ready' })
}
