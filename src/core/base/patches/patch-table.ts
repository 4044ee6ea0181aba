/**
 * The registry of all that MPREG changes or listens to in the process of an application.
 * docs/reference/patches.md is generated from it, and test/observe/guest/patches.system.test.ts
 * compares it with a running process.
 */

/** The texts are Markdown, with links that are relative to the reference. */
interface PatchEntry {
  /** When it is applied. */
  readonly group: 'dependencies' | 'routes' | 'work' | 'moment'
  /**
   * The members of globals and packages that it replaces. A `*` stands for the rest of a name, and
   * braces list alternatives.
   */
  readonly replaces: readonly string[]
  /** The events of `process` to which it listens. */
  readonly listens?: readonly string[]
  /** What it does besides, such as listening or changing single objects. */
  readonly also?: string
  /** What is lost if it is switched off, which is also the reason for it. */
  readonly without: string
}

export const PATCHES = {
  'http-client': {
    group: 'dependencies',
    replaces: [],
    also: 'It listens to the channels of undici and `node:http`, and wraps `emit` of each outgoing request.',
    without: 'Requests with `fetch` and `node:http` are not measured.',
  },
  'trace-headers': {
    group: 'dependencies',
    replaces: [],
    also: 'It is a part of `http-client`. It wraps the method with which each HTTP connection writes, and adds [two headers](tracing.md#across-http) to the requests for hosts inside the system.',
    without:
      'Requests are sent as they are, so a trace ends at each one, and the service that answers does not know its caller.',
  },
  'module-loading': {
    group: 'dependencies',
    replaces: [],
    also: 'It reads the cache of `require`, and listens to its channel.',
    without: 'A driver whose methods are replaced is measured only after `measureDriver`.',
  },
  pg: {
    group: 'dependencies',
    replaces: ['pg.Client.prototype.{connect,query}', 'pg.Pool.prototype.{connect,query,_release}'],
    without: 'Its queries and its pool are not measured.',
  },
  mysql2: {
    group: 'dependencies',
    replaces: [
      'mysql2.Connection.prototype.{query,execute,addCommand}',
      'mysql2.Pool.prototype.{query,execute,getConnection,releaseConnection}',
    ],
    without: 'Its queries and its pool are not measured.',
  },
  tarn: {
    group: 'dependencies',
    replaces: ['tarn.Pool.prototype.{acquire,release}'],
    without: 'The pool of Knex is not measured.',
  },
  'sequelize-pool': {
    group: 'dependencies',
    replaces: ['sequelize-pool.Pool.prototype.{acquire,release,destroy}'],
    without: 'The pool of Sequelize is not measured.',
  },
  'postgres-js': {
    group: 'dependencies',
    replaces: [],
    also: 'It listens to the channels of Postgres.js, and observes two fields of their messages.',
    without: 'Its queries and its pool are not measured.',
  },
  ioredis: {
    group: 'dependencies',
    replaces: [
      'ioredis.Redis.prototype.{connect,sendCommand}',
      'ioredis.Pipeline.prototype.sendCommand',
    ],
    also: 'It wraps `resolve` and `reject` of each command.',
    without: 'Its commands are not measured.',
  },
  'node-redis': {
    group: 'dependencies',
    replaces: [],
    also: 'It listens to the channels of node-redis.',
    without: 'Its commands are not measured.',
  },
  sockets: {
    group: 'dependencies',
    replaces: ['net.Socket.prototype.connect', 'tls.TLSSocket.prototype._start'],
    also: 'It wraps the methods with which each socket of an unknown protocol reads and writes.',
    without:
      '[Other sockets](dependencies.md#other-sockets) are not measured, and no request shows the phases of its connection.',
  },
  dns: {
    group: 'dependencies',
    replaces: [
      'dns.{lookup,resolve*}',
      'dns.Resolver.prototype.resolve*',
      'dns.promises.{lookup,resolve*}',
      'dns.promises.Resolver.prototype.resolve*',
    ],
    without: 'The lookups that work makes by itself are not measured.',
  },
  'child-processes': {
    group: 'dependencies',
    replaces: ["process.binding('spawn_sync').spawn"],
    also: 'It listens to the channel of `spawn`, and wraps `emit` of each child that work starts.',
    without: '[Child processes](dependencies.md#child-processes) are not measured.',
  },
  opentelemetry: {
    group: 'dependencies',
    replaces: [],
    also: "It adds a span processor to your SDK's private list of them.",
    without: 'The spans of your instrumentations are not read.',
  },
  'http-server': {
    group: 'routes',
    replaces: ['http.{OutgoingMessage,ServerResponse}.prototype.{write,end,flushHeaders}'],
    also: 'It listens to the channel of incoming requests, and to the end of each one.',
    without: 'No route is measured, and none of the following patches of routes is applied.',
  },
  express: {
    group: 'routes',
    replaces: [
      'express.Router.prototype.handle',
      'express.Layer.prototype.{handleError,handle_error,handleRequest}',
    ],
    without: 'Its routes lack their errors, and the patterns of mounted routers.',
  },
  fastify: {
    group: 'routes',
    replaces: [],
    also: 'It listens to the channel of handlers, and undoes the early status that Fastify sets while that has a listener.',
    without: 'Its routes are named by their paths, and lack their errors.',
  },
  hono: {
    group: 'routes',
    replaces: ['hono.Context.prototype.req'],
    without: 'Its routes are named by their paths, and lack their errors.',
  },
  nestjs: {
    group: 'routes',
    replaces: ['nestjs.ExceptionsHandler.prototype.next'],
    without: 'Its routes lack their errors.',
  },
  'console-error': {
    group: 'routes',
    replaces: [],
    also: 'It listens to the channel of `console.error`.',
    without: 'A route lacks an error that its framework only logs, as Next.js does.',
  },
  'error-stacks': {
    group: 'routes',
    replaces: ['Error.prepareStackTrace'],
    also: 'Only [`mpreg/register`](../operate/watch.md) applies it. The stacks stay the same.',
    without:
      'A route lacks an error that the application gives only to its own logger, as Strapi does.',
  },
  rejections: {
    group: 'work',
    replaces: ['process.emit'],
    also: 'It lasts from the first run until its node or client [has stopped](#contexts). Deno gets two listeners on `globalThis` instead.',
    without: 'A rejection that a workflow awaits only later ends the process.',
  },
  races: {
    group: 'work',
    replaces: ['Promise.{race,any}'],
    also: 'It is a part of `rejections`. Only the function of a workflow, and a step that has inner steps, get the replacements, which give the same results.',
    without:
      'A `waitFor` that has lost such a race takes its signal, so a later wait for that signal fails the run.',
  },
  'bun-rejections': {
    group: 'work',
    replaces: [
      'Promise.prototype.then',
      'process.{on,once,off,emit,addListener,prepend*,remove*,listener*,rawListeners}',
    ],
    listens: ['unhandledRejection', 'rejectionHandled'],
    also: "It is a part of `rejections` on Bun. Code outside workflows gets the original methods' behaviour.",
    without: 'On Bun, a rejection that a workflow awaits only later ends the process.',
  },
  'uncaught-exceptions': {
    group: 'work',
    replaces: [],
    listens: ['uncaughtExceptionMonitor'],
    also: 'It lasts while a handler runs in a process that survives such exceptions. Deno also gets an async hook.',
    without: 'A job whose callback has thrown keeps running until its time limit.',
  },
  'process-end': {
    group: 'work',
    replaces: [],
    listens: ['exit', 'uncaughtExceptionMonitor'],
    also: 'Neither changes how the process ends.',
    without:
      'A crash leaves no note and no last [evidence](evidence.md), and the lock files of ports stay until another node looks for a port.',
  },
  'vercel-context': {
    group: 'work',
    replaces: ["globalThis[Symbol.for('@vercel/request-context')].get"],
    also: 'It lasts for a call of `work` [on Vercel](#contexts).',
    without: 'Steps and handlers get no OIDC token.',
  },
  'next-exit': {
    group: 'work',
    replaces: ['process.exit'],
    also: 'From a signal to a Next.js server until the stop of its node, a call returns, and the process exits after that stop.',
    without: 'Next.js may exit while jobs are running. They are delivered again.',
  },
  'stack-depth': {
    group: 'moment',
    replaces: ['Error.stackTraceLimit'],
    without:
      'A slow request may lack its calling line. If the application has set that limit to 0, an open `waitFor` may be taken for the loser of a `Promise.race`, so that a newer wait gets its signal.',
  },
} as const satisfies Readonly<Record<string, PatchEntry>>

export type PatchName = keyof typeof PATCHES
