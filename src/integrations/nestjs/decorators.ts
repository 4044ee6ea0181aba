/**
 * Decorators for the methods of providers and controllers. They only mark a method. handlers.ts
 * connects it to the node when the application starts.
 */
import { setTimeout } from 'node:timers/promises'
import { SetMetadata } from '@nestjs/common'
import { type FunctionOptions, safeWithArguments } from '../../core/rpc/index.ts'
import type { Node } from '../../node/app/index.ts'

export type Method = (...args: unknown[]) => unknown

/**
 * Connects a method to the node.
 * @returns A function that disconnects the method before the node stops, or undefined if none is
 *   needed.
 */
export type Connect = (node: Node, handler: Handler) => (() => unknown) | undefined

interface Handler {
  readonly instance: object
  readonly name: string
  readonly method: Method
  /** Returns the hook that runs the method's guards, or undefined if it has none. */
  authorizer(): FunctionOptions['authorize']
}

/**
 * Each decorator has its own metadata key under this prefix, so that a method can have several
 * decorators.
 */
const KEY_PREFIX = 'mpreg:'
/** How long a closing application waits for the running handlers of a subscription. */
const SUBSCRIBERS_END_MS = 30_000

/**
 * Registers the method as `node.register` does. The guards of the method and its class run first.
 * @param name default: that of the method
 */
export function MpregFunction(name?: string, options: FunctionOptions = {}): MethodDecorator {
  return mark(`function ${name} ${options.version}`, (node, handler) => {
    const guards = handler.authorizer()
    const own = safeWithArguments(options.authorize ?? (() => true))
    node.register(name ?? handler.name, handler.method, {
      ...options,
      thisArg: handler.instance,
      ...(guards && {
        authorize: async (call, args) => (await guards(call, args)) && own(call, args),
      }),
    })
    return undefined
  })
}

/** Calls the method with each message on these topics, as `node.subscribe` does. */
export function MpregSubscribe(patterns: string | readonly string[]): MethodDecorator {
  return mark(`subscribe ${patterns}`, (node, { instance, method }) => {
    const running = new Set<Promise<unknown>>()
    const unsubscribe = node.subscribe(patterns, async (message) => {
      const handling = Promise.resolve(method.call(instance, message))
      running.add(handling)
      await handling.finally(() => running.delete(handling))
    })
    return () => {
      unsubscribe()
      const limit = setTimeout(SUBSCRIBERS_END_MS, undefined, { ref: false })
      return Promise.race([Promise.allSettled(running), limit])
    }
  })
}

/** Calls the method with each message of a queue, as `node.consume` does. */
export function MpregConsumer(
  queue: string,
  options?: Parameters<Node['consume']>[2],
): MethodDecorator {
  return mark(`consume ${queue}`, (node, { instance, method }) => {
    const consumer = node.consume(queue, (message) => method.call(instance, message), options)
    return () => consumer.stop()
  })
}

function mark(key: string, connect: Connect): MethodDecorator {
  return SetMetadata(KEY_PREFIX + key, connect)
}

/** Returns one `Connect` function for each MPREG decorator on a method. */
export function marksOf(method: Method): Connect[] {
  return Reflect.getMetadataKeys(method)
    .filter((key) => typeof key === 'string' && key.startsWith(KEY_PREFIX))
    .map((key) => Reflect.getMetadata(key, method))
}
