/**
 * Serves the management API at `/mgmt/v1` and the dashboard that uses it at `/ui/`. Both show the
 * fabric as this node knows it.
 *
 * actors.ts handles authentication, routes/ contains the handlers, and event-stream.ts sends
 * events. Commands that change a node are supplied by the node ({@link ManagementViews.commands})
 * and are served only if `mgmt_enabled` is set.
 */
import type {
  FastifyError,
  FastifyInstance,
  FastifyReply,
  FastifyRequest,
  onRequestHookHandler,
} from 'fastify'
import type { Env, Histogram, LogScope } from '../../../core/base/index.ts'
import { logOncePer, nearestName, type OncePer } from '../../../core/telemetry/index.ts'
import { clientUsesTls, type TrustedProxies, type Visitor } from '../../../core/transport/index.ts'
import { type ActionPermission, MANAGEMENT_ROOT } from '../../../core/wire/index.ts'
import { RequestRefusal } from '../errors.ts'
import type { RequestHolders } from '../holders.ts'
import {
  asMonitorRequest,
  asRefusal,
  OtherMethods,
  recordDuration,
  refuseUnknownParameters,
  takeJson,
} from '../http.ts'
import { behindPrefix, fastifyPath, openapiText } from '../openapi.ts'
import { JSON_TYPE, TextAnswer } from '../route.ts'
import type { NodeIdentity } from '../views.ts'
import type { Actor, Credentials } from './actor.ts'
import { type ActorOptions, Actors } from './actors.ts'
import { sendAnswer, sendRefusal, sendText } from './answers.ts'
import { ACKNOWLEDGE, commandRoute } from './command-route.ts'
import { createEventStream, type EventStream } from './event-stream.ts'
import { LOCAL_TOKEN_HOLDER, LocalToken } from './local-token.ts'
import { browserPrefix, type PageFolder, servePage } from './page-files.ts'
import { createRates, type Rates } from './rates.ts'
import { type ManagementContext, type ManagementRoute, queryTexts } from './route.ts'
import { actionRoutes } from './routes/actions.ts'
import { auditRoutes } from './routes/audit.ts'
import { catalogRoutes } from './routes/catalog.ts'
import { clientRoutes } from './routes/clients.ts'
import { clusterRoutes } from './routes/clusters.ts'
import { healthRoute } from './routes/health.ts'
import { historyRoutes } from './routes/history.ts'
import { investigationRoutes } from './routes/investigation.ts'
import { jobRoutes } from './routes/jobs.ts'
import { logsRoutes } from './routes/logs.ts'
import { messageRoutes } from './routes/messages.ts'
import { nodeLogRoute } from './routes/node-log.ts'
import { nodeRoutes } from './routes/nodes.ts'
import { problemRoutes } from './routes/problems.ts'
import { profileRoutes } from './routes/profiles.ts'
import { routingRoutes } from './routes/routing.ts'
import { sessionRoutes } from './routes/sessions.ts'
import { settingsRoutes } from './routes/settings.ts'
import { tokenRoutes } from './routes/tokens.ts'
import { traceRoutes } from './routes/traces.ts'
import { workRoutes } from './routes/work.ts'
import { workersRoute } from './routes/workers.ts'
import type { ManagementViews } from './views.ts'

export interface ManagementOptions
  extends Omit<ActorOptions, 'clock' | 'operatorPermissions' | 'proofOfToken'> {
  readonly env: Env
  readonly views: ManagementViews
  readonly pageFolder: PageFolder
  /** The path that precedes `/mgmt` and `/ui` on the web server. Default: none. */
  readonly prefix?: string
  readonly holders: RequestHolders
  readonly proxies: TrustedProxies
  /** The value of the `mgmt_enabled` setting. */
  readonly changesEnabled: boolean
  /** The value of the `mgmt_show_progress` setting. */
  readonly showsProgress?: boolean | undefined
  identity(): NodeIdentity
  /** Response times in milliseconds, by path pattern. */
  readonly requests: Map<string, Histogram>
}

const FAILURE_LOG_INTERVAL_MS = 60_000
const READ_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS'])
const EVENTS_PATH = '/events'
/** The additional permissions that are granted when changes are enabled. */
const CHANGE_PERMISSIONS: readonly ActionPermission[] = ['operate', 'administer']

/**
 * Registers the management API and the dashboard.
 * @param app A separate Fastify scope, so that its hooks and parsers apply only to these paths.
 */
export function serveManagement(app: FastifyInstance, options: ManagementOptions): void {
  const service = new ManagementService(options)
  takeJson(app)
  service.addHooks(app)
  service.addRoutes(app)
  service.addOtherPaths(app)
  servePage(app, options.pageFolder, options.prefix)
}

class ManagementService {
  readonly #options: ManagementOptions
  readonly #log: LogScope
  readonly #failures: OncePer
  readonly #answers: Pick<Env, 'clock' | 'random'>
  readonly #actors: Actors
  readonly #localToken: LocalToken
  readonly #rates: Rates
  readonly #stream: EventStream
  readonly #routes: readonly ManagementRoute[]
  readonly #otherMethods: OtherMethods
  #openapi: Promise<string> | undefined

  constructor(options: ManagementOptions) {
    const { allowInsecure, changesEnabled, env, views } = options
    const { clock, random } = env
    const commands = views.commands.filter(
      ({ permission }) => changesEnabled || permission === ACKNOWLEDGE,
    )
    this.#options = options
    this.#log = env.log.scope('fabric.monitoring')
    this.#failures = logOncePer({ clock, intervalMs: FAILURE_LOG_INTERVAL_MS })
    this.#answers = { clock, random }
    this.#actors = new Actors({
      ...options,
      clock,
      proofOfToken: (token) => views.logs?.proofOfToken(token),
      operatorPermissions: [
        ...(changesEnabled ? CHANGE_PERMISSIONS : []),
        ...(options.showsProgress ? ['read_progress'] : []),
      ],
    })
    this.#localToken = new LocalToken(options)
    this.#rates = createRates(clock)
    this.#stream = createEventStream(env, views.events)
    const context: ManagementContext = {
      views,
      actors: this.#actors,
      changesEnabled,
      identity: options.identity,
      openapi: () => this.#document(),
    }
    this.#routes = [
      ...sessionRoutes(context),
      ...problemRoutes(context, clock.wall),
      healthRoute(context),
      ...nodeRoutes(context),
      nodeLogRoute(context),
      workersRoute(context),
      ...logsRoutes(context, this.#localToken, options.host),
      ...settingsRoutes(context),
      ...clusterRoutes(context),
      ...routingRoutes(context),
      ...catalogRoutes(context),
      ...historyRoutes(context, clock.wall),
      ...traceRoutes(context, clock.wall, options.host),
      ...workRoutes(context, clock.wall),
      ...investigationRoutes(context, clock.wall),
      ...profileRoutes(context),
      ...auditRoutes(context, clock.wall),
      ...actionRoutes(context),
      ...tokenRoutes(context),
      ...clientRoutes(context),
      ...messageRoutes(context),
      ...jobRoutes(context, clock.wall),
      ...commands.map((command) => commandRoute(command, allowInsecure)),
      {
        method: 'GET',
        path: '/openapi.json',
        description: 'This API as an OpenAPI document',
        permission: null,
        reply: async ({ credentials: { prefix } }) => {
          const ofProxy = prefix.slice(0, prefix.length - (options.prefix ?? '').length)
          return new TextAnswer(200, JSON_TYPE, behindPrefix(await context.openapi(), ofProxy))
        },
      },
    ]
    this.#otherMethods = new OtherMethods(
      [...this.#routes, EVENTS].map(({ method, path }) => ({
        method,
        path: MANAGEMENT_ROOT + path,
      })),
    )
  }

  addHooks(app: FastifyInstance): void {
    app.addHook('onRequest', async (request) => void (await this.#options.holders.lookUp(request)))
    if (this.#options.sharedSessions !== undefined)
      app.addHook('onRequest', (request) =>
        this.#actors.followSession(this.#credentialsOf(request)),
      )
    app.setErrorHandler((error: FastifyError | Error, request, reply) => {
      const refusal = asRefusal(error)
      if (refusal.status >= 500 && refusal !== error) {
        this.#failures.log(request.routeOptions.url ?? '', (more) =>
          this.#log.error(
            `${request.method} ${request.url.replace(/\?.*/, '')} failed${more}`,
            error,
          ),
        )
      }
      return sendRefusal(this.#answers, request, reply, refusal)
    })
    app.addHook('onResponse', (request, reply, done) => {
      const { pattern = this.#otherMethods.patternOf(request) } = request.routeOptions.config as {
        readonly pattern?: string
      }
      if (pattern !== undefined) recordDuration(this.#options.requests, pattern, reply.elapsedTime)
      done()
    })
    // Close the event streams first, because they would delay shutdown.
    app.addHook('preClose', (done) => {
      this.#stream.close()
      done()
    })
    app.addHook('onClose', async () => this.#localToken.removeFile())
  }

  addRoutes(app: FastifyInstance): void {
    for (const route of this.#routes) {
      const path = MANAGEMENT_ROOT + route.path
      app.route({
        method: route.method,
        url: fastifyPath(path),
        config: { pattern: path },
        handler: (request, reply) => this.#reply(route, request, reply),
      })
    }
    const url = MANAGEMENT_ROOT + EVENTS_PATH
    app.get(url, { exposeHeadRoute: false }, (request, reply) => this.#streamEvents(request, reply))
  }

  /** Adds the catch-all routes for unknown paths, and for unsupported methods on known paths. */
  addOtherPaths(app: FastifyInstance): void {
    const known = [...new Set([...this.#routes, EVENTS].map(({ path }) => MANAGEMENT_ROOT + path))]
    const onRequest: onRequestHookHandler = (request, reply, done) => {
      if (!this.#otherMethods.answer(request, reply)) done()
    }
    for (const url of [MANAGEMENT_ROOT, `${MANAGEMENT_ROOT}/*`]) {
      app.all(url, { onRequest }, (request) => {
        const path = request.url.replace(/\?.*/, '')
        const nearest = nearestName(path, known)
        const guess = nearest === undefined ? ';' : `; did you mean ${nearest}?`
        throw new RequestRefusal(
          404,
          `no path ${path}${guess} GET ${MANAGEMENT_ROOT}/openapi.json lists all paths`,
          nearest === undefined ? [] : [nearest],
        )
      })
    }
  }

  #document(): Promise<string> {
    const root = (this.#options.prefix ?? '') + MANAGEMENT_ROOT
    this.#openapi ??= openapiText(
      [...this.#routes, EVENTS].map((route) => ({
        ...route,
        name: route.path,
        path: root + route.path,
      })),
      this.#options.identity().version,
      'MPREG management',
    )
    return this.#openapi
  }

  #credentialsOf(request: FastifyRequest): Credentials {
    const { holders, proxies } = this.#options
    const visitor = proxies.visitorOf(request.socket, request.headers)
    const prefix = browserPrefix(request, this.#options.prefix)
    const usesTls = clientUsesTls(request.socket, request.headers)
    return { ...credentialsOf(request), ...visitor, prefix, usesTls, holder: holders.of(request) }
  }

  /**
   * Authenticates the caller, applies the rate limit, checks the permission, and returns the actor.
   * @throws {RequestRefusal} If any of these checks fails.
   */
  #authorize(
    credentials: Credentials,
    permission: string,
    denied?: (actor: string, why: string) => void,
    route?: ManagementRoute,
  ): Actor {
    const { changesEnabled, views } = this.#options
    const hasLocalToken = route?.takesLocalToken && this.#localToken.admits(credentials)
    const actor = hasLocalToken ? LOCAL_TOKEN_HOLDER : this.#actors.identify(credentials)
    this.#rates.admit(actor, credentials.isChange && !credentials.isDryRun && !route?.isPolled)
    if (actor.permissions.includes(permission)) return actor
    const isOrder =
      permission !== ACKNOWLEDGE &&
      views.commands.some((command) => command.permission === permission)
    const role = permission === 'administer' ? 'admin' : 'operator'
    const missing = this.#actors.canSignIn ? '' : '. This node has no token'
    const how =
      isOrder && !changesEnabled
        ? 'the setting mgmt_enabled'
        : `the node's monitoring_token, or a token with the role ${role}${missing}. A node reads its token from MPREG_NODE_MONITORING_TOKEN, and a command from MPREG_MONITORING_TOKEN`
    const why = `${actor.name} may not do this (${permission}): it needs ${how}`
    denied?.(actor.name, why)
    throw new RequestRefusal(403, why)
  }

  async #reply(
    route: ManagementRoute,
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<unknown> {
    const credentials = this.#credentialsOf(request)
    const asked = asMonitorRequest(request, reply)
    const denied = (actor: string, why: string) =>
      route.denied?.({ actor, address: credentials.address, params: asked.params }, why)
    const actor =
      route.permission === null
        ? undefined
        : this.#authorize(credentials, route.permission, denied, route)
    refuseUnknownParameters(
      { path: MANAGEMENT_ROOT + route.path, ...(route.query && { query: route.query }) },
      Object.keys(asked.query),
    )
    const answer = await route.reply({
      params: asked.params,
      query: asked.query,
      body: asked.body,
      actor,
      credentials,
      idempotencyKey: idempotencyKeyOf(request),
      setCookie: (cookie) => void reply.header('Set-Cookie', cookie),
    })
    if (answer instanceof TextAnswer)
      return sendText(request, reply.code(answer.status).type(answer.contentType), answer.text)
    return sendAnswer(this.#answers, request, reply, answer)
  }

  /** Streams events until the client disconnects. */
  #streamEvents(request: FastifyRequest, reply: FastifyReply): void {
    const actor = this.#authorize(this.#credentialsOf(request), 'read')
    const asked = asMonitorRequest(request, reply)
    refuseUnknownParameters(EVENTS, Object.keys(asked.query))
    const mayReadChanges = actor.permissions.includes('read_changes')
    // The header takes precedence: a browser that reconnects automatically sends the latest id
    // there, while its URL still has the original one.
    const after =
      String(request.headers['last-event-id'] ?? '') || queryTexts(asked, 'last_event_id')[0]
    const closed = this.#rates.openStream(actor)
    reply.hijack()
    this.#stream.open(
      reply.raw,
      {
        types: queryTexts(asked, 'type'),
        clusters: queryTexts(asked, 'cluster_id'),
        nodes: queryTexts(asked, 'node_id'),
        hidden: mayReadChanges ? [] : ['change'],
        isAllowed: actor.isValid,
      },
      after,
      closed,
    )
  }
}

const EVENTS = {
  method: 'GET',
  path: EVENTS_PATH,
  description:
    'Live updates, as server-sent events. A client that reconnects sends the last id as Last-Event-ID to get the events that it missed',
  query: {
    type: 'Only events of this type; repeatable',
    cluster_id: 'Only about this cluster; repeatable',
    node_id: 'Only about this node; repeatable',
    last_event_id: 'The last event id, for clients that cannot send Last-Event-ID',
  },
} as const

function credentialsOf({
  headers,
  method,
  query,
}: FastifyRequest): Omit<Credentials, 'holder' | 'prefix' | 'usesTls' | keyof Visitor> {
  const { authorization, cookie, host, origin, 'x-csrf-token': csrfToken } = headers
  return {
    apiKey: headers['x-api-key']?.toString(),
    host,
    origin,
    authorization,
    cookie,
    csrfToken: typeof csrfToken === 'string' ? csrfToken : undefined,
    isChange: !READ_METHODS.has(method),
    isDryRun: (query as Readonly<Record<string, unknown>>).dry_run === 'true',
  }
}

/**
 * Returns the `Idempotency-Key` header, if present.
 * @throws {RequestRefusal} With status 400 unless it consists of 1 to 128 printable ASCII
 *   characters.
 */
function idempotencyKeyOf({ headers }: FastifyRequest): string | undefined {
  const { 'idempotency-key': key } = headers
  if (key === undefined || (typeof key === 'string' && /^[\x20-\x7e]{1,128}$/.test(key))) return key
  throw new RequestRefusal(400, 'Idempotency-Key must have 1 to 128 ASCII characters')
}
