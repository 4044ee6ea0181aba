/** Drives the meters of simulated nodes as an HTTP request between them would, without sockets. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { IncomingMessage } from 'node:http'
import { closeScope, currentScope, enterScope, resumeScope } from '../../src/core/base/index.ts'
import type { Node } from '../../src/index.ts'
import {
  insideHeaders,
  type TraceHeaders,
} from '../../src/observe/recording/edges/trace-headers.ts'
import type { Meters } from '../../src/observe/recording/index.ts'
import { JsonBody } from '../../src/observe/recording/json-body.ts'
import type { RequestStep } from '../../src/observe/recording/request-step.ts'
import { RouteNames } from '../../src/observe/recording/routes/route-names.ts'
import { ServedRequest } from '../../src/observe/recording/routes/served-request.ts'

type MeteredNode = Pick<Node, 'debugMeters'>

export interface SimulatedRequest {
  readonly method: string
  /** The pattern of the route, which also serves as the path. */
  readonly path: string
  readonly headers?: TraceHeaders
  /** For how long the callee's event loop has been blocked when it reads the request. */
  readonly blockedMs?: number
}

const routeNames = new WeakMap<Meters, RouteNames>()

/**
 * Begins a request of the present work to a host inside the system.
 * @param path With it, a request that equals an open one counts as a repeat.
 */
export function beginRequest(node: MeteredNode, host: string, method = 'GET', path?: string) {
  const { dependencies } = node.debugMeters() as Meters
  const scope = currentScope()
  let step: RequestStep | undefined
  const onStep = (begun: RequestStep): void => {
    step = begun
  }
  const end = dependencies.begin(host, scope, undefined, method, onStep, path)
  const origin = { host, scope, step, caller: scope?.site?.label, traceKey: scope?.traceKey }
  return {
    headers: insideHeaders(dependencies.edges, { ...origin, context: undefined }),
    answered(status: number, body?: unknown): void {
      const json = new JsonBody()
      if (status < 300) json.add(Buffer.from(JSON.stringify(body) ?? ''))
      const [answer, endedMs] = [`HTTP ${status}`, dependencies.env.clock.monotonic()]
      if (status >= 500 || [401, 403, 429].includes(status)) end(answer)
      else end(undefined, { firstByteMs: endedMs, endedMs, answer, json })
    },
    /** @param failure Such as `TimeoutError` or `Error ECONNREFUSED`. */
    failed: (failure: string): void => end(failure),
  }
}

/**
 * Runs a route's handler in the scope of a request. Resolves with its status, or with 500 if it
 * throws. A handler returns undefined if its client has left.
 */
export async function serveRequest(
  node: MeteredNode,
  { blockedMs = 0, headers = {}, method, path }: SimulatedRequest,
  handle: () => number | undefined | Promise<number | undefined>,
): Promise<number | undefined> {
  const meters = node.debugMeters() as Meters
  meters.routes.busyMs = () => blockedMs
  const names = routeNames.getOrInsertComputed(meters, () => new RouteNames())
  const served = new ServedRequest(meters.routes, names, {
    method,
    url: path,
    headers,
  } as IncomingMessage)
  served.matched(path)
  let status: number | undefined = 500
  try {
    status = await runInScope(served, handle)
  } catch (error) {
    served.error = error
  }
  meters.routes.answered(served, status)
  closeScope(served, status !== undefined && status < 500)
  return status
}

/** The scope is entered in a context of its own, so that it does not reach the simulation. */
function runInScope<T>(served: ServedRequest, work: () => T): T {
  return AsyncLocalStorage.snapshot()(() => {
    enterScope(served)
    return resumeScope(served, work)
  })
}
