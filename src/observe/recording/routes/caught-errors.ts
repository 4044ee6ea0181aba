/**
 * Learns the errors of routes from frameworks that catch them and publish nothing. No module is
 * loaded that the application has not loaded itself.
 */

import {
  applyPatch,
  type Cancel,
  currentScope,
  type LogScope,
  type Patch,
} from '../../../core/base/index.ts'
import { IS_NODE } from '../../../core/platform/runtime.ts'
import { listenTo } from '../listen-to.ts'
import { wrapMethod } from '../wrap-method.ts'
import { ServedRequest, type ServedRequests } from './served-request.ts'

const { createRequire } = process.getBuiltinModule('node:module')
const util = process.getBuiltinModule('node:util')

const NEST_FOLDER = /^.*[\\/]@nestjs[\\/]core[\\/]/
const FRAMES_MAX = 40
/** The stacks of this many answers, and of as many failures, are searched for NestJS. */
const LOOKS_MAX = 16

/** Next.js and many applications log an error just before they answer with a failure. */
export function watchLoggedErrors(patch: Patch): void {
  listenTo(patch, 'console.error', (args: unknown[]) => {
    const error = args.findLast((one) => Error.isError(one))
    const served = error && currentScope()
    if (served instanceof ServedRequest && served.state === 'waiting') served.logged = error
  })
}

/**
 * V8 formats a stack when it is first read, which is what any logger does with an error. This finds
 * the errors that Koa, Strapi and others catch and log by themselves.
 */
export function watchReadStacks(patch: Patch): void {
  // Other runtimes format a stack when the error is created.
  if (!IS_NODE || typeof Error.prepareStackTrace !== 'function') return
  wrapMethod(patch, Error, 'prepareStackTrace', (self, args, prepare) => {
    const [error] = args
    // Libraries create errors without a message only to learn their caller.
    const isThrown = Error.isError(error) && Object.hasOwn(error, 'message')
    const served = isThrown && currentScope()
    if (served instanceof ServedRequest && served.state === 'waiting') served.logged = error
    return prepare.apply(self, args)
  })
}

/**
 * NestJS passes every error to its `ExceptionsHandler`. It is an ES module, and Node.js does not
 * say which of those are loaded, so the application's copy is found on the stack of an answer.
 */
export class NestErrors {
  readonly #requests: ServedRequests
  readonly #log: LogScope
  readonly #looks = { answers: 0, failures: 0 }
  #stop: Cancel | undefined

  constructor(requests: ServedRequests, log: LogScope) {
    this.#log = log
    this.#requests = requests
  }

  /** Call this while the application sends an answer. */
  answering(status: number): void {
    const kind = status >= 500 ? 'failures' : 'answers'
    if (this.#stop !== undefined || this.#looks[kind] >= LOOKS_MAX) return
    this.#looks[kind]++
    try {
      const sites = util.getCallSites(FRAMES_MAX, { sourceMap: false })
      const [folder] = sites.flatMap(({ scriptName }) => NEST_FOLDER.exec(scriptName) ?? [])
      if (folder !== undefined)
        this.#stop = applyPatch('nestjs', this.#log, (patch) => this.#wrap(patch, folder))
    } catch {
      // The route keeps its status. An error here would reach the application.
    }
  }

  close(): void {
    this.#stop?.()
    // Another tool may keep the caller of `answering` in place.
    this.#stop = () => {}
  }

  #wrap(patch: Patch, folder: string): void {
    const { ExceptionsHandler } = createRequire(folder)('./exceptions/exceptions-handler.js')
    wrapMethod(patch, ExceptionsHandler.prototype, 'next', (handler, args, next) => {
      const request = Object(args[1]).getArgByIndex?.(0)
      // Fastify keeps the request of Node.js in `raw`.
      const served = this.#requests.get(request) ?? this.#requests.get(request?.raw)
      if (served !== undefined) served.error = args[0]
      return next.apply(handler, args)
    })
  }
}
