/**
 * Test fabrics whose nodes have the types of an API, or the systems that their settings switch on.
 */
import type { Callable, FunctionName, FunctionsOf, Implementation } from '../client/for-nodes.ts'
import type { Client, TypedClient } from '../client/index.ts'
import type { NamedSystems, Node, TypedNode } from '../node/index.ts'
import type { Call, FunctionOptions } from '../rpc/index.ts'
import type { Fabric, FabricOptions } from '../sim/index.ts'
import type { SocketFabric, SocketFabricOptions } from './socket-fabric.ts'
import type { Topology } from './topology.ts'

/** A node that has these systems for sure. */
export type NodeWith<On extends keyof NamedSystems> = Node & {
  readonly [Name in On]: NonNullable<Node[Name]>
}

interface WithSettings<S> {
  /** Settings of every node, or of each; they win over those of the fabric. */
  readonly settings?: S | ((index: number) => S) | undefined
}

export interface TestOptions<S> extends Omit<FabricOptions, 'nodes' | 'settings'>, WithSettings<S> {
  /** Number of nodes, or how they are arranged. */
  readonly nodes: number | Topology
}

export interface SocketOptions<S, N>
  extends Omit<SocketFabricOptions, 'prepare' | 'settings'>,
    WithSettings<S> {
  /** Registers what a node offers, before each of its starts. */
  readonly prepare?: ((node: N, index: number) => void) | undefined
}

export interface TestFabricOf<N> extends Omit<Fabric<Client>, 'node'> {
  /** @throws Error when the node is not running */
  node(index: number): N
}

export interface SocketFabricOf<N> extends Omit<SocketFabric, 'node' | 'nodes'> {
  /** The nodes that are up, in their order. */
  readonly nodes: readonly N[]
  /** @throws Error when it is down */
  node(index: number): N
}

/**
 * The nodes and clients of a test fabric with the types of an API.
 * @template On the systems that the settings switch on
 */
export interface TypedTestFabric<A, On extends keyof NamedSystems = never>
  extends Omit<Fabric<Client>, 'call' | 'client' | 'node' | 'opening' | 'register'> {
  node(index: number): TypedNode<A, On>
  client(index: number): Promise<TypedClient<A>>
  opening(index: number): Promise<TypedClient<A>>
  register<K extends FunctionName<A>>(
    index: number,
    name: K,
    target: Implementation<A, K, [call: Call]>,
    options: FunctionOptions & { readonly withCall: true },
  ): void
  register<K extends FunctionName<A>>(
    index: number,
    name: K,
    target: Implementation<A, K>,
    options?: FunctionOptions,
  ): void
  call<K extends FunctionName<A>>(
    index: number,
    fun: K,
    ...args: Callable<FunctionsOf<A>, K>['args']
  ): Promise<Callable<FunctionsOf<A>, K>['result']>
}

export type TypedSocketFabric<A, On extends keyof NamedSystems = never> = SocketFabricOf<
  TypedNode<A, On>
>
