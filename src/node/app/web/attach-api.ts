/** The options and the result of `node.attach`. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { UserOptions } from '../../../cluster/users/index.ts'

export interface AttachOptions extends UserOptions {
  /**
   * The path at which clients connect, as in `ws://host:3000/mpreg`. Set it to false to accept no
   * clients. Default: `/mpreg`.
   */
  readonly path?: string | false | undefined
  /**
   * The path of the dashboard and the management API, such as `/admin`. Both always require a token
   * there. They share an origin with the application's pages, so scripts on those pages can use an
   * operator's session. By default, they are not served.
   */
  readonly dashboard?: string | undefined
  /** Serves selected functions over HTTP. By default, there is no gateway. */
  readonly gateway?: GatewayOptions | undefined
  /**
   * For framework integrations: a function that `stopOnSignals` calls instead of `server.close()`.
   */
  readonly closeServer?: (() => unknown) | undefined
}

/**
 * `POST /api/NAME` calls a function with the body as its arguments, and `GET /api/openapi.json`
 * describes the functions.
 */
export interface GatewayOptions {
  /**
   * The names of the functions to expose, whichever nodes they run on. No other function can be
   * called.
   */
  readonly functions: readonly string[]
  /**
   * The queues whose output is served as Server-Sent Events at `GET /api/output/QUEUE/ID`. The
   * queue of a workflow is `workflow.NAME`. By default there are none.
   */
  readonly outputs?: readonly string[] | undefined
  /** The gateway's path prefix. The web server keeps all other paths below it. Default: `/api`. */
  readonly path?: string | undefined
  /** The maximum size of a request body. A larger body is answered with 413. Default: 1 MiB. */
  readonly bodyBytesMax?: number | undefined
  /**
   * The maximum number of concurrent calls. Further calls are answered with 503. Default: 1,000.
   */
  readonly callsMax?: number | undefined
  /**
   * Request headers that pages of other allowed origins may send, in addition to those for tokens
   * and the usual ones for tracing.
   */
  readonly allowedHeaders?: readonly string[] | undefined
  /**
   * Response headers that pages of other allowed origins may read, in addition to `Retry-After`.
   */
  readonly exposedHeaders?: readonly string[] | undefined
  /** The title of the OpenAPI document. Default: the cluster id. */
  readonly title?: string | undefined
}

/**
 * A node's attachment to a web server. It disconnects its clients when the server closes, and ends
 * when the node stops.
 */
export interface Attachment {
  /**
   * Handles a request for the dashboard or the gateway. You need this only for requests that bypass
   * the server's `request` event.
   * @returns False if the path belongs to the application. The request is then left untouched.
   */
  handle(request: IncomingMessage, response: ServerResponse): boolean
  /**
   * Closes each client connection once its calls have finished, or after 5 s at the latest. The
   * node's paths then respond with 503. Calling it again is harmless.
   */
  close(): Promise<void>
}
