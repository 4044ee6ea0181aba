/** The paths of a web server that belong to one attachment. They refer to no node. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { asOwnTraffic } from '../../../core/base/index.ts'
import { refusalResponse } from '../../../core/transport/index.ts'
import type { AttachOptions } from './attach-api.ts'
import { GatewayError, sendError } from './gateway-answers.ts'
import { GatewayPaths } from './gateway-paths.ts'
import { type Interceptor, pathOf } from './intercept.ts'

const LIVE_PATH = '/mpreg'
const NOT_SERVING = 'the node is starting or stopping: try again'
/** The dashboard's paths below its prefix. The application keeps all other paths there. */
const DASHBOARD_PATHS = /^\/?$|^\/(?:ui|mgmt)(?:\/|$)/

/** As an interceptor, it answers its paths with 503. That is their state while no node serves. */
export class ServedPaths implements Interceptor {
  /** It is the same for attachments that have the same paths. */
  readonly key: string
  readonly live: string | false
  readonly gateway: GatewayPaths | undefined
  readonly #dashboard: string | undefined

  constructor({ dashboard, gateway, path = LIVE_PATH }: AttachOptions) {
    this.key = JSON.stringify([
      path,
      dashboard,
      gateway?.path,
      gateway?.functions,
      gateway?.outputs,
    ])
    this.live = path
    this.gateway = gateway && new GatewayPaths(gateway)
    this.#dashboard = dashboard
  }

  takesUpgrade(request: IncomingMessage): boolean {
    const path = pathOf(request)
    return this.live !== false && (path === this.live || path === `${this.live}/`)
  }

  /** Returns undefined if the request belongs to the application. */
  ownerOf(request: IncomingMessage): GatewayPaths | 'dashboard' | undefined {
    const path = pathOf(request)
    if (this.gateway?.has(path) === true) return this.gateway
    const prefix = this.#dashboard
    if (prefix === undefined || !path.startsWith(prefix)) return undefined
    return DASHBOARD_PATHS.test(path.slice(prefix.length)) ? 'dashboard' : undefined
  }

  handle(request: IncomingMessage, response: ServerResponse): boolean {
    if (this.ownerOf(request) === undefined) return false
    asOwnTraffic(request)
    sendError(response, new GatewayError(503, 'unavailable', NOT_SERVING))
    return true
  }

  upgrade(_request: IncomingMessage, socket: Duplex): void {
    socket.on('error', () => {})
    socket.end(refusalResponse(503, NOT_SERVING), () => socket.destroy())
  }
}
