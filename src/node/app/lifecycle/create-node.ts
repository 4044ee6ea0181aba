/**
 * Creates a node from settings.
 *
 * @example
 * const node = await createNode({ port: 7400 })
 * node.register('add', (a: number, b: number) => a + b)
 * await node.start()
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import type { SystemDefinition } from '../../../cluster/contract/index.ts'
import { checkOwnPortUsers } from '../../../cluster/users/index.ts'
import {
  createRealEnv,
  type Env,
  memberAt,
  nodeNameOf,
  realClock,
  substituteFor,
} from '../../../core/base/index.ts'
import { contractRule } from '../../../core/client/check-options.ts'
import type { Api, WhereNamed } from '../../../core/client/contract/api-types.ts'
import type { Contract } from '../../../core/client/contract/contract.ts'
import { ownProgram, releaseIn } from '../../../core/platform/program-name.ts'
import { serviceOfProgram } from '../../../core/platform/service-name.ts'
import {
  camelCase,
  type OperatorInput,
  type OperatorSettings,
  operatorSettings,
  type ResolvedSettings,
  resolveSettings,
  type SettingOrigin,
  type Settings,
  type SettingsInput,
} from '../../../core/settings/index.ts'
import {
  createDiagnostics,
  createLog,
  errorForms,
  isApplicationLogger,
} from '../../../core/telemetry/index.ts'
import { requireWsLibrary } from '../../../core/transport/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import { createKeyring } from '../../../jobs/encryption/index.ts'
import type { MetersDeps } from '../../../observe/recording/index.ts'
import {
  createStreamSink,
  type Declarations,
  declarationsOf,
  isSupervisedProcess,
  loadStorage,
  loadSystems,
} from '../../host/index.ts'
import {
  type CacheOn,
  type CoordinationOn,
  type Flag,
  type NamedSystems,
  namedSystems,
  type QueuesOn,
  type SettingsWith,
  type SwitchedOn,
  type SystemsWith,
  type Urls,
} from '../../host/systems/definitions.ts'
import { refuseLeftStorage } from '../multiprocess/left-storage.ts'
import type { Node, NodeDeps } from './node-api.ts'
import { checkProduction } from './production.ts'
import { RunningNode } from './running-node.ts'
import type { TypedNode } from './typed-node.ts'

/** Creates a node that is typed by a contract and validates against it at run time. */
export function createNode<
  A extends Contract,
  Q extends Flag,
  C extends Flag,
  L extends Flag,
  P extends Flag,
  M extends Urls,
  R extends Urls,
>(
  input: SettingsWith<Q, C, L, P, M, R>,
  deps: NodeDeps & { readonly contract: A },
): Promise<TypedNode<A, SwitchedOn<Q, C, L, P, M, R>>>
/**
 * Creates a node. It does not listen until `start` is called.
 * @throws {SettingsError} If the settings are invalid. The error names every unknown key and
 *   invalid value.
 * @throws {InvalidOptionError} If a custom system definition is invalid.
 */
export function createNode<
  Q extends Flag,
  C extends Flag,
  L extends Flag,
  P extends Flag,
  M extends Urls,
  R extends Urls,
>(
  input?: SettingsWith<Q, C, L, P, M, R>,
  deps?: NodeDeps,
): Promise<Node & SystemsWith<Q, C, L, P, M, R>>
// When one type argument is given explicitly, the compiler does not infer the others. These
// overloads therefore detect which of the common systems are enabled.
export function createNode<A extends Api>(
  input: SettingsInput & QueuesOn & CacheOn & CoordinationOn,
  deps?: NodeDeps,
): Promise<TypedNode<A, 'queues' | 'cache' | 'coordination'>>
export function createNode<A extends Api>(
  input: SettingsInput & QueuesOn & CacheOn,
  deps?: NodeDeps,
): Promise<TypedNode<A, 'queues' | 'cache'>>
export function createNode<A extends Api>(
  input: SettingsInput & QueuesOn & CoordinationOn,
  deps?: NodeDeps,
): Promise<TypedNode<A, 'queues' | 'coordination'>>
export function createNode<A extends Api>(
  input: SettingsInput & CacheOn & CoordinationOn,
  deps?: NodeDeps,
): Promise<TypedNode<A, 'cache' | 'coordination'>>
export function createNode<A extends Api>(
  input: SettingsInput & QueuesOn,
  deps?: NodeDeps,
): Promise<TypedNode<A, 'queues'>>
export function createNode<A extends Api>(
  input: SettingsInput & CacheOn,
  deps?: NodeDeps,
): Promise<TypedNode<A, 'cache'>>
export function createNode<A extends Api>(
  input: SettingsInput & CoordinationOn,
  deps?: NodeDeps,
): Promise<TypedNode<A, 'coordination'>>
/** Creates a node that is typed by an {@link Api}: `createNode<Shop>(settings)`. */
export function createNode<A extends Api>(
  input?: SettingsInput,
  deps?: NodeDeps,
): Promise<TypedNode<A>>
/**
 * Creates a node that runs in this process. Register its functions, and then call `start`. Pass an
 * {@link Api} as the type argument to have names and payloads checked: `createNode<Shop>()`.
 */
export function createNode(input?: SettingsInput, deps?: NodeDeps): Promise<Node>
export async function createNode(input: SettingsInput = {}, deps: NodeDeps = {}): Promise<unknown> {
  // `connect` takes its contract as an option, so users are likely to try the same here.
  if (contractRule.holds(memberAt(input, 'contract')))
    throw new InvalidOptionError(
      'a contract is not a setting: write createNode(settings, { contract })',
    )
  if (memberAt(input, 'encryption') !== undefined)
    throw new InvalidOptionError(
      "'encryption' is not a setting: write createNode(settings, { encryption })",
    )
  if (memberAt(input, 'logger') !== undefined)
    throw new InvalidOptionError(
      "'logger' is not a setting: write createNode(settings, { logger })",
    )
  if (memberAt(input, 'users') !== undefined)
    throw new InvalidOptionError(`'users' is not a setting: ${USERS_ADVICE}`)
  const declarations = declarationsOf(deps.systems)
  const originOf: SettingOrigin = (path) =>
    (memberAt(input, ...path.map(camelCase)) ?? null) === null ? null : 'the program'
  return assemble({ ...resolveSettings(input, declarations), originOf }, declarations, deps)
}

/**
 * Creates a node from a settings file (`.toml` or `.json`) alone.
 * @throws {SettingsError} If the file is invalid. The error names the file and every problem in it.
 */
export function createNodeFromFile<A extends Contract>(
  file: string,
  deps: NodeDeps & { readonly contract: A },
): Promise<TypedNode<A>>
export function createNodeFromFile<A extends Api = never>(
  file: WhereNamed<NoInfer<A>, string>,
  deps?: NodeDeps,
): Promise<TypedNode<NoInfer<A>>>
export function createNodeFromFile(file: string, deps?: NodeDeps): Promise<Node>
export function createNodeFromFile(file: string, deps?: NodeDeps): Promise<unknown> {
  return createOperatedNode({ file }, deps)
}

/**
 * Creates a node the way an operator configures one: from options, environment variables and a
 * settings file.
 * @throws {SettingsError} If the settings are invalid. The error names every problem and its
 *   location.
 */
export async function createOperatedNode(input: OperatorInput, deps: NodeDeps = {}): Promise<Node> {
  const declarations = declarationsOf(deps.systems)
  return assemble(operatorSettings(input, declarations), declarations, deps)
}

/** Returns the settings that {@link createOperatedNode} would use. */
export function settingsOfOperator(input: OperatorInput): OperatorSettings {
  return operatorSettings(input, declarationsOf())
}

async function assemble(
  resolved: ResolvedSettings & Pick<OperatorSettings, 'originOf'> & Partial<OperatorSettings>,
  declarations: Declarations,
  deps: NodeDeps,
): Promise<Node> {
  const { contract, machine, network, passiveStorage } = deps
  checkDeps(deps, resolved.settings)
  const substitute = substituteFor({ contract, encryption: deps.encryption })
  if (substitute !== undefined) return substitute as Node
  const refusesQueues = checkProduction(resolved.settings, deps)
  const own = await withAddress(withStrictErrors(resolved.settings, deps), deps)
  const supervised =
    mayBeSupervised(deps) && isSupervisedProcess()
      ? await (await import('../multiprocess/supervised-process.ts')).takePlace(own)
      : undefined
  const { warnings } = resolved
  const settings = supervised?.settings ?? own
  if (supervised === undefined && machine === undefined) refuseLeftStorage(settings, 1)
  await loadSystems(declarations.definitions, settings)
  if (deps.machine === undefined) await loadStorage(settings)
  // On a simulated network many nodes share one process, so process measurements say nothing about
  // any single node.
  const isMonitored =
    settings.monitoringEnabled && (deps.network === undefined || deps.machine !== undefined)
  const meters = isMonitored ? await import('../../../observe/recording/meters.ts') : undefined
  const log = createLog({
    clock: deps.env?.clock ?? realClock,
    level: settings.logLevel,
    debugScopes: settings.logDebugScopes,
    scopes: declarations.logScopes,
    sink: deps.logSink ?? createStreamSink(process.stderr),
    logger: deps.logger,
    node: () => nodeNameOf(env),
    format: settings.logFormat,
    errors: errorForms(settings.withholdErrorMessages),
  })
  const env: Env = deps.env ? { ...deps.env, log: log.root } : envOfProcess(log.root, deps)
  const diagnostics = createDiagnostics({ environment: deps.environment ?? process.env, log })
  const createMeters = meters && ((given: MetersDeps) => new meters.Meters(given))
  return withNamedSystems(
    new RunningNode({
      settings,
      warnings,
      given: resolved,
      declarations,
      env,
      log,
      diagnostics,
      network,
      machine,
      passiveStorage,
      refusesQueues,
      createMeters,
      release:
        settings.release ?? (network === undefined ? releaseIn(deps.environment) : undefined),
      service:
        settings.service ?? (network === undefined ? serviceOfProgram(process.argv[1]) : undefined),
      program: network === undefined ? ownProgram().program : undefined,
      contract,
      keyring: createKeyring(env, deps.encryption),
      users: deps.users,
      supervised,
    }),
  )
}

function mayBeSupervised({ background, network, passiveStorage }: NodeDeps): boolean {
  return network === undefined && background === undefined && passiveStorage === undefined
}

function envOfProcess(log: Env['log'], { background }: NodeDeps): Env {
  const bind = (run: () => void) => AsyncLocalStorage.bind(run)
  if (background === undefined) return createRealEnv({ log, bind })
  return { ...createRealEnv({ log, bind, onTimer: (timer) => timer.unref() }), background }
}

const USERS_ADVICE = 'write createNode(settings, { users: { authenticate } })'
/** A node that ignored one of these would admit everyone whom the application meant to check. */
const LOGIN_OPTIONS = ['authenticate', 'canFollow', 'canSubscribe', 'jwt', 'user', 'userLimits']

function checkDeps(deps: NodeDeps, settings: Settings): void {
  const { contract, network, users } = deps
  const misplaced = LOGIN_OPTIONS.find((name) => memberAt(deps, name) !== undefined)
  if (misplaced !== undefined)
    throw new InvalidOptionError(`createNode has no option '${misplaced}': ${USERS_ADVICE}`)
  if (network === undefined) requireWsLibrary()
  if (contract !== undefined && !contractRule.holds(contract))
    throw new InvalidOptionError(`the contract of a node must be ${contractRule.wanted}`)
  if (users !== undefined) checkOwnPortUsers(users, settings)
  if (deps.logger !== undefined && !isApplicationLogger(deps.logger))
    throw new InvalidOptionError(
      'the logger of a node must be one of Pino or Winston, or have the methods debug, info, warn and error',
    )
}

/** Errors quote values, so encryption would protect little if logs and measurements kept them. */
function withStrictErrors(settings: Settings, { encryption }: NodeDeps): Settings {
  if (encryption === undefined) return settings
  return { ...settings, withholdErrorMessages: settings.withholdErrorMessages ?? true }
}

/** A replica on a real network must know the address at which the others reach it. */
async function withAddress(settings: Settings, { network }: NodeDeps): Promise<Settings> {
  if (network !== undefined || settings.databaseUrl === null) return settings
  return (await import('../../../cluster/replicas/own-address.ts')).withOwnAddress(settings)
}

function withNamedSystems(node: RunningNode): Node {
  for (const [name, definition] of Object.entries<SystemDefinition>(namedSystems)) {
    if (name in node) continue
    Object.defineProperty(node, name, { get: () => node.system(definition) })
  }
  return node as RunningNode & NamedSystems
}
