/**
 * Learns the patterns and errors of routes from the routers of Express 4 and 5, and so also of
 * NestJS. No module is loaded that the application has not loaded itself.
 *
 * The tracing channel of Express is not used. While it has a subscriber, middleware gets another
 * function as `next` than `req.next`. The wrappers here pass on all that the application can see.
 */
import type { Server } from 'node:http'
import { applyPatch, type Cancel, type LogScope, type Patch } from '../../../core/base/index.ts'
import { ownerOf, wrapMethod } from '../wrap-method.ts'
import { mountedPattern, segmentsOf } from './route-names.ts'
import type { ServedRequest, ServedRequests } from './served-request.ts'

const { createRequire } = process.getBuiltinModule('node:module')

/** The layers of Express 4, and of the router of Express 5. Each group ends the router's folder. */
const LAYER_FILE =
  /([\\/]express[\\/]lib[\\/]router[\\/])layer\.js$|([\\/]router[\\/])lib[\\/]layer\.js$/
/** From version 2.3, the router keeps the matched pattern on the request, under this symbol. */
const MATCHED_PATTERN = 'router.tracing.matchedRoute'

interface Layer {
  /** Only a layer that passes requests on to the handlers of a route has one. */
  readonly route?: unknown
}

interface ExpressRequest {
  readonly baseUrl?: string
  readonly route?: { readonly stack?: readonly unknown[] }
}

export class ExpressRouters {
  readonly #requests: ServedRequests
  readonly #log: LogScope
  /** The patches, by the prototype of the routers or the layers of one copy of Express. */
  readonly #stops = new Map<object, Cancel>()
  readonly #applications = new WeakSet<object>()

  constructor(requests: ServedRequests, log: LogScope) {
    this.#log = log
    this.#requests = requests
  }

  /** Call this before a server handles its first request. */
  findFor(server: Server): void {
    const { cache } = createRequire(process.execPath)
    for (const file of Object.keys(cache).filter((one) => LAYER_FILE.test(one))) {
      const exported = cache[file.replace(LAYER_FILE, '$1$2index.js')]?.exports
      this.#wrapRouters(exported?.prototype?.handle === undefined ? exported : exported.prototype)
    }
    for (const listener of server.listeners('request')) this.findIn(listener)
  }

  /** Finds a copy of Express that is part of a bundle, if the value is one of its applications. */
  findIn(application: unknown): void {
    if (typeof application !== 'function' || this.#applications.has(application)) return
    this.#applications.add(application)
    if (!('defaultConfiguration' in application)) return
    // In Express 4, reading `router` throws.
    this.#wrapRouters(Reflect.get(application, 'lazyrouter' in application ? '_router' : 'router'))
  }

  close(): void {
    for (const stop of this.#stops.values()) stop()
  }

  #patch(prototype: object, apply: (patch: Patch) => void): void {
    this.#stops.set(prototype, applyPatch('express', this.#log, apply))
  }

  #wrapRouters(router: unknown): void {
    if (typeof Object(router).handle !== 'function') return
    const prototype = ownerOf(router as object, 'handle')
    if (!this.#stops.has(prototype))
      this.#patch(prototype, (patch) => this.#wrapHandle(patch, prototype))
  }

  /** An error either reaches a layer for errors, or leaves its router through the callback. */
  #wrapHandle(patch: Patch, prototype: object): void {
    wrapMethod<{ stack?: Layer[] }>(patch, prototype, 'handle', (self, args, handle) => {
      const [request, , done] = args
      const served = this.#requests.get(request)
      if (served === undefined || typeof done !== 'function') return handle.apply(self, args)
      this.#wrapLayers(self.stack?.[0])
      args[2] = function (this: unknown, ...given: unknown[]): unknown {
        if (given[0]) served.error = given[0]
        return done.apply(this, given)
      }
      return handle.apply(self, args)
    })
  }

  #wrapLayers(layer: Layer | undefined): void {
    if (layer === undefined) return
    const prototype: object = Object.getPrototypeOf(layer)
    if (this.#stops.has(prototype)) return
    this.#patch(prototype, (patch) => {
      for (const name of ['handleError', 'handle_error'].filter((one) => one in prototype))
        wrapMethod(patch, prototype, name, (self, args, handle) => {
          const served = this.#requests.get(args[1])
          if (served !== undefined) served.error = args[0]
          return handle.apply(self, args)
        })
      if ('rawPath' in layer && 'handleRequest' in prototype) this.#wrapPatterns(patch, prototype)
    })
  }

  /** With older routers, a request finds its pattern by itself, but not that of its mount. */
  #wrapPatterns(patch: Patch, prototype: object): void {
    let key: symbol | undefined
    wrapMethod<Layer>(patch, prototype, 'handleRequest', (layer, args, handle) => {
      const request = args[0] as ExpressRequest
      const served = layer.route ? undefined : this.#requests.get(request)
      if (served !== undefined) {
        key ??= Object.getOwnPropertySymbols(request).find(
          ({ description }) => description === MATCHED_PATTERN,
        )
        if (key !== undefined) layerBegan(served, layer, request, Reflect.get(request, key))
      }
      return handle.apply(layer, args)
    })
  }
}

/**
 * `baseUrl` has the values of a mounted router's parameters. So each mount notes its pattern for
 * the last segments of `baseUrl`, and a route puts those notes in place of the values.
 * @param pattern The pattern of the layer, relative to its router.
 */
function layerBegan(
  served: ServedRequest,
  layer: Layer,
  { baseUrl, route }: ExpressRequest,
  pattern: unknown,
): void {
  const isHandler = route?.stack?.includes(layer) === true
  if (pattern === undefined || (pattern === '/' && !isHandler)) return
  if (isHandler && !baseUrl) return served.matched(String(pattern))
  const notes: (string | undefined)[] = Array.isArray(served.memo) ? served.memo : []
  const base = baseUrl ? segmentsOf(baseUrl) : []
  if (isHandler) {
    const mount = base.map((_, index) => notes[index] ?? '*')
    served.matched(mountedPattern(mount, String(pattern)))
  } else if (typeof pattern === 'string' && !/[*{]/.test(pattern)) {
    const own = segmentsOf(pattern)
    for (const [index, segment] of own.entries()) notes[base.length - own.length + index] = segment
    served.memo = notes
  }
}
