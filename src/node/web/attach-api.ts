/** What a program passes to `node.attach`, and what it gets. */
import type { IncomingMessage, ServerResponse } from 'node:http'

export interface AttachOptions {
  /** Where clients connect: `ws://host:3000/mpreg`. False: nowhere. Default `/mpreg`. */
  readonly path?: string | false | undefined
  /**
   * The path of the dashboard and the management API, such as `/admin`. They always need a token
   * there. They share the origin of the program's pages, whose scripts can therefore use the
   * session of an operator. Default: they are not served.
   */
  readonly dashboard?: string | undefined
  /** Serves chosen functions over HTTP. Default: none. */
  readonly gateway?: GatewayOptions | undefined
  /** For frameworks: `stopOnSignals` calls it in place of `server.close()`. */
  readonly closeServer?: (() => unknown) | undefined
}

/**
 * `POST /api/NAME` calls a function with the body as its arguments, and `GET /api/openapi.json`
 * describes the functions.
 */
export interface GatewayOptions {
  /** The names of the functions, on whichever nodes they are. No other function can be called. */
  readonly functions: readonly string[]
  /** Default `/api`. The web server keeps all other paths below it. */
  readonly path?: string | undefined
  /** A larger body is answered with 413. Default 1 MiB. */
  readonly bodyBytesMax?: number | undefined
  /** Calls that run at the same time; one more is answered with 503. Default 1,000. */
  readonly callsMax?: number | undefined
  /** Of the OpenAPI document. Default: the id of the cluster. */
  readonly title?: string | undefined
}

/**
 * A node on the port of a web server. It disconnects its clients when the server closes, and ends
 * when the node stops.
 */
export interface Attachment {
  /**
   * Answers a request for the dashboard or the gateway. Only needed for requests that bypass the
   * `request` event of the server.
   * @returns false: the path belongs to the program, and the request is untouched
   */
  handle(request: IncomingMessage, response: ServerResponse): boolean
  /**
   * Closes the connections of clients once their calls have ended, at the latest after 5 s. The
   * paths then answer 503. Idempotent.
   */
  close(): Promise<void>
}
