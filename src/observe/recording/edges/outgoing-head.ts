/** Decides the trace headers of one request, once it is known which connection carries it. */
import type { Socket } from 'node:net'
import type { PendingHead } from './head-writes.ts'
import type { InsideHosts } from './inside-hosts.ts'
import type { OwnEdges } from './own-edges.ts'
import {
  applicationHeaders,
  insideHeaders,
  type RequestOrigin,
  type TraceHeaders,
} from './trace-headers.ts'

interface SentBy extends RequestOrigin {
  readonly recorder: { readonly edges: OwnEdges; readonly inside: InsideHosts }
}

/** A request of `node:http` has its head once it is complete. */
interface ClientsRequest {
  readonly path: string
  readonly _header?: string | null
}

export class OutgoingHead implements PendingHead {
  readonly #origin: SentBy
  readonly #socket: Socket
  readonly #request: ClientsRequest
  readonly #text: string | undefined

  /** @param text The start of the head, if the client has shown it. */
  constructor(origin: SentBy, socket: Socket, request: ClientsRequest, text?: string) {
    this.#origin = origin
    this.#socket = socket
    this.#request = request
    this.#text = text
  }

  text(): string | null {
    return this.#text ?? this.#request._header ?? null
  }

  own(given: TraceHeaders): TraceHeaders {
    return applicationHeaders(given, this.#origin.scope)
  }

  sent(own: TraceHeaders): TraceHeaders {
    const { host, recorder } = this.#origin
    const { path } = this.#request
    // The agent of a proxy may have made the path absolute since the request began.
    const isInside = path.startsWith('/')
      ? recorder.inside.has(host, this.#socket)
      : recorder.inside.has(targetOf('', path).host, undefined)
    return isInside ? insideHeaders(recorder.edges, this.#origin, own) : own
  }
}

/** A request that a proxy is to forward has a whole URL as its path (RFC 9112, section 3.2.2). */
export function targetOf(
  host: string,
  path: string,
): { readonly host: string; readonly path: string } {
  const url = path.startsWith('http') ? URL.parse(path) : null
  return url?.host ? { host: url.host, path: url.pathname } : { host, path }
}
