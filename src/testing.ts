/**
 * Fabrics for tests. They run real nodes and clients in the test's own process, either in virtual
 * time on a simulated network or on this host's real sockets.
 *
 * @example
 * using fabric = await createTestFabric({ nodes: 3, seed: 1 })
 * fabric.register(2, 'add', (a: number, b: number) => a + b)
 * await fabric.until(() => fabric.converged(), 10_000)
 * await fabric.call(0, 'add', 1, 2)     // 3, answered by node 2
 * fabric.partition([0], [1, 2])
 * await fabric.advance(30_000)          // thirty seconds pass instantly
 *
 * @example
 * await using fabric = await createSocketFabric({
 *   nodes: line(3),
 *   prepare: (node, index) => node.register(`at.${index}`, () => index),
 * })
 * await fabric.agreement()
 * await fabric.node(0).call('at.2')     // 2, routed through node 1
 * await fabric.crash(1)
 */
/// <reference lib="esnext.disposable" preserve="true" />

import './core/platform/node-version.ts'
import { type Api, type Client, type Contract, connectWith } from './client.ts'
import type { WhereNamed } from './core/client/contract/api-types.ts'
import {
  type ReplayReport,
  type RunExport,
  RunExportError,
  type RunSource,
  readExport,
  exportRun as readRun,
  replayReport,
  WorkflowCode,
} from './jobs/replay/index.ts'
import type {
  CacheOn,
  Flag,
  Node,
  QueuesOn,
  SettingsInput,
  SettingsWith,
  SwitchedOn,
  TypedNode,
  Urls,
} from './node/app/index.ts'
import {
  createFabric,
  type Fabric,
  type FabricDeps,
  type FabricOptions,
  simUrl,
} from './tools/sim/index.ts'
import type {
  NodeWith,
  SocketFabricOf,
  SocketOptions,
  TestFabricOf,
  TestOptions,
  TypedSocketFabric,
  TypedTestFabric,
} from './tools/testing/index.ts'
import {
  createMistakePrinter,
  createSocketFabric as createUntypedSocketFabric,
  type SocketFabric,
  type SocketFabricOptions,
  type Topology,
} from './tools/testing/index.ts'

export {
  type ReplayDifference,
  type ReplayReport,
  type RunExport,
  RunExportError,
} from './jobs/replay/index.ts'
export {
  type Conditions,
  type CrashOptions,
  type FabricOptions,
  type Fault,
  type Latency,
  type LogRecord,
  type NodeView,
  type SimNetworkOptions,
  SimulationFaultError,
  type Traffic,
} from './tools/sim/index.ts'
export type {
  NodeWith,
  SocketFabricOf,
  TestFabricOf,
  TypedSocketFabric,
  TypedTestFabric,
} from './tools/testing/index.ts'
export {
  bridgedTo,
  clusters,
  line,
  ring,
  type SocketFabric,
  type SocketFabricOptions,
  star,
  type Topology,
  WaitTimeoutError,
  waitUntil,
} from './tools/testing/index.ts'

/**
 * Reads the history of a run through a node or a client, as `mpreg workflow export` does.
 * @throws {RunExportError} If there is no such run.
 */
export async function exportRun(
  source: RunSource,
  workflow: string,
  id: string,
): Promise<RunExport> {
  const run = await readRun(source, workflow, id)
  if (run !== undefined) return run
  throw new RunExportError(
    `workflow ${workflow} has no run ${id}: check the id, or export it sooner`,
  )
}

/**
 * Runs the code of a workflow on an exported run, and reports where it leaves the history. It
 * executes no step.
 * @param run The file that `mpreg workflow export` has written, or what `exportRun` has returned.
 * @param setup Defines the workflow on its argument. Whatever else it does with it has no effect.
 * @param options.contract The contract of your node, if it has one.
 * @param options.defaults Has no effect. Any other value is refused.
 * @throws {RunExportError} If the file is missing, damaged or not an export.
 * @throws {InvalidOptionError} If `setup` does not define the run's workflow.
 */
export async function replay<N = Node>(
  run: string | URL | RunExport,
  setup: (node: N) => unknown,
  options: { readonly contract?: Contract | undefined; readonly defaults?: '0.8' | undefined } = {},
): Promise<ReplayReport> {
  const { contract, defaults } = options
  const exported = await readExport(run)
  const code = new WorkflowCode()
  await setup(code.createNode({ contract, defaults }) as N)
  return replayReport(exported, code)
}

export type TestFabric = Fabric<Client>

export interface TestFabricOptions extends Omit<FabricOptions, 'nodes'> {
  /** The number of nodes, or a topology that describes how they are arranged. */
  readonly nodes: number | Topology
}

/**
 * Creates a simulated fabric that takes its types from a contract, which the nodes also validate at
 * run time.
 */
export function createTestFabric<
  A extends Contract,
  Q extends Flag,
  C extends Flag,
  L extends Flag,
  P extends Flag,
  M extends Urls,
  R extends Urls,
>(
  options: TestOptions<SettingsWith<Q, C, L, P, M, R>> & {
    readonly contract: A
  },
): Promise<TypedTestFabric<A, SwitchedOn<Q, C, L, P, M, R>>>
/** Creates a simulated fabric whose node type includes the systems that the settings enable. */
export function createTestFabric<
  Q extends Flag,
  C extends Flag,
  L extends Flag,
  P extends Flag,
  M extends Urls,
  R extends Urls,
>(
  options: TestOptions<SettingsWith<Q, C, L, P, M, R>> & { readonly settings: object },
): Promise<TestFabricOf<NodeWith<SwitchedOn<Q, C, L, P, M, R>>>>
/**
 * Creates a simulated fabric that takes its types from an {@link Api}:
 * `createTestFabric<Shop>(options)`.
 */
export function createTestFabric<A extends Api = never>(
  options: WhereNamed<
    NoInfer<A>,
    TestOptions<SettingsInput & QueuesOn & CacheOn> & { readonly settings: object }
  >,
): Promise<TypedTestFabric<NoInfer<A>, 'queues' | 'cache'>>
export function createTestFabric<A extends Api = never>(
  options: WhereNamed<
    NoInfer<A>,
    TestOptions<SettingsInput & QueuesOn> & { readonly settings: object }
  >,
): Promise<TypedTestFabric<NoInfer<A>, 'queues'>>
export function createTestFabric<A extends Api = never>(
  options: WhereNamed<
    NoInfer<A>,
    TestOptions<SettingsInput & CacheOn> & { readonly settings: object }
  >,
): Promise<TypedTestFabric<NoInfer<A>, 'cache'>>
export function createTestFabric<A extends Api = never>(
  options: WhereNamed<NoInfer<A>, TestOptions<SettingsInput>>,
): Promise<TypedTestFabric<NoInfer<A>>>
/**
 * Creates a simulated fabric and starts its nodes. Every other node dials node 0, unless a topology
 * says otherwise.
 */
export function createTestFabric(options: FabricOptions): Promise<TestFabric>
export function createTestFabric(options: TestFabricOptions): Promise<TestFabric>
export async function createTestFabric(options: TestFabricOptions): Promise<unknown> {
  const { contract, nodes: topology, settings, start = true } = options
  const deps: FabricDeps<Client> = {
    connect: (dial, given) => connectWith(dial, { ...given, contract }),
    logged:
      options.log === undefined || options.showStepErrors
        ? createMistakePrinter(options)
        : undefined,
  }
  if (typeof topology === 'number')
    return createFabric<Client>(deps, { ...options, nodes: topology })
  const fabric = await createFabric<Client>(deps, {
    ...options,
    nodes: topology.nodes,
    start: false,
    settings: (index) => ({
      peers: topology.seeds(index).map(simUrl),
      ...topology.settings?.(index),
      ...(typeof settings === 'function' ? settings(index) : settings),
    }),
  })
  keepLinks(fabric, topology)
  if (start) for (let index = 0; index < fabric.size; index++) await fabric.start(index)
  return fabric
}

/**
 * Creates a fabric on real sockets that takes its types from a contract, which the nodes also
 * validate at run time.
 */
export function createSocketFabric<
  A extends Contract,
  Q extends Flag,
  C extends Flag,
  L extends Flag,
  P extends Flag,
  M extends Urls,
  R extends Urls,
>(
  options: SocketOptions<
    SettingsWith<Q, C, L, P, M, R>,
    TypedNode<NoInfer<A>, NoInfer<SwitchedOn<Q, C, L, P, M, R>>>
  > & { readonly contract: A },
): Promise<TypedSocketFabric<A, SwitchedOn<Q, C, L, P, M, R>>>
/**
 * Creates a fabric on real sockets whose node type includes the systems that the settings enable.
 */
export function createSocketFabric<
  Q extends Flag,
  C extends Flag,
  L extends Flag,
  P extends Flag,
  M extends Urls,
  R extends Urls,
>(
  options: SocketOptions<
    SettingsWith<Q, C, L, P, M, R>,
    NodeWith<NoInfer<SwitchedOn<Q, C, L, P, M, R>>>
  > & { readonly settings: object },
): Promise<SocketFabricOf<NodeWith<SwitchedOn<Q, C, L, P, M, R>>>>
/**
 * Creates a fabric on real sockets that takes its types from an {@link Api}:
 * `createSocketFabric<Shop>(options)`.
 */
export function createSocketFabric<A extends Api = never>(
  options: WhereNamed<
    NoInfer<A>,
    SocketOptions<SettingsInput & QueuesOn & CacheOn, TypedNode<A, 'queues' | 'cache'>> & {
      readonly settings: object
    }
  >,
): Promise<TypedSocketFabric<NoInfer<A>, 'queues' | 'cache'>>
export function createSocketFabric<A extends Api = never>(
  options: WhereNamed<
    NoInfer<A>,
    SocketOptions<SettingsInput & QueuesOn, TypedNode<A, 'queues'>> & { readonly settings: object }
  >,
): Promise<TypedSocketFabric<NoInfer<A>, 'queues'>>
export function createSocketFabric<A extends Api = never>(
  options: WhereNamed<
    NoInfer<A>,
    SocketOptions<SettingsInput & CacheOn, TypedNode<A, 'cache'>> & { readonly settings: object }
  >,
): Promise<TypedSocketFabric<NoInfer<A>, 'cache'>>
export function createSocketFabric<A extends Api = never>(
  options: WhereNamed<NoInfer<A>, SocketOptions<SettingsInput, TypedNode<A>>>,
): Promise<TypedSocketFabric<NoInfer<A>>>
/**
 * Creates a fabric on real sockets and starts its nodes one after another, unless `start` is false.
 */
export function createSocketFabric(options: SocketFabricOptions): Promise<SocketFabric>
export function createSocketFabric(options: object): Promise<unknown> {
  return createUntypedSocketFabric(options as SocketFabricOptions)
}

/** Cuts the network paths that the topology does not include, both now and after every `heal`. */
function keepLinks(fabric: TestFabric, { links }: Topology): void {
  if (links === undefined) return
  const open = new Set(links.flatMap(([a, b]) => [`${a} ${b}`, `${b} ${a}`]))
  const cutOthers = () => {
    for (let from = 0; from < fabric.size; from++) {
      for (let to = 0; to < fabric.size; to++)
        if (from !== to && !open.has(`${from} ${to}`)) fabric.cut(from, to)
    }
  }
  const heal = fabric.heal.bind(fabric)
  fabric.heal = () => {
    heal()
    cutOthers()
  }
  cutOthers()
}
