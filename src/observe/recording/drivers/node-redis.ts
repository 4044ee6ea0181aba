/** Measures node-redis through its diagnostics channels. */

import type { Patch } from '../../../core/base/index.ts'
import type { CallOrigin } from '../calling-lines.ts'
import type { EndOperation } from '../dependency-meters.ts'
import { listenTo } from '../listen-to.ts'
import { redisAnswer } from './answers.ts'
import { type DriverWatch, driverServer } from './driver-watch.ts'
import { endWithError, redisFailure } from './failures.ts'
import { isOfApplication, RedisCommands } from './redis-commands.ts'

const END = Symbol('end')
const ORIGIN = Symbol('origin')
/** At this limit, all clients count as connected again. */
const UNCONNECTED_MAX = 1_000

interface Request {
  /** It is absent for a transaction. */
  readonly command?: string
  readonly args?: readonly unknown[]
  readonly clientId?: string
  readonly batchMode?: 'MULTI' | 'PIPELINE'
  readonly serverAddress: string
  readonly serverPort?: number
  readonly result?: unknown
  readonly error?: unknown
  [END]?: EndOperation
  [ORIGIN]?: CallOrigin | undefined
}

interface ConnectionEvent {
  readonly clientId?: string
  readonly reason?: string
}

export function watchNodeRedis(watch: DriverWatch, patch: Patch): void {
  const commands = new RedisCommands()
  let last = { host: '', port: 0 as number | undefined, name: '' }
  /** The ids of the clients that are connecting or reconnecting. */
  const unconnected = new Set<string | undefined>()

  function noteUnconnected(clientId: string | undefined): void {
    if (unconnected.size >= UNCONNECTED_MAX) unconnected.clear()
    if (clientId !== undefined) unconnected.add(clientId)
  }

  function begin(request: Request): void {
    const { clientId, command = 'MULTI', serverAddress: host, serverPort: port } = request
    if (host !== last.host || port !== last.port)
      last = { host, port, name: driverServer(host, port, 'redis') }
    const caller = watch.caller()
    caller.origin?.expectPromise()
    request[ORIGIN] = caller.origin
    const onStep = unconnected.has(clientId) ? watch.unconnected(last.name) : undefined
    const sent = { name: command, args: request.args }
    request[END] = commands.begin(clientId, sent, caller, last, onStep)
  }

  listenTo<Request>(patch, 'tracing:node-redis:connect:start', (attempt) => {
    watch.noteServer(driverServer(attempt.serverAddress, attempt.serverPort, 'redis'))
    noteUnconnected(attempt.clientId)
  })
  listenTo<ConnectionEvent>(patch, 'node-redis:connection:ready', ({ clientId }) =>
    unconnected.delete(clientId),
  )
  listenTo<ConnectionEvent>(patch, 'node-redis:connection:closed', ({ clientId, reason }) =>
    reason === 'application_close' ? unconnected.delete(clientId) : noteUnconnected(clientId),
  )
  listenTo<Request>(patch, 'tracing:node-redis:command:start', (request) => {
    if (isOfApplication(request.command ?? '')) begin(request)
  })
  // The commands of a pipeline are also published one by one, but those of a transaction are not.
  listenTo<Request>(patch, 'tracing:node-redis:batch:start', (request) => {
    if (request.batchMode === 'MULTI') begin(request)
  })
  for (const channel of ['tracing:node-redis:command', 'tracing:node-redis:batch']) {
    listenTo<Request>(patch, `${channel}:error`, (one) =>
      endWithError(one[END], one.error, redisFailure),
    )
    // Node.js publishes this from a handler of the command's promise, also after an error.
    listenTo<Request>(patch, `${channel}:asyncStart`, (one) => {
      one[END]?.(undefined, undefined, redisAnswer(one.command ?? '', one.result))
      one[ORIGIN]?.settled()
    })
  }
}
