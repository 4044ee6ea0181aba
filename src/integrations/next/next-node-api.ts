/** The options and the result of `createNextNode`. */
import type { EncryptionOptions } from '../../jobs/encryption/index.ts'
import type { HandlerOptions, Node, ScopeMethods, SettingsInput } from '../../node/app/index.ts'
import type { DeploymentOptions } from '../../node/worker/index.ts'

export interface NextNodeOptions<N = Node> extends HandlerOptions {
  /**
   * The PostgreSQL database that all servers and workers share. Without it, `next dev` stores work
   * in `.mpreg/`, and any other process refuses to start its node.
   */
  readonly databaseUrl?: string | undefined
  /** Further settings of the node. `MPREG_` variables in the environment override them. */
  readonly settings?: SettingsInput | undefined
  /** Encrypts the values of runs, jobs and messages before they are stored. */
  readonly encryption?: EncryptionOptions | undefined
  /**
   * Keeps the work out of the web servers, except under `next dev`. They still serve the functions
   * of `setup` and start runs, but only processes that call `runWorker` take work from queues.
   */
  readonly separateWorkers?: boolean | undefined
  /**
   * Runs the application on a host that freezes it between requests, such as Vercel. Under
   * `next dev`, it only refuses the members that such a host lacks. `runWorker` ignores it.
   */
  readonly serverless?: ServerlessOptions | undefined
  /**
   * Defines workflows, functions and consumers on the started node. Under `next dev`, it runs again
   * after each edit, and replaces what it defined before. Requests wait until it has finished.
   * `isWorker` is true in a process that has called `runWorker`.
   */
  readonly setup?:
    | ((node: N & ScopeMethods, process: { readonly isWorker: boolean }) => unknown)
    | undefined
}

export interface ServerlessOptions {
  /** The function `after` of `next/server`. It lets work go on after the response. */
  after(task: () => Promise<unknown>): void
  /**
   * The host's scheduler must send it as a bearer token to `PATH/work`. Without one, that route
   * refuses all requests.
   */
  readonly secret: string | undefined
  /** An uptime monitor may send it to `PATH/work/health`, in place of `secret`. */
  readonly healthSecret?: string | undefined
  /**
   * How long one request may work. Choose about ten seconds less than `maxDuration`. In your own
   * routes, it counts from the last start or signal.
   */
  readonly forMs: number
  /** The time that a step can count on. The default is a fifth of `forMs`. */
  readonly stepMs?: number | undefined
  /** Describes this deployment. On Vercel and AWS Lambda, the defaults come from the host. */
  readonly deployment?: DeploymentOptions | undefined
}

export interface NextNode<N = Node> {
  /**
   * Starts the node in the background, and tries again for as long as its database is down. Call it
   * in `instrumentation.ts`, so that open runs continue before the first request. Under
   * `next dev`, call `startThroughRoute` there instead.
   */
  start(): void
  /**
   * Returns the process's node, and starts it if necessary.
   * @throws {NodeUnavailableError} While the node cannot start, and during `next build`.
   * @throws {InvalidOptionError} If the node has no durable storage, or runs in a serverless
   *   function without the option `serverless`.
   */
  node(): Promise<N>
  /** The route handlers for `app/mpreg/[...path]/route.ts`. See `createHandler`. */
  readonly handlers: {
    readonly GET: (request: Request) => Promise<Response>
    readonly POST: (request: Request) => Promise<Response>
  }
  /**
   * Runs the node in a process without Next.js, until SIGTERM or SIGINT. It waits for the database,
   * and resolves once the node works. It rejects if the options or the settings are invalid.
   */
  runWorker(): Promise<N>
}
