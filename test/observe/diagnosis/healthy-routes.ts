/**
 * Generates the measurements of healthy HTTP routes, and of what they wait for: a database behind a
 * pool, Redis, and a provider that streams its answers and fails now and then.
 */
import type { WorkCell, WorkLabels, WorkRow } from '../../../src/core/wire/index.ts'
import { Bursts, type Dice, Histogram } from './dice.ts'

const PATTERNS = { wave: 4, bursty: 2, sparse: 3 } as const
/** Users close their page before this share of the requests is answered. */
const LEFT_SHARE = 0.005

interface Server {
  readonly name: string
  readonly drawMs: () => number
  readonly failureShare: number
  /** The operations that are recorded beside each request, and their times in relation to it. */
  readonly beside: Readonly<Record<string, number>>
}

interface Route {
  readonly name: string
  /** Requests per second, at the daily peak. */
  readonly rate: number
  readonly bursts: Bursts | undefined
  readonly drawMs: () => number
  readonly uses: readonly { readonly server: Server; readonly count: number }[]
}

export class HealthyRoutes {
  readonly #dice: Dice
  readonly #nodes: readonly string[]
  readonly #routes: readonly Route[]
  readonly #histogram = new Histogram()

  constructor(dice: Dice, nodes: readonly string[]) {
    this.#dice = dice
    this.#nodes = nodes
    const server = (name: string, ms: number, failureShare: number, beside = {}): Server => {
      return { name, drawMs: dice.durationsAround(ms), failureShare, beside }
    }
    const database = server('db:5432', dice.between(1, 10), 0.002, { acquire: 0.05, hold: 1.1 })
    const redis = server('redis:6379', dice.between(0.2, 2), 0)
    const provider = server('model.test', dice.between(300, 3_000), 0.01, { first_byte: 0.2 })
    this.#routes = Object.entries(PATTERNS).flatMap(([pattern, count]) =>
      Array.from({ length: count }, (_, no) => ({
        name: `GET /${pattern}/${'abcd'[no]}`,
        rate: pattern === 'sparse' ? dice.between(1 / 3_600, 0.1) : dice.between(0.3, 5),
        bursts: pattern === 'bursty' ? new Bursts(dice) : undefined,
        drawMs: dice.durationsAround(dice.between(1, 20)),
        uses: [
          { server: database, count: 1 + (dice.bits() % 3) },
          { server: redis, count: dice.bits() % 3 },
          { server: provider, count: no === 0 ? 1 : 0 },
        ].filter((use) => use.count > 0),
      })),
    )
  }

  /** @param coldness How many times slower each node is because it has just started. */
  rowsAt(at: number, wave: number, coldness: ReadonlyMap<string, number>): WorkRow[] {
    const dice = this.#dice
    // A hiccup of the network slows all requests of one interval.
    const remoteScale = (1 + 0.4 * wave) * (dice.uniform() < 0.002 ? 5 : 0.8 + 0.4 * dice.uniform())
    return this.#routes.flatMap((route) => {
      const rate = route.rate * (0.2 + 0.8 * wave) * (route.bursts?.factorAt(at) ?? 1)
      return this.#nodes.flatMap((node) => {
        const count = dice.poisson((10 * rate) / this.#nodes.length)
        const scales = { remote: remoteScale, own: coldness.get(node) ?? 1 }
        return count === 0 ? [] : this.#served(route, node, count, scales)
      })
    })
  }

  #served(route: Route, node: string, count: number, scales: { remote: number; own: number }) {
    const dice = this.#dice
    const own = Array.from({ length: count }, () => route.drawMs() * scales.own)
    const total = [...own]
    let failures = 0
    const children = route.uses.flatMap(({ count: each, server }): WorkRow[] => {
      const times = Array.from({ length: count * each }, () => server.drawMs() * scales.remote)
      for (const [at, ms] of times.entries()) total[at % count] = (total[at % count] ?? 0) + ms
      const failed = Math.min(times.length, dice.poisson(times.length * server.failureShare))
      // The application handles half of the failures, such as a duplicate key.
      const tolerated = Math.min(failed, dice.poisson(failed / 2))
      failures += failed - tolerated
      const rowOf = (labels: WorkLabels, cell: WorkCell): WorkRow => {
        const caller = `route:${route.name}`
        return { kind: 'dependency', name: server.name, labels: { node, caller, ...labels }, cell }
      }
      return [
        rowOf({}, { ...this.#cellOf(times), ...(failed > 0 && { failures: failed, tolerated }) }),
        ...Object.entries(server.beside).map(([operation, factor]) =>
          rowOf({ operation }, this.#cellOf(times, factor)),
        ),
      ]
    })
    const abandoned = Math.min(count, dice.poisson(count * LEFT_SHARE))
    const cell = {
      ...this.#cellOf(total),
      own: this.#cellOf(own).total,
      ...(failures > 0 && { failures: Math.min(count, failures) }),
      ...(abandoned > 0 && { losses: { abandoned } }),
    }
    return [{ kind: 'route', name: route.name, labels: { node }, cell } as const, ...children]
  }

  #cellOf(times: readonly number[], factor = 1) {
    for (const ms of times) this.#histogram.add(ms * factor)
    return { count: times.length, total: this.#histogram.take() }
  }
}
