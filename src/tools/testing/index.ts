/**
 * The testing module provides fabrics for tests that run on this host's real sockets. Start reading
 * at socket-fabric.ts. topology.ts arranges the nodes, both for these fabrics and for the
 * simulator.
 */

export { freePorts } from './free-ports.ts'
export { createMistakePrinter } from './mistake-printer.ts'
export { createSocketFabric, type SocketFabric, type SocketFabricOptions } from './socket-fabric.ts'
export { bridgedTo, clusters, line, ring, star, type Topology } from './topology.ts'
export type {
  NodeWith,
  SocketFabricOf,
  SocketOptions,
  TestFabricOf,
  TestOptions,
  TypedSocketFabric,
  TypedTestFabric,
} from './typed-fabrics.ts'
export { WaitTimeoutError, waitUntil } from './wait-until.ts'
