/**
 * The waterfall of `mpreg trace call --jobs`. A job runs after the call has been answered, so its
 * reports cannot travel with the answer. The monitoring service collects them from all nodes
 * instead.
 */
import type { TraceHop } from '../../client.ts'
import {
  type CallSpan,
  type TraceRow,
  traceRowDetails,
  traceRows,
  traceRowTitle,
} from '../../core/wire/index.ts'
import { bodyOf } from './monitoring/answers.ts'
import { defaultNodes } from './options/default-nodes.ts'
import { firstNode } from './options/first-node.ts'
import { monitoringOfNode } from './options/monitoring-of-node.ts'
import { isMonitoringNamed, monitorClient } from './options/monitoring-options.ts'
import { environmentText } from './options/option-values.ts'
import { CommandFailure } from './output/outcome.ts'
import { type Cell, colors, tableText } from './output/table.ts'

export interface WaterfallSource {
  readonly url?: string
  readonly token?: string
  readonly timeout: number
}

/**
 * Returns the function's run with its nested calls, messages and deliveries.
 * @throws {CommandFailure} If the monitoring service does not answer or does not know the call.
 */
export async function waterfallOf(
  trace: TraceHop,
  { timeout, token, url: given }: WaterfallSource,
): Promise<readonly CallSpan[]> {
  const id = runIdOf(trace)
  if (id === undefined) throw new CommandFailure('No node reported the call, so it has no jobs.')
  const url = given ?? (await defaultNodes())?.urls ?? ''
  const service = isMonitoringNamed({})
    ? {}
    : { url: await firstNode(url, (node) => monitoringOfNode(node, timeout * 1000)) }
  const credential = environmentText('MPREG_MONITORING_TOKEN') ?? token
  const client = monitorClient({ ...service, timeout, ...(credential && { token: credential }) })
  const body = await bodyOf(client, `/mgmt/v1/timelines/${encodeURIComponent(id)}`)
  return (body as { readonly spans?: readonly CallSpan[] }).spans ?? []
}

/** Returns the id under which the node that ran the function knows the call. */
function runIdOf({ hops }: TraceHop): string | undefined {
  const request = hops.find(({ event }) => event === 'request')
  const id = request && (executionIn(request) ?? request).attributes['mpreg.request_id']
  return typeof id === 'string' ? id : undefined
}

/** A request inside the request is a nested call, whose execution is that of another function. */
function executionIn({ hops }: TraceHop): TraceHop | undefined {
  const own = hops.filter(({ event }) => event !== 'request')
  return own.find(({ event }) => event === 'execute') ?? own.map(executionIn).find(Boolean)
}

/** @param errorOf Returns what the table says about the error of a row. */
export function waterfallText(
  spans: readonly CallSpan[],
  errorOf = ({ error }: TraceRow): string => error,
): string {
  const startedAt = spans[0]?.started_at ?? 0
  const rows = traceRows(spans).map((row): Cell[] => {
    const { depth, duration_ms, error, node_name, repeats, started_at } = row
    const details = traceRowDetails(row)
    const text = `${'· '.repeat(depth)}${traceRowTitle(row)}${details && ` (${details})`}`
    return [
      error === '' ? text : { text: `${text} ${errorOf(row)}`, paint: colors.red },
      node_name,
      ((started_at - startedAt) * 1000).toFixed(2),
      (repeats?.total_ms ?? duration_ms).toFixed(2),
    ]
  })
  return tableText({ head: ['work', 'node', 'offset ms', 'took ms'], rows })
}
