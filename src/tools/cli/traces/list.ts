/** `mpreg trace list` searches the traces that the nodes keep. */
import type { Command } from 'commander'
import type { TraceList } from '../../../core/wire/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { positiveInteger } from '../options/option-values.ts'
import { printJson } from '../output/body-output.ts'
import { isJsonMode } from '../output/json-mode.ts'
import { notice } from '../output/remark.ts'
import { timeOf } from '../work/local-time.ts'
import { type FilterFlags, filterOptions, filterQuery, searchBody } from './filter-options.ts'
import { lackLines, shortId, workLines } from './trace-text.ts'

interface ListFlags extends FilterFlags, MonitoringFlags {
  /** Unix seconds. */
  readonly since?: number
  readonly until?: number
  readonly limit?: number
}

export function declareTraceList(command: Command): void {
  const time = (text: string) => timeOf(text)
  monitoringOptions(filterOptions(command))
    .description('Search the kept traces of all nodes, newest first.')
    .option('--since <time>', 'only work since then, such as 10m or 03:12; default: 1h', time)
    .option('--until <time>', 'only work until then', time)
    .option('--limit <n>', 'number of rows; default: 20', positiveInteger)
    .action(async (names: string[], flags: ListFlags) => {
      const query = filterQuery(names, flags)
      for (const [name, value] of Object.entries({
        from: flags.since,
        to: flags.until,
        limit: flags.limit,
      }))
        if (value !== undefined) query.set(name, String(value))
      const body = searchBody(await monitorClient(flags).getJson(`/mgmt/v1/traces?${query}`))
      const list = body as TraceList
      if (isJsonMode()) printJson(body)
      else if (list.traces.length > 0)
        process.stdout.write(`${workLines(list.traces).join('\n')}\n`)
      notice(...lackLines(list), ...nextSteps(list, names))
    })
}

function nextSteps({ omitted, traces: [latest] }: TraceList, names: readonly string[]): string[] {
  if (latest === undefined)
    return [
      'No kept trace matches. Nodes keep only a sample of the work that is fast and succeeds.',
      ...(names.length > 0
        ? [
            'A name must match as a whole, and * stands for any text. mpreg work list has the names.',
          ]
        : []),
    ]
  const more = omitted > 0 ? [`${omitted} more match. Raise --limit, or narrow the search.`] : []
  return [...more, `Open one: mpreg trace show ${shortId(latest)}`]
}
