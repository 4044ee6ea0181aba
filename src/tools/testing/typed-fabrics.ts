/**
 * Types for test fabrics whose nodes are typed by an API, or by the systems that their settings
 * enable.
 */

import type { Client, TypedClient } from '../../client.ts'
import type { Callable } from '../../core/client/callable.ts'
import type {
  FunctionName,
  FunctionsOf,
  Implementation,
} from '../../core/client/contract/api-types.ts'
import type { Call, FunctionOptions } from '../../core/rpc/index.ts'
import type { NamedSystems, Node, TypedNode } from '../../node/app/index.ts'
import type { Fabric, FabricOptions } from '../sim/index.ts'
import type { SocketFabric, SocketFabricOptions } from './socket-fabric.ts'
import type { Topology } from './topology.ts'

/** A node on which these systems are guaranteed to be enabled. */
export type NodeWith<On extends keyof NamedSystems> = Node & {
  readonly [Name in On]: NonNullable<Node[Name]>
}

interface WithSettings<S> {
  /**
   * The settings for all nodes, or a function that returns them for each node. They override the
   * fabric's defaults.
   */
  readonly settings?: S | ((index: number) => S) | undefined
}

export interface TestOptions<S> extends Omit<FabricOptions, 'nodes' | 'settings'>, WithSettings<S> {
  /** The number of nodes, or a topology that describes how they are arranged. */
  readonly nodes: number | Topology
}

export interface SocketOptions<S, N>
  extends Omit<SocketFabricOptions, 'prepare' | 'settings'>,
    WithSettings<S> {
  /** Called before each start of a node, to register what the node offers. */
  readonly prepare?: ((node: N, index: number) => void) | undefined
}

export interface TestFabricOf<N> extends Omit<Fabric<Client>, 'node'> {
  /**
   * Returns a running node.
   * @throws {Error} If the node is not running.
   */
  node(index: number): N
}

export interface SocketFabricOf<N> extends Omit<SocketFabric, 'node' | 'nodes'> {
  /** The running nodes, in index order. */
  readonly nodes: readonly N[]
  /**
   * Returns a running node.
   * @throws {Error} If the node is down.
   */
  node(index: number): N
}

/**
 * A test fabric whose nodes and clients take their types from an API.
 * @template On The systems that the settings enable.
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
