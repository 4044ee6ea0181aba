/**
 * Learns the patterns and errors of routes from the tracing channels of Express and Fastify, and so
 * also of NestJS, which runs on either.
 */
import type { ChannelListener } from 'node:diagnostics_channel'
import { mountedPattern, segmentsOf } from './route-names.ts'
import type { ServedRequest } from './served-request.ts'

/** Finds a request by its `IncomingMessage`. */
export type ServedRequests = Pick<ReadonlyMap<unknown, ServedRequest>, 'get'>

interface ExpressEvent {
  readonly req: { readonly baseUrl?: string; readonly route?: { readonly stack?: unknown[] } }
  readonly layer?: unknown
  /** The pattern of the layer, relative to its router. */
  readonly route?: unknown
  readonly error?: unknown
}

interface FastifyEvent {
  readonly request: { readonly raw: unknown }
  readonly route: { readonly url?: unknown }
  readonly error?: unknown
}

export function frameworkListeners(requests: ServedRequests): [string, ChannelListener][] {
  const failed = (request: unknown, error: unknown): void => {
    const served = requests.get(request)
    if (served !== undefined) served.error = error
  }
  return Object.entries({
    'tracing:express.router.request:start': (event: ExpressEvent) => {
      const served = requests.get(event.req)
      if (served !== undefined) expressLayerBegan(served, event)
    },
    'tracing:express.router.request:error': ({ error, req }: ExpressEvent) => failed(req, error),
    'tracing:fastify.request.handler:start': ({ request, route: { url } }: FastifyEvent) => {
      if (typeof url === 'string') requests.get(request.raw)?.matched(url)
    },
    'tracing:fastify.request.handler:error': ({ error, request }: FastifyEvent) =>
      failed(request.raw, error),
  }) as [string, ChannelListener][]
}

/**
 * `baseUrl` has the values of a mounted router's parameters. So each mount notes its pattern for
 * the last segments of `baseUrl`, and a route puts those notes in place of the values.
 */
function expressLayerBegan(served: ServedRequest, { layer, req, route }: ExpressEvent): void {
  const isHandler = req.route?.stack?.includes(layer) === true
  if (route === undefined || layer === undefined || (route === '/' && !isHandler)) return
  if (isHandler && !req.baseUrl) return served.matched(String(route))
  const notes: (string | undefined)[] = Array.isArray(served.memo) ? served.memo : []
  const base = req.baseUrl ? segmentsOf(req.baseUrl) : []
  if (isHandler) {
    const mount = base.map((_, index) => notes[index] ?? '*')
    served.matched(mountedPattern(mount, String(route)))
  } else if (typeof route === 'string' && !/[*{]/.test(route)) {
    const own = segmentsOf(route)
    for (const [index, segment] of own.entries()) notes[base.length - own.length + index] = segment
    served.memo = notes
  }
}
