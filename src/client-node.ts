/**
 * The client for Node.js. It is the same as the browser client, and adds TCP, TLS options and
 * headers on the WebSocket upgrade request.
 */
import type { ServerMethods } from './jobs/api/server-methods.ts'
import './core/platform/node-version.ts'
import {
  type Api,
  type Client,
  type ClientOptions,
  type ClusterClient,
  type ClusterClientOptions,
  type Contract,
  connectClusterWith,
  connectWith,
  type Dial,
  type Functions,
  InvalidOptionError,
  type TypedClient,
  type TypedClusterClient,
} from './client.ts'
import {
  consoleLogWith,
  createRealEnv,
  isOpenTelemetryRegistered,
  silentLog,
  substituteFor,
} from './core/base/index.ts'
import { connectOptions } from './core/client/check-options.ts'
import type { WhereNamed } from './core/client/contract/api-types.ts'
import { ownProgram, releaseIn } from './core/platform/program-name.ts'
import { errorForms, withErrorForms } from './core/telemetry/index.ts'
import { createSocketNetwork, type SocketNetwork } from './core/transport/index.ts'
import { type Erasing, erase } from './jobs/client/erase.ts'

export * from './client.ts'
export { setAttribute } from './core/base/index.ts'
export { type LogFields, logFields, pinoMixin, winstonFormat } from './core/telemetry/index.ts'
export type { ServerMethods } from './jobs/api/server-methods.ts'
export type { EraseOptions, EraseTarget, Erasing } from './jobs/client/erase.ts'
export { isEncryptionError } from './jobs/client/is-encryption-error.ts'
export { type Erased, ErasureIncompleteError } from './jobs/wire/browser.ts'

let network: SocketNetwork | undefined

/**
 * Connects to a node. The client takes its types from the contract, and validates events and queue
 * messages against it.
 * @throws {TransportError} If the connection cannot be established.
 */
export function connect<C extends Contract>(
  options: ClientOptions & { readonly contract: C },
): Promise<TypedClient<C> & ServerMethods<C>>
/**
 * Connects to a node. The client takes its types from an {@link Api}: `connect<Shop>(url)`.
 * @throws {TransportError} If the connection cannot be established.
 */
export function connect<A extends Api = never>(
  target: WhereNamed<NoInfer<A>, string | ClientOptions>,
): Promise<TypedClient<NoInfer<A>> & ServerMethods<NoInfer<A>>>
/**
 * Connects to the node at a `ws:`, `wss:`, `tcp:` or `tcps:` URL.
 * @throws {TransportError} If the connection cannot be established.
 */
export function connect<F = Functions>(
  target: string | ClientOptions,
): Promise<Client<F> & ServerMethods>
export async function connect(target: string | ClientOptions, second?: unknown): Promise<unknown> {
  refuseDatabase(target)
  const options = connectOptions(target, second)
  return (
    substituteOf(options) ??
    withErase(await connectWith(dialer(), await withTracer(withLog(withDefaults(options)))))
  )
}

/**
 * Connects to a cluster. The client takes its types from the contract, and validates events and
 * queue messages against it.
 * @throws {NotConnectedError} If no seed node can be reached.
 */
export function connectCluster<C extends Contract>(
  options: ClusterClientOptions & { readonly contract: C },
): Promise<TypedClusterClient<C> & ServerMethods<C>>
/**
 * Connects to a cluster. The client takes its types from an {@link Api}: `connectCluster<Shop>({
 * seeds })`.
 * @throws {NotConnectedError} If no seed node can be reached.
 */
export function connectCluster<A extends Api = never>(
  options: WhereNamed<NoInfer<A>, ClusterClientOptions>,
): Promise<TypedClusterClient<NoInfer<A>> & ServerMethods<NoInfer<A>>>
/**
 * Connects to a cluster, given the URLs of some of its nodes.
 * @throws {NotConnectedError} If no seed node can be reached.
 */
export function connectCluster<F = Functions>(
  options: ClusterClientOptions,
): Promise<ClusterClient<F> & ServerMethods>
export async function connectCluster(options: ClusterClientOptions): Promise<unknown> {
  return (
    substituteOf(options) ??
    withErase(await connectClusterWith(dialer(), await withTracer(withLog(withDefaults(options)))))
  )
}

/** Browsers cannot erase, so their bundle does not have the method. */
function withErase(client: Client | ClusterClient): Erasing {
  const more: Erasing = { erase: (target, options) => erase(client, target, options) }
  return Object.assign(client, more)
}

function substituteOf(options: Pick<ClientOptions, 'contract' | 'defaults'> | undefined): unknown {
  return substituteFor({ contract: options?.contract, defaults: options?.defaults })
}

/** The database client contains the queue engine, which this entry point must not load. */
function refuseDatabase(target: string | ClientOptions): void {
  const options: object = typeof target === 'string' ? { url: target } : Object(target)
  const isDatabase =
    'url' in options
      ? /^postgres(?:ql)?:/i.test(String(options.url))
      : 'databaseUrl' in options || 'pool' in options
  if (!isDatabase) return
  throw new InvalidOptionError(
    "this connect needs the URL of a node. For a client that needs only the database, import { connect } from 'mpreg/postgres'",
  )
}

/** Adds the defaults that only a Node.js process can give. */
function withDefaults<O extends Pick<ClientOptions, 'logDebugScopes' | 'program' | 'release'>>(
  options: O,
): O {
  if (typeof options !== 'object' || options === null) return options
  return {
    ...options,
    program: options.program ?? ownProgram(),
    release: options.release ?? releaseIn(),
    // A node takes this variable as a JSON list, or with commas.
    logDebugScopes:
      options.logDebugScopes ?? process.env.MPREG_LOG_DEBUG_SCOPES?.match(/[\w.]+/g) ?? undefined,
  }
}

/**
 * Adds a tracer to the options if an OpenTelemetry SDK is registered. Otherwise the tracing code is
 * not even loaded.
 */
async function withTracer<O extends Pick<ClientOptions, 'env' | 'tracer'>>(options: O): Promise<O> {
  if (options?.tracer !== undefined || !isOpenTelemetryRegistered()) return options
  const { createClientTracer } = await import('./core/platform/client-tracer.ts')
  const env = options.env ?? createRealEnv({ log: silentLog })
  return { ...options, tracer: createClientTracer(env) }
}

/** A server's log outlives the jobs that it mentions, so it gets only the forms of errors. */
function withLog<O extends Pick<ClientOptions, 'env' | 'logDebugScopes' | 'withholdErrorMessages'>>(
  options: O,
): O {
  if (typeof options !== 'object' || options === null) return options
  const { env, logDebugScopes: scopes, withholdErrorMessages: isStrict } = options
  // Like `onError`, the application's own log gets whole errors, unless it asks otherwise.
  if (env !== undefined && isStrict !== true) return options
  // The client checks its options later, and then refuses scopes that are no list.
  const given = env?.log ?? consoleLogWith(Array.isArray(scopes) ? scopes.map(String) : [])
  const log = withErrorForms(given, errorForms(isStrict))
  return { ...options, env: env ? { ...env, log } : createRealEnv({ log }) }
}

function dialer(): Dial {
  network ??= createSocketNetwork({ env: createRealEnv({ log: silentLog }) })
  return network.dial
}
