/**
 * Measures ioredis with wrappers. While its channels have a subscriber, it hides the unhandled
 * rejections of its commands, and they omit the commands that wait for a connection.
 */

import type { Patch } from '../../../core/base/index.ts'
import { WAIT_FOR_CONNECTION } from '../../../core/wire/index.ts'
import { type Caller, UNRECORDED } from '../dependency-meters.ts'
import { wrapMethod } from '../wrap-method.ts'
import { redisAnswer } from './answers.ts'
import { type DriverWatch, driverServer, namedOnce } from './driver-watch.ts'
import { endWithError, redisFailure } from './failures.ts'
import { isOfApplication, type RedisCommand, RedisCommands } from './redis-commands.ts'
import { redisSummary } from './redis-summary.ts'

interface Address {
  readonly host?: string
  readonly port?: number
  readonly path?: string
}

interface Redis {
  readonly options: Address & { readonly sentinels?: readonly Address[] | null }
  readonly status: string
  readonly stream?: unknown
  pipeline(): unknown
}

const CALLER = Symbol('caller')
const IS_OPEN = Symbol('is open')

interface Command extends RedisCommand {
  readonly inTransaction?: boolean
  resolve(value: unknown): unknown
  reject(error: unknown): unknown
  [CALLER]?: Caller
  [IS_OPEN]?: boolean
}

export function wrapIoredis(watch: DriverWatch, prototype: object, patch: Patch): void {
  const commands = new RedisCommands()
  const serverOf = namedOnce((redis: Redis) => {
    // In a bundle, the class of the pipelines is found only through a client.
    watch.adopt(redis.pipeline())
    // The master behind sentinels changes, so the first sentinel stands for it.
    const { host, path, port } = redis.options.sentinels?.[0] ?? redis.options
    return {
      name: driverServer(path ? undefined : host, port, 'redis'),
      waitsFor: () => (redis.status === 'ready' ? undefined : WAIT_FOR_CONNECTION),
    }
  })

  wrapMethod<Redis>(patch, prototype, 'connect', (redis, args, connect) => {
    watch.noteServer(driverServer(redis.options.host, redis.options.port, 'redis'))
    return connect.apply(redis, args)
  })
  wrapMethod<Redis>(patch, prototype, 'sendCommand', (redis, args, send) => {
    watch.claimSocket(redis.stream)
    const command = args[0] as Command
    // A command passes here again after it has waited for a connection.
    if (command[IS_OPEN] || !isOfApplication(command.name)) return send.apply(redis, args)
    command[CALLER] ??= watch.caller()
    command[IS_OPEN] = true
    const server = serverOf(redis)
    const onStep = redis.status === 'ready' ? undefined : watch.unconnected(server.name)
    const end = commands.begin(redis, command, command[CALLER], server, onStep)
    const { reject, resolve } = command
    const resolved = (value: unknown) => {
      command[IS_OPEN] = false
      // Inside MULTI, the reply only says that the command has been queued.
      end(undefined, undefined, redisAnswer(command.inTransaction ? '' : command.name, value))
      return resolve.call(command, value)
    }
    const rejected = (error: unknown) => {
      command[IS_OPEN] = false
      endWithError(end, error, redisFailure)
      return reject.call(command, error)
    }
    command.resolve = resolved
    command.reject = rejected
    try {
      return send.apply(redis, args)
    } catch (error) {
      end(UNRECORDED)
      throw error
    }
  })
}

/** With `enableAutoPipelining`, one pipeline later sends the commands of many callers. */
export function wrapIoredisPipeline(watch: DriverWatch, prototype: object, patch: Patch): void {
  wrapMethod(patch, prototype, 'sendCommand', (pipeline, args, enqueue) => {
    const command = args[0] as Command
    command[CALLER] ??= watch.caller()
    command[CALLER].origin?.requested(redisSummary(command.name) ?? '')
    return enqueue.apply(pipeline, args)
  })
}
