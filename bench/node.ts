/** The one place where benchmarks create nodes, so that every figure describes what users run. */
import { randomBytes } from 'node:crypto'
import { root } from '../scripts/bootstrap.mjs'
import type { Node, SettingsInput } from '../src/index.ts'

/** The default settings, with an address that only this machine reaches. */
export const NODE_SETTINGS = { host: '127.0.0.1', port: 0 } as const

/** The note in the report of a benchmark that runs one component by itself. */
export const WITHOUT_NODE = 'This measures one component without a node, and so without monitoring.'

/** How a node differs from the usual one in a comparison of MPREG with itself. */
export interface NodeVariant {
  /** The folder of the checkout whose sources are run. By default, it is this one. */
  readonly checkout?: string | undefined
  /** False for the contender that shows what monitoring costs. */
  readonly monitored?: boolean | undefined
  readonly encrypted?: boolean | undefined
}

export const UNMONITORED = { monitored: false } as const satisfies NodeVariant

/** @param settings What the set-up needs, such as peers or a database, or what is compared. */
export async function createBenchNode(
  settings: SettingsInput = {},
  variant: NodeVariant = {},
): Promise<Node> {
  const { createNode } = await loadCheckout(variant)
  const { checkout = root, monitored = true } = variant
  // The last release does the same work only with this setting.
  const behaviour = checkout === root ? {} : ({ defaults: '0.8' } as const)
  return createNode(
    {
      ...NODE_SETTINGS,
      ...behaviour,
      ...(!monitored && { monitoringEnabled: false }),
      ...settings,
    },
    {
      logSink,
      ...(variant.encrypted && { encryption: { current: 'k1', keys: { k1: randomBytes(32) } } }),
    },
  )
}

export function loadCheckout({
  checkout = root,
}: NodeVariant): Promise<typeof import('../src/index.ts')> {
  return import(`${checkout}/src/index.ts`)
}

/**
 * The node logs at its default level, but only errors are printed between the results. Alerts about
 * the CPU are left out, because a benchmark is meant to use all of it.
 */
export function logSink(line: string): void {
  if (/\b(ERROR|CRITICAL)\b/.test(line) && !line.includes(' CPU usage at ')) console.error(line)
}
