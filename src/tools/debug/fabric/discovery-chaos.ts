/** Checks that service discovery queries are answered while nodes restart one after another. */

import { type Client, connect } from '../../../client-node.ts'
import { createSeededRandom } from '../../../core/base/index.ts'
import {
  countOption,
  defineTool,
  type FlagsOf,
  type OptionTable,
  secondsOption,
  type ToolRun,
} from '../tool.ts'
import { pause, secondsSince } from './lab.ts'
import { itemsOf, type Market, summaryScope, withMarket } from './market.ts'

const QUERY_TIMEOUT_MS = 5_000

interface QueryError {
  readonly elapsed_seconds: number
  readonly command: string
  readonly error: string
}

interface Restart {
  readonly node: string
  readonly stopped_at_seconds: number
  readonly back_at_seconds: number
}

const options = {
  featureNodes: countOption('number of nodes that provide services', 3, 2),
  duration: secondsOption('how long to keep restarting nodes', 20, 1),
  restartInterval: secondsOption('time between restarts', 5, 0.1),
  queryInterval: secondsOption('time between queries', 1, 0.05),
  restartResolver: { kind: 'switch', help: 'also restart the node that is queried' },
  summaryScope,
  seed: countOption('random seed that selects the nodes to restart', 11, 0),
  maxOutageSeconds: secondsOption('fail if no query is answered for this long', 10, 0),
} as const satisfies OptionTable

type ChaosFlags = FlagsOf<typeof options>

export const discoveryChaos = defineTool({
  options,
  run: (flags, run) =>
    withMarket({ ...flags, resolverNodes: 1, signal: run.signal }, async (market) => {
      const chaos = new Chaos(market, flags, run)
      const tasks = [chaos.ask(), chaos.restartNodes()]
      // Wait for both tasks even if one fails. Otherwise a node could be restarted while the fabric
      // is stopping, and would be left running.
      await Promise.all(tasks).finally(() => Promise.allSettled(tasks))
      return chaos.finding()
    }),
})

/**
 * Sends queries from one client while restarting nodes. Both activities end when the run's duration
 * has elapsed.
 */
class Chaos {
  readonly #market: Market
  readonly #flags: ChaosFlags
  readonly #run: ToolRun
  readonly #startMs = performance.now()
  readonly #errors: QueryError[] = []
  readonly #restarts: Restart[] = []
  #queries = 0
  /**
   * The number of returned entries that belonged to nodes that were down when the query was sent.
   */
  #stale = 0
  /** When the last query was answered, in seconds since the start. */
  #answeredAt = 0
  /** The longest time without an answer, in seconds. */
  #outage = 0

  constructor(market: Market, flags: ChaosFlags, run: ToolRun) {
    this.#market = market
    this.#flags = flags
    this.#run = run
  }

  async ask(): Promise<void> {
    const { asked, fabric, questions } = this.#market
    // The client reconnects automatically.
    const client = await connect(fabric.url(asked))
    try {
      while (!this.#isOver()) {
        for (const [command, question] of Object.entries(questions))
          await this.#sendQuery(client, command, question)
        await pause(this.#flags.queryInterval, this.#run.signal)
      }
    } finally {
      await client.close()
    }
  }

  async restartNodes(): Promise<void> {
    const { duration, restartInterval, restartResolver, seed } = this.#flags
    const { asked, fabric, featureNodes } = this.#market
    const random = createSeededRandom(seed, Date.now)
    const candidates = restartResolver ? [...featureNodes, asked] : featureNodes
    while (!this.#isOver()) {
      const leftSeconds = Math.max(0, duration - this.#seconds())
      await pause(Math.min(restartInterval, leftSeconds), this.#run.signal)
      if (this.#isOver()) return
      const index = random.pick(candidates) as number
      const stoppedAt = this.#seconds()
      this.#run.say(`restarting market-${index} at ${stoppedAt}s`)
      await fabric.stop(index)
      await fabric.start(index)
      this.#restarts.push({
        node: `market-${index}`,
        stopped_at_seconds: stoppedAt,
        back_at_seconds: this.#seconds(),
      })
    }
  }

  /**
   * Builds the result of the run. Call this once, at the end, because the time since the last
   * answer also counts as an outage.
   */
  finding() {
    const { maxOutageSeconds, queryInterval } = this.#flags
    const outage = Math.max(this.#outage, this.#seconds() - this.#answeredAt)
    const longest = Math.max(0, Math.round(100 * (outage - queryInterval)) / 100)
    const isGood = longest <= maxOutageSeconds
    return {
      exitCode: isGood ? 0 : 1,
      report: {
        generated_at_unix: Date.now() / 1000,
        config: this.#flags,
        queries: this.#queries,
        error_count: this.#errors.length,
        errors: this.#errors,
        restarts: this.#restarts,
        longest_outage_seconds: longest,
        stale_entries_served: this.#stale,
      },
      lines: [
        ...this.#errors.map(
          ({ command, elapsed_seconds: at, error }) => `error at ${at}s: ${command}: ${error}`,
        ),
        `Queries: ${this.#queries}`,
        `Errors: ${this.#errors.length}`,
        `Restarts: ${this.#restarts.length}`,
        `${isGood ? 'passed' : 'failed'}: longest_outage_seconds=${longest} stale_entries_served=${this.#stale}`,
      ],
    } as const
  }

  async #sendQuery(client: Client, command: string, question: object): Promise<void> {
    this.#queries++
    const down = this.#urlsDown()
    try {
      const answer = await client.callWith({ timeoutMs: QUERY_TIMEOUT_MS }, command, question)
      this.#stale += itemsOf(answer).filter(
        ({ node_id: id }) => id !== undefined && down.has(id),
      ).length
      this.#outage = Math.max(this.#outage, this.#seconds() - this.#answeredAt)
      this.#answeredAt = this.#seconds()
    } catch (error) {
      this.#errors.push({
        elapsed_seconds: this.#seconds(),
        command,
        error: (error as Error).message,
      })
    }
  }

  #urlsDown(): ReadonlySet<string> {
    const { asked, fabric, featureNodes } = this.#market
    const up = new Set(fabric.live)
    const down = [...featureNodes, asked].filter((index) => !up.has(index))
    return new Set(down.map((index) => fabric.url(index)))
  }

  #seconds(): number {
    return secondsSince(this.#startMs)
  }

  #isOver(): boolean {
    return this.#seconds() >= this.#flags.duration
  }
}
