/** Tools that summarise the reports of the two discovery probes in a few lines. */
import { pairs, readReport } from '../report.ts'
import { CannotJudgeError, defineTool, type Finding } from '../tool.ts'
import type { DiscoverySample } from './discovery-sample.ts'

const LISTED_MAX = 8

interface ProbeReport {
  readonly config?: object & { readonly threshold?: object }
  readonly result?: object & {
    readonly threshold?: object & { readonly discovery_timeout_seconds?: number }
    readonly nodes?: readonly {
      readonly node_id: string
      readonly discovered_function_catalog: number
      readonly missing_function_catalog: readonly string[]
    }[]
  }
  readonly snapshots?: readonly DiscoverySample[]
  readonly distribution?: {
    readonly least_frequent_peers?: readonly {
      readonly peer_id: string
      readonly seen_by_nodes: number
    }[]
    readonly refresh_task_states?: readonly {
      readonly node_id: string
      readonly catalog_refresh_running: boolean
      readonly node_refresh_running: boolean
    }[]
  }
}

const options = {
  report: {
    kind: 'text',
    value: 'file',
    help: 'report of the probe, written with --output-json',
    isRequired: true,
  },
} as const

export const topologySummary = defineTool({
  options,
  async run({ report: file }) {
    const { config, last, result, snapshots } = await probeReport(file)
    const timeout = result?.threshold?.discovery_timeout_seconds ?? Number.POSITIVE_INFINITY
    const atTimeout = snapshots.findLast(({ elapsed_seconds: elapsed }) => elapsed <= timeout)
    const known = (result?.nodes ?? [])
      .toSorted((a, b) => a.discovered_function_catalog - b.discovered_function_catalog)
      .slice(0, LISTED_MAX)
      .map((node) => ({
        node: node.node_id,
        known: node.discovered_function_catalog,
        missing_count: node.missing_function_catalog.length,
      }))
    return summary(
      file,
      {
        config: scalarFields(config),
        threshold: scalarFields(result?.threshold),
        result: scalarFields(result),
        at_timeout: atTimeout === undefined ? null : minimumsOf(atTimeout),
        final: minimumsOf(last),
      },
      known,
    )
  },
})

export const traceSummary = defineTool({
  options,
  async run({ report: file }) {
    const { config, distribution, last, result, snapshots } = await probeReport(file)
    const enough =
      (config?.threshold as { readonly min_nodes_meeting_threshold?: number } | undefined)
        ?.min_nodes_meeting_threshold ?? 0
    const firstMet = (name: 'function' | 'node' | 'peer_directory'): number | 'never' =>
      snapshots.find((sample) => (sample[`nodes_meeting_${name}_threshold`] ?? 0) >= enough)
        ?.elapsed_seconds ?? 'never'
    const peak = (name: 'max_pending_messages' | 'max_recent_messages') => {
      const highest = snapshots.reduce((best, sample) =>
        (sample[name] ?? 0) > (best[name] ?? 0) ? sample : best,
      )
      return `${highest[name] ?? 0} at ${highest.elapsed_seconds}s`
    }
    const stopped = (distribution?.refresh_task_states ?? []).filter(
      (task) => !task.catalog_refresh_running || !task.node_refresh_running,
    )
    const facts = {
      result: scalarFields(result),
      first_met_seconds: {
        function_catalog: firstMet('function'),
        node_catalog: firstMet('node'),
        peer_directory: firstMet('peer_directory'),
      },
      final: {
        min_discovered: last.min_discovered_function_catalog,
        avg_discovered: last.avg_discovered_function_catalog,
        max_pending: last.max_pending_messages,
        max_recent: last.max_recent_messages,
      },
      peaks: {
        pending_messages: peak('max_pending_messages'),
        recent_messages: peak('max_recent_messages'),
      },
      gossip: { interval: last.avg_gossip_interval, fanout: last.avg_gossip_fanout },
      reachability: {
        min_within_hop_limit: last.min_reachable_within_hop_limit,
        min_total: last.min_reachable_total,
      },
      stopped_refresh_tasks: { nodes: stopped.map(({ node_id: id }) => id).join(',') || 'none' },
    }
    return summary(file, facts, (distribution?.least_frequent_peers ?? []).slice(0, LISTED_MAX))
  },
})

/**
 * Reads the report of a discovery probe.
 *
 * @throws {CannotJudgeError} If the report is missing or has no snapshots.
 */
async function probeReport(file: string) {
  const { config, distribution, result, snapshots } = ((await readReport(file)) ??
    {}) as ProbeReport
  const last = Array.isArray(snapshots)
    ? (snapshots as readonly DiscoverySample[]).at(-1)
    : undefined
  if (snapshots === undefined || last === undefined)
    throw new CannotJudgeError(`${file} has no snapshots: is it a report of a discovery probe?`)
  return { config, distribution, result, snapshots, last }
}

/** Returns the sample's minimum values, along with its elapsed time and node counts. */
function minimumsOf(sample: DiscoverySample): object {
  return Object.fromEntries(
    Object.entries(sample).filter(([name]) => /^(?:elapsed|nodes|min)_/.test(name)),
  )
}

/** Returns the record without its nested objects and arrays. */
function scalarFields(record: object | undefined): object {
  return Object.fromEntries(
    Object.entries(record ?? {}).filter(([, value]) => typeof value !== 'object' || value === null),
  )
}

function summary(
  file: string,
  facts: Readonly<Record<string, object | null>>,
  nodes: readonly object[],
): Finding {
  return {
    exitCode: 0,
    report: { report: file, ...facts, nodes },
    lines: [
      ...nodes.map((node) => `  ${pairs(node)}`),
      ...Object.entries(facts).map(
        ([name, fact]) => `${name}= ${fact === null ? 'none' : pairs(fact)}`,
      ),
    ],
  }
}
