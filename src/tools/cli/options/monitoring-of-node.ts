/** Asks a node for the address of its monitoring service. */
import { connect } from '../../../client-node.ts'
import { listAt, objectAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { COMMAND_PROGRAM } from './command-program.ts'
import { isHttpUrl } from './http-url.ts'
import { environmentText } from './option-values.ts'
import { otherNodes } from './other-nodes.ts'

/**
 * Returns the monitoring URL of the node at `url`.
 * @param source Where the URL came from. Error messages print it before the URL.
 * @throws {CommandFailure} If the node does not provide one. The message gives the reason and
 *   explains how to specify the service directly.
 */
export async function monitoringOfNode(
  url: string,
  timeoutMs: number,
  source = '',
): Promise<string> {
  const { functions, map } = await ask(url, timeoutMs, source)
  const found = textAt(map, 'monitoring_url')
  if (found !== undefined && isHttpUrl(found)) return found
  const nodes = listAt(map, 'nodes').map((node) => printable(textAt(node, 'node_id') ?? '?'))
  const known = `of cluster '${printable(textAt(map, 'cluster_id') ?? '?')}', which knows ${namesOf(nodes, 'nodes')} and ${namesOf(functions, 'functions')}`
  throw failure(
    source,
    `${url},`,
    `${known}, reports no monitoring address: it runs without monitoring, or is a Python node`,
  )
}

/** The error code of a call that an access rule forbids. */
const FORBIDDEN = 403

interface Answered {
  readonly map: unknown
  /** The names of the functions that the node knows, or empty if they were not requested. */
  readonly functions: readonly string[]
}

async function ask(url: string, timeoutMs: number, source: string): Promise<Answered> {
  try {
    const authToken = environmentText('MPREG_TOKEN')
    const client = await connect({
      program: COMMAND_PROGRAM,
      url,
      reconnect: false,
      timeoutMs,
      connectTimeoutMs: timeoutMs,
      ...(authToken !== undefined && { authToken }),
    })
    try {
      const map = objectAt(await client.call('cluster_map'))
      if (textAt(map, 'monitoring_url') !== undefined) return { map, functions: [] }
      const items = listAt(
        await client.call('catalog_query', { entry_type: 'functions' }).catch(() => undefined),
        'items',
      )
      return {
        map,
        functions: [
          ...new Set(items.map((item) => printable(textAt(item, 'identity', 'name') ?? '?'))),
        ],
      }
    } finally {
      await client.close()
    }
  } catch (error) {
    const { code, status } = error as { readonly code?: unknown; readonly status?: unknown }
    // A client that may connect can still lack permission for the call.
    const needsToken = status === 401 || status === 403 || code === FORBIDDEN
    const others = otherNodes([url])
    const known = others.length === 0 ? '' : `, such as ${others.join(', ')}`
    const advice = needsToken
      ? '. Set MPREG_TOKEN to a token of the node'
      : `. Start it if it has stopped, or ask any other node of its fabric instead${known}`
    throw failure(
      source,
      `${url}${source === '' ? '' : ','}`,
      `cannot be asked for the address of its monitoring service: ${(error as Error).message}${advice}`,
      error,
      needsToken ? UsageError : CommandFailure,
    )
  }
}

function namesOf(names: readonly string[], kind: string): string {
  const more = names.length - NAMES_MAX
  return names.length === 0
    ? `no ${kind}`
    : `the ${kind} ${names.slice(0, NAMES_MAX).join(', ')}${more > 0 ? ` (and ${more} more)` : ''}`
}

const NAMES_MAX = 10

/**
 * Builds the error for a failed lookup of the monitoring service.
 * @param source Where the URL came from. It is empty for `--url`.
 * @param kind The error class. It is `UsageError` if the user has to supply something, such as a
 *   token.
 */
function failure(
  source: string,
  url: string,
  why: string,
  cause?: unknown,
  kind: typeof CommandFailure | typeof UsageError = CommandFailure,
): CommandFailure | UsageError {
  const advice =
    source === ''
      ? '--url also takes the http:// address of the monitoring service.'
      : 'Name the service with --url or MPREG_MONITORING_URL.'
  return new kind(`Error: The node at ${source}${url} ${why}. ${advice}`, { cause })
}
