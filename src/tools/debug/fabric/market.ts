/**
 * The fabric used by the discovery harnesses. It consists of nodes that offer the services of an
 * example market, and resolvers that answer queries about those services.
 */
import { connect } from '../../../client-node.ts'
import type { SettingsInput } from '../../../node/app/index.ts'
import { type SocketFabric, waitUntil } from '../../testing/index.ts'
import { CannotJudgeError } from '../tool.ts'
import { labSettings, startAll, withFabric } from './lab.ts'

const NAMESPACE = 'svc.market'
const SERVICES = ['quote', 'indicator', 'chart', 'alerts', 'strategy'].map(
  (name) => `${NAMESPACE}.${name}`,
)
const scopes = ['local', 'zone', 'region', 'global'] as const
type Scope = (typeof scopes)[number]

export const summaryScope = {
  kind: 'text',
  value: 'scope',
  help: `scope of the summaries: ${scopes.join(', ')}; "" requests no summaries`,
  default: 'global',
} as const

export interface Market {
  readonly fabric: SocketFabric
  /** The indexes of the nodes that offer the services. All other nodes are resolvers. */
  readonly featureNodes: readonly number[]
  /**
   * The index of the node that clients query: the first resolver, or the first node if there are no
   * resolvers.
   */
  readonly asked: number
  /** The queries that clients send, keyed by command name. */
  readonly questions: Readonly<Record<string, object>>
}

export interface MarketOptions {
  readonly featureNodes: number
  readonly resolverNodes: number
  readonly summaryScope: string
  readonly signal: AbortSignal
}

/**
 * Starts the fabric, and calls `use` once every query returns results.
 *
 * @throws {CannotJudgeError} If the summary scope is invalid.
 */
export async function withMarket<T>(
  options: MarketOptions,
  use: (market: Market) => Promise<T>,
): Promise<T> {
  const { featureNodes, resolverNodes, signal } = options
  const isAsked = options.summaryScope !== ''
  const scope = (isAsked ? options.summaryScope : 'global') as Scope
  if (!scopes.includes(scope))
    throw new CannotJudgeError(`--summary-scope '${scope}': expected one of ${scopes.join(', ')}`)
  const isFeature = (index: number): boolean => index < featureNodes
  const settings = (index: number): SettingsInput =>
    labSettings({
      name: `market-${index}`,
      clusterId: 'debug-market',
      resources: ['market'],
      ...(isFeature(index)
        ? {
            discoverySummaryExportEnabled: true,
            discoverySummaryExportIntervalSeconds: 1,
            discoverySummaryExportScope: scope,
          }
        : { discoveryResolverMode: true, discoverySummaryResolverMode: true }),
    })
  const questions = {
    catalog_query: { entry_type: 'functions', namespace: NAMESPACE },
    ...(isAsked && { summary_query: { namespace: NAMESPACE, scope } }),
  }
  const nodes = {
    nodes: featureNodes + resolverNodes,
    seeds: (index: number) => (index === 0 ? [] : [0]),
  }
  const prepare = (
    node: { register(name: string, run: () => string): void },
    index: number,
  ): void => {
    if (isFeature(index)) for (const name of SERVICES) node.register(name, () => name)
  }
  return withFabric({ nodes, settings, prepare, signal }, async (fabric) => {
    await startAll(fabric)
    const asked = resolverNodes > 0 ? featureNodes : 0
    const client = await connect(fabric.url(asked))
    try {
      for (const [command, question] of Object.entries(questions)) {
        await waitUntil(`${command} has an answer`, async () => {
          signal.throwIfAborted()
          return itemsOf(await client.call(command, question)).length > 0
        })
      }
    } finally {
      await client.close()
    }
    return use({
      fabric,
      asked,
      questions,
      featureNodes: Array.from({ length: featureNodes }, (_, index) => index),
    })
  })
}

export interface AnsweredItem {
  /** The node that the item belongs to. Set only for catalog entries. */
  readonly node_id?: string
}

export function itemsOf(answer: unknown): readonly AnsweredItem[] {
  return (answer as { readonly items?: readonly AnsweredItem[] }).items ?? []
}
