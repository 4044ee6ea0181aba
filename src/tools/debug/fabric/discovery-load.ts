/**
 * Measures how quickly and how reliably a resolver answers service discovery queries from several
 * concurrent clients.
 */

import { connect } from '../../../client-node.ts'
import { createSeededRandom } from '../../../core/base/index.ts'
import { createDurations } from '../logs/durations.ts'
import { pairs, rounded } from '../report.ts'
import { countOption, defineTool, numberOption, secondsOption } from '../tool.ts'
import { pause, secondsSince } from './lab.ts'
import { summaryScope, withMarket } from './market.ts'

export const discoveryLoad = defineTool({
  options: {
    featureNodes: countOption('number of nodes that provide services', 3, 1),
    resolverNodes: countOption('number of resolver nodes', 1, 0),
    duration: secondsOption('how long the clients send queries', 10, 0.5),
    concurrency: countOption('number of clients', 5, 1),
    qps: numberOption('n', 'queries per second for each client', 5, 0.1),
    summaryScope,
    seed: countOption('random seed for the order of the queries', 7, 0),
    maxErrorRate: numberOption('share', 'highest acceptable error rate', 0, 0),
    maxP99Ms: numberOption('ms', 'highest acceptable p99 latency; 0 means no limit', 0, 0),
  },
  run: (flags, { say, signal }) =>
    withMarket({ ...flags, signal }, async ({ asked, fabric, questions }) => {
      const commands = Object.entries(questions)
      const measured = new Map(
        commands.map(([command]) => [command, { errors: 0, durations: createDurations() }]),
      )
      const startMs = performance.now()
      async function ask(number: number): Promise<void> {
        const random = createSeededRandom(`${flags.seed}/${number}`, Date.now)
        const client = await connect(fabric.url(asked))
        try {
          while (secondsSince(startMs) < flags.duration) {
            const [command, question] = random.pick(commands) as (typeof commands)[number]
            const figures = measured.get(command)
            const sinceMs = performance.now()
            await client.call(command, question).catch(() => {
              if (figures !== undefined) figures.errors++
            })
            const took = (performance.now() - sinceMs) / 1000
            figures?.durations.add(took)
            await pause(Math.max(0, 1 / flags.qps - took), signal)
          }
        } finally {
          await client.close()
        }
      }
      say(`${flags.concurrency} clients send queries for ${flags.duration}s`)
      await Promise.all(Array.from({ length: flags.concurrency }, (_, number) => ask(number)))

      const rows = [...measured].map(([command, { durations, errors }]) => {
        const { max = 0, p50 = 0, p90: _p90, p99 = 0 } = durations.summary() ?? {}
        return {
          command,
          count: durations.count,
          errors,
          p50_ms: ms(p50),
          p95_ms: ms(durations.at(0.95)),
          p99_ms: ms(p99),
          max_ms: ms(max),
        }
      })
      const count = rows.reduce((sum, row) => sum + row.count, 0)
      const errorRate = rounded(rows.reduce((sum, row) => sum + row.errors, 0) / Math.max(1, count))
      const slowest = Math.max(...rows.map(({ p99_ms: p99 }) => p99))
      const isGood =
        errorRate <= flags.maxErrorRate && (flags.maxP99Ms === 0 || slowest <= flags.maxP99Ms)
      return {
        exitCode: isGood ? 0 : 1,
        report: {
          generated_at_unix: Date.now() / 1000,
          config: flags,
          error_rate: errorRate,
          commands: rows,
        },
        lines: [
          ...rows.map((row) => pairs(row)),
          `${isGood ? 'passed' : 'failed'}: error_rate=${errorRate} p99_ms=${slowest}`,
        ],
      }
    }),
})

function ms(seconds: number): number {
  return rounded(1000 * seconds)
}
