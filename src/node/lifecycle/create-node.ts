/**
 * Settings turned into a node.
 *
 * @example
 * const node = await createNode({ port: 7400 })
 * node.register('add', (a: number, b: number) => a + b)
 * await node.start()
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import { createRealEnv, type Env, memberAt, realClock } from '../../base/index.ts'
import { type Api, type Contract, contractRule, type WhereNamed } from '../../client/for-nodes.ts'
import {
  camelCase,
  type OperatorInput,
  type OperatorSettings,
  operatorSettings,
  type ResolvedSettings,
  resolveSettings,
  type SettingOrigin,
  type SettingsInput,
} from '../../settings/index.ts'
import type { SystemDefinition } from '../../systems/contract/index.ts'
import { createDiagnostics, createLog } from '../../telemetry/index.ts'
import { InvalidOptionError } from '../../wire/index.ts'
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
} from '../definitions.ts'
import type { MetersDeps } from '../monitoring/meters.ts'
import { refuseLeftStorage } from '../multiprocess/left-storage.ts'
import { isSupervisedProcess } from '../multiprocess/messages.ts'
import { loadStorage } from '../persistence/node-storage.ts'
import type { TypedNode } from '../program/typed-node.ts'
import { createStreamSink } from '../runtime/stream-sink.ts'
import { type Declarations, declarationsOf, loadSystems } from '../wiring/declarations.ts'
import type { Node, NodeDeps } from './node-api.ts'
import { RunningNode } from './running-node.ts'

/** Prepares a node with the types of a contract, which it checks at run time. */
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
 * Prepares a node; nothing listens until `start`.
 * @throws SettingsError naming every unknown key and wrong value, InvalidOptionError for a system
 *   that can not be one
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
// With one type argument given, the compiler infers no other. So overloads find out which of the
// common systems are on.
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
/** Prepares a node with the types of an {@link Api}: `createNode<Shop>(settings)`. */
export function createNode<A extends Api>(
  input?: SettingsInput,
  deps?: NodeDeps,
): Promise<TypedNode<A>>
export function createNode(input?: SettingsInput, deps?: NodeDeps): Promise<Node>
export async function createNode(input: SettingsInput = {}, deps: NodeDeps = {}): Promise<unknown> {
  // `connect` takes its contract among the options, so programs try that here too.
  if (contractRule.holds(memberAt(input, 'contract')))
    throw new InvalidOptionError(
      'a contract is no setting: write createNode(settings, { contract })',
    )
  const declarations = declarationsOf(deps.systems)
  const originOf: SettingOrigin = (path) =>
    (memberAt(input, ...path.map(camelCase)) ?? null) === null ? null : 'the program'
  return assemble({ ...resolveSettings(input, declarations), originOf }, declarations, deps)
}

/**
 * The same by a settings file (`.toml`, `.json`) alone.
 * @throws SettingsError naming the file and every problem in it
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
 * The same as an operator configures it: by options, the environment and a settings file.
 * @throws SettingsError naming every problem, and where it is
 */
export async function createOperatedNode(input: OperatorInput, deps: NodeDeps = {}): Promise<Node> {
  const declarations = declarationsOf(deps.systems)
  return assemble(operatorSettings(input, declarations), declarations, deps)
}

/** What {@link createOperatedNode} would run with. */
export function settingsOfOperator(input: OperatorInput): OperatorSettings {
  return operatorSettings(input, declarationsOf())
}

async function assemble(
  resolved: ResolvedSettings & Pick<OperatorSettings, 'originOf'> & Partial<OperatorSettings>,
  declarations: Declarations,
  deps: NodeDeps,
): Promise<Node> {
  const { contract, machine, network } = deps
  if (contract !== undefined && !contractRule.holds(contract))
    throw new InvalidOptionError(`the contract of a node must be ${contractRule.wanted}`)
  const supervised =
    network === undefined && isSupervisedProcess()
      ? await (await import('../multiprocess/supervised-process.ts')).takePlace(resolved.settings)
      : undefined
  const { warnings } = resolved
  const { settings } = supervised ?? resolved
  if (supervised === undefined && machine === undefined) refuseLeftStorage(settings, 1)
  await loadSystems(declarations.definitions, settings)
  if (deps.machine === undefined) await loadStorage(settings)
  // On a modelled network many nodes share a process: what is measured of it says nothing about one
  // of them.
  const isMonitored =
    settings.monitoringEnabled && (deps.network === undefined || deps.machine !== undefined)
  const meters = isMonitored ? await import('../monitoring/meters.ts') : undefined
  const log = createLog({
    clock: deps.env?.clock ?? realClock,
    level: settings.logLevel,
    debugScopes: settings.logDebugScopes,
    scopes: declarations.logScopes,
    sink: deps.logSink ?? createStreamSink(process.stderr),
    format: settings.logFormat,
  })
  const env: Env =
    deps.env === undefined
      ? createRealEnv({ log: log.root, bind: AsyncLocalStorage.bind })
      : { ...deps.env, log: log.root }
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
      createMeters,
      contract,
      supervised,
    }),
  )
}

function withNamedSystems(node: RunningNode): Node {
  for (const [name, definition] of Object.entries<SystemDefinition>(namedSystems)) {
    Object.defineProperty(node, name, { get: () => node.system(definition) })
  }
  return node as RunningNode & NamedSystems
}
