/** Fabrics that a tool starts in its own process, on loopback, and always stops. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Node, SettingsInput } from '../../node/index.ts'
import {
  createSocketFabric,
  type SocketFabric,
  type SocketFabricOptions,
} from '../../testing/index.ts'

export interface LabOptions extends Omit<SocketFabricOptions, 'start'> {
  readonly signal: AbortSignal
  /** Nodes also write the lines of MPREG_DEBUG_PEER_DIAL to standard error. */
  readonly dialDiagnostics?: boolean
}

/** Hands over a fabric whose nodes are down, and stops all that run at the end. */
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
    // At once: each takes half a second for its goodbye.
    await Promise.all(fabric.live.map((index) => fabric.stop(index)))
    // Nodes that were still starting would keep the process alive with their ports.
    await fabric.close()
  }
}

export async function startAll(fabric: SocketFabric): Promise<void> {
  for (let index = 0; index < fabric.size; index++) await fabric.start(index)
}

/** @throws AbortError on Ctrl-C */
export async function pause(seconds: number, signal: AbortSignal): Promise<void> {
  await sleep(1000 * seconds, undefined, { signal })
}

const LOOK_SECONDS = 0.05

/** Waits until it holds, but no longer than this. */
export async function settled(
  holds: () => boolean,
  seconds: number,
  signal: AbortSignal,
): Promise<void> {
  const startMs = performance.now()
  while (!holds() && secondsSince(startMs) < seconds) await pause(LOOK_SECONDS, signal)
}

/** Whether a node knows a function, wherever it runs. */
export function knows(node: Node, fun: string): boolean {
  return node.debugSnapshot()?.known_functions.includes(fun) === true
}

/** Seconds with two decimals. */
export function secondsSince(startMs: number): number {
  return Math.round((performance.now() - startMs) / 10) / 100
}

/** Settings of the nodes of all tools. */
export function labSettings(settings: SettingsInput): SettingsInput {
  return { monitoringEnabled: false, ...settings }
}
