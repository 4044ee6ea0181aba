/** Takes the place of Sentry's service and of an OTLP collector, and answers all other requests. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'

export interface CollectedSpan {
  readonly id: string
  readonly traceId: string
  readonly parentId: string | undefined
  readonly name: string
  /** Its attributes and, for OTLP, the name of its tracer, as JSON. */
  readonly details: string
}

export interface CollectedError {
  readonly message: string
  readonly tags: Readonly<Record<string, string>> | undefined
}

export class Collector implements AsyncDisposable {
  readonly spans: CollectedSpan[] = []
  readonly errors: CollectedError[] = []
  readonly #server = createServer(async (request, response) => {
    const body = await buffer(request)
    const text = `${request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body}`
    if (request.url === '/v1/traces') this.#readOtlp(text)
    else if (request.url?.includes('/envelope/')) this.#readEnvelope(text)
    response.end('{}')
  })

  /** Resolves with its URL. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections()
    await this.#server[Symbol.asyncDispose]()
  }

  #readOtlp(text: string): void {
    for (const { scopeSpans } of JSON.parse(text).resourceSpans)
      for (const { scope, spans } of scopeSpans)
        for (const { attributes, name, parentSpanId: parentId, spanId: id, traceId } of spans) {
          const details = JSON.stringify([scope.name, attributes])
          this.spans.push({ id, traceId, parentId, name, details })
        }
  }

  /** An envelope has a header, and then a header and a body for each item, each on one line. */
  #readEnvelope(text: string): void {
    const [, ...lines] = text.trim().split('\n')
    for (let at = 0; at < lines.length; at += 2) {
      const [{ type }, body] = lines.slice(at, at + 2).map((line) => JSON.parse(line))
      if (type === 'event')
        this.errors.push({ message: body.exception.values.at(-1).value, tags: body.tags })
      for (const span of type === 'span' ? body.items : []) {
        const { attributes, name, parent_span_id: parentId, span_id: id, trace_id: traceId } = span
        this.spans.push({ id, traceId, parentId, name, details: JSON.stringify(attributes) })
      }
    }
  }
}
