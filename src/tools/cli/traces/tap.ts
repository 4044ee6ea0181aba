/**
 * `mpreg tap` prints the work of all nodes as it ends. The work goes to standard output, and
 * notices about it to standard error.
 */
import type { Command } from 'commander'
import type { TappedWork } from '../../../core/wire/index.ts'
import { statusOf } from '../logs/ask-logs.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import {
  findMonitorClient,
  type MonitoringFlags,
  serviceOptions,
} from '../options/monitoring-options.ts'
import { timeSpan } from '../options/option-values.ts'
import { isJsonMode } from '../output/json-mode.ts'
import { CommandFailure } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { keepPolling } from '../terminal/keep-polling.ts'
import { askTap } from './ask-trace.ts'
import { type FilterFlags, filterOptions, filterQuery } from './filter-options.ts'
import { lackLines, workLines } from './trace-text.ts'

interface TapFlags extends FilterFlags, MonitoringFlags {
  /** How long to watch, in seconds. */
  readonly for?: number
}

export function declareTapCommand(command: Command): void {
  serviceOptions(filterOptions(command))
    .option(
      '--for <time>',
      'watch for this long, such as 90s or 10m; default: until Ctrl-C',
      timeSpan,
    )
    .action(async (names: string[], flags: TapFlags) => {
      const tap = new Tap(flags, filterQuery(names, flags))
      await keepPolling(flags.for, {
        async begin(signal) {
          await tap.poll(signal)
          notice('Watching. Open a line with mpreg trace show ID.')
        },
        poll: (signal) => tap.poll(signal).catch((error: unknown) => tap.interrupt(error, signal)),
      })
    })
}

class Tap {
  readonly #flags: MonitoringFlags
  readonly #query: URLSearchParams
  #client: MonitorClient | undefined
  #cursors: TappedWork['cursors'] = {}
  /** The notices that still hold, so that each is printed once. */
  #told: readonly string[] = []

  constructor(flags: MonitoringFlags, query: URLSearchParams) {
    this.#flags = flags
    this.#query = query
  }

  async poll(signal: AbortSignal): Promise<void> {
    this.#client ??= await findMonitorClient(this.#flags)
    const tapped = await askTap(this.#client.with({ signal }), this.#query, this.#cursors)
    const { cursors, lost, traces } = tapped
    this.#cursors = cursors
    const lines = isJsonMode() ? traces.map((work) => JSON.stringify(work)) : workLines(traces)
    if (lines.length > 0) process.stdout.write(`${lines.join('\n')}\n`)
    this.#tell(lackLines(tapped))
    for (const [node, count] of Object.entries(lost))
      notice(`Left out ${count} on ${node}, counted before filtering. Name fewer kinds of work.`)
  }

  /** The node may come back on another port, so it is looked up again. */
  interrupt(error: unknown, signal: AbortSignal): void {
    const isLasting = [400, 401, 403, 413].includes(statusOf(error))
    if (signal.aborted || !(error instanceof CommandFailure) || isLasting) throw error
    if (statusOf(error) !== 429) this.#client = undefined
    this.#tell([...error.lines, 'Trying again. Work that ends meanwhile may be missing.'])
  }

  #tell(notices: readonly string[]): void {
    const fresh = notices.filter((one) => !this.#told.includes(one))
    if (fresh.length > 0) notice(...fresh)
    this.#told = notices
  }
}
