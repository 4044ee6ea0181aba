/**
 * Helpers for the fabrics that a tool starts in its own process. They run on the loopback interface
 * and are always stopped afterwards.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Node, SettingsInput } from '../../../node/app/index.ts'
import {
  createSocketFabric,
  type SocketFabric,
  type SocketFabricOptions,
} from '../../testing/index.ts'

export interface LabOptions extends Omit<SocketFabricOptions, 'start'> {
  readonly signal: AbortSignal
  /** If true, the nodes also write the MPREG_DEBUG_PEER_DIAL diagnostics to standard error. */
  readonly dialDiagnostics?: boolean
}

/**
 * Calls `use` with a fabric whose nodes have not been started yet, and stops all running nodes
 * afterwards.
 */
export async function withFabric<T>(
  { dialDiagnostics = false, signal, ...options }: LabOptions,
  use: (fabric: SocketFabric) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted()
  const environment = { ...process.env, ...(dialDiagnostics && { MPREG_DEBUG_PEER_DIAL: '1' }) }
  const fabric = await createSocketFabric({
    ...options,
    deps: { environment, ...options.deps },
    start: false,
  })
  try {
    return await use(fabric)
  } finally {
    // Stop the nodes in parallel, because each one takes half a second to say goodbye.
    await Promise.all(fabric.live.map((index) => fabric.stop(index)))
    // Nodes that were still starting would keep the process alive with their ports.
    await fabric.close()
  }
}

export async function startAll(fabric: SocketFabric): Promise<void> {
  for (let index = 0; index < fabric.size; index++) await fabric.start(index)
}

/**
 * Sleeps for the given number of seconds.
 *
 * @throws {AbortError} If the user presses Ctrl-C.
 */
export async function pause(seconds: number, signal: AbortSignal): Promise<void> {
  await sleep(1000 * seconds, undefined, { signal })
}

const POLL_SECONDS = 0.05

/** Waits until `holds` returns true, or for at most `seconds`. */
export async function settled(
  holds: () => boolean,
  seconds: number,
  signal: AbortSignal,
): Promise<void> {
  const startMs = performance.now()
  while (!holds() && secondsSince(startMs) < seconds) await pause(POLL_SECONDS, signal)
}

/** Returns whether the node knows the function, regardless of which node runs it. */
export function knows(node: Node, fun: string): boolean {
  return node.debugSnapshot()?.known_functions.includes(fun) === true
}

/** Returns the seconds elapsed since `startMs`, rounded to two decimals. */
export function secondsSince(startMs: number): number {
  return Math.round((performance.now() - startMs) / 10) / 100
}

/** Adds the default settings that all tools use for their nodes. */
export function labSettings(settings: SettingsInput): SettingsInput {
  return { monitoringEnabled: false, ...settings }
}
