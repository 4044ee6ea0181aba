/**
 * The sim module runs whole fabrics in one process and in virtual time, with every decision
 * determined by a seed.
 *
 * Start reading at fabric-api.ts, which has the operations on a fabric. sim-host.ts and
 * sim-network.ts model the hosts and the network. On top of these, scenario.ts runs scripts with
 * expected output, and explorer.ts injects random faults and checks invariants.
 */

export { CommandError } from './commands.ts'
export type { Conditions, Latency } from './conditions.ts'
export { agree } from './convergence.ts'
export { explore, minimiseRun, type RunOptions, type RunResult } from './explorer.ts'
export type {
  CrashOptions,
  Fabric,
  FabricDeps,
  FabricOptions,
  SimClient,
  SimClientOptions,
} from './fabric-api.ts'
export type { NodeView } from './node-view.ts'
export { parsePlan, printPlan } from './plan.ts'
export { type BlockOutcome, runScenario, type ScenarioResult } from './scenario.ts'
export { createFabric, simUrl } from './sim-fabric.ts'
export type { LogRecord } from './sim-host.ts'
export type { SimNetworkOptions, Traffic } from './sim-network.ts'
export { type Fault, SimulationFaultError } from './world.ts'
