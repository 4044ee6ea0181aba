/**
 * Generates the measurements of a rolling deploy. A function `checkout` calls `price`, asks a tax
 * service and sends a mail. Replicas 0 to 2 run release r1, and replicas 3 to 5 replace them.
 */
import { createSeededRandom } from '../../../../src/core/base/index.ts'
import { groupRows } from '../../../../src/core/telemetry/index.ts'
import {
  type NodeRow,
  RELEASE_CHECK_DEFAULTS,
  type WorkChange,
  type WorkKind,
  type WorkLabels,
  type WorkRow,
} from '../../../../src/core/wire/index.ts'
import { judgeRelease, type TimedRow } from '../../../../src/observe/diagnosis/index.ts'
import { Dice, Histogram } from '../dice.ts'

export const BAD = [
  ...['failures', 'slowdown', 'no mails', 'faster without mails', 'no consumer'],
  ...['failures on top of older ones', 'failures beside an outage'],
] as const
export const HARMLESS = [
  ...['nothing', 'faster', 'slightly slower', 'renamed', 'warm-up', 'more traffic'],
  ...['users leave', 'older failures', 'older outage', 'shared failures', 'shared slowdown'],
  ...['slow other service', 'first release'],
] as const
/** In these stories, `checkout` also asks a provider, and goes on whatever it answers. */
export const REJECTED = [
  '400 for all',
  '400 for some',
  '404 for all',
  '400 in a renamed caller',
] as const
export const NOT_REJECTED = [
  ...['steady 400', 'more 404', '404 while cold', 'nil for all'],
  ...['shared 400', 'older 400', '400 without earlier kinds'],
  ...['usual 404', 'usual 400 in a renamed caller'],
] as const
export type Story =
  | (typeof REJECTED)[number]
  | (typeof NOT_REJECTED)[number]
  | (typeof BAD)[number]
  | (typeof HARMLESS)[number]
  | 'no mails of any caller'
  | 'failing new queue'
  | 'wrong use of a dependency'

const REPLICAS = 3
/** In one story, these functions share the visits, and each does what `checkout` does. */
const CALLERS = ['checkout', 'reorder', 'gift', 'renew']
/** The old replicas stop this long after their successors have started. */
const OVERLAP_SECONDS = 8

export class ModelRollout {
  readonly #story: Story
  readonly #dice: Dice
  readonly #rate: number
  readonly #startedAt: number
  readonly #stepSeconds: number
  /** When the surroundings change, if the story has such a change. */
  readonly #eventAt: number
  readonly #size: number
  readonly #durations: () => number
  readonly #rows: TimedRow[] = []
  /** The requests to the provider in the present interval. */
  readonly #asked: WorkRow[] = []
  /** In this time, the old replicas ran the code of r2 under the name `refused`. */
  #refused: readonly [from: number, to: number] | undefined

  /** @param rate The visits in a second. */
  constructor(seed: number, story: Story, rate?: number) {
    const dice = new Dice(createSeededRandom(`rollout ${seed} ${story}`, () => 0))
    this.#story = story
    this.#dice = dice
    this.#rate = rate ?? dice.between(2, 20)
    this.#startedAt = story === 'first release' ? 1 : dice.between(100, 400)
    this.#stepSeconds = dice.between(8, 40)
    this.#size = dice.uniform()
    this.#durations = dice.durationsAround(dice.between(30, 100))
    // A fault can be seen to affect both releases only while an old replica still has work.
    this.#eventAt = /older|beside/.test(story)
      ? this.#startedAt - dice.between(15, 90)
      : this.#startedAt + dice.uniform() * this.#stepSeconds
  }

  /** Lets the same code run for 40 seconds as another release, which is then rolled back. */
  afterRollback(secondsAgo: number): this {
    this.#refused = [this.#startedAt - secondsAgo - 40, this.#startedAt - secondsAgo]
    return this
  }

  /** Asks every 20 seconds from the start of the rollout on, and returns the last answer. */
  async check(seconds = 600) {
    for (let until = 10; ; until += 10) {
      this.#addInterval(until - 10)
      if (until <= this.#startedAt || until % 20 !== 0) continue
      const verdict = await this.#judge(until)
      const isOver = until - this.#startedAt >= seconds
      if (isOver || verdict.state === 'good' || verdict.state === 'bad') return verdict
    }
  }

  #judge(until: number) {
    const changes = [3, 4, 5]
      .map((replica): WorkChange => {
        const labels = { node: `app-${replica}`, release: 'r2' }
        return { at: this.#lifeOf(replica)[0], kind: 'release', summary: labels.node, labels }
      })
      .filter(({ at }) => at < until)
    for (const [index, at] of this.#refused?.entries() ?? [])
      for (const node of ['app-0', 'app-1', 'app-2']) {
        const release = index === 0 ? 'refused' : 'r1'
        changes.push({ at, kind: 'release', summary: release, labels: { node, release } })
      }
    const history = { from: 0, startedAt: this.#startedAt, until, rows: this.#rows, changes }
    const nodes = [{ release: 'r2', status: 'healthy' } as NodeRow]
    return judgeRelease(
      { release: 'r2', ...RELEASE_CHECK_DEFAULTS },
      { history, nodes, problems: [], asked: 1, answered: 1 },
    )
  }

  #lifeOf(replica: number): [from: number, to: number] {
    const replacedAt = this.#startedAt + (replica % REPLICAS) * this.#stepSeconds
    if (replica >= REPLICAS) return [replacedAt, Number.POSITIVE_INFINITY]
    return [0, this.#story === 'first release' ? 0 : replacedAt + OVERLAP_SECONDS]
  }

  #addInterval(at: number): void {
    const cells = new Map<string, { row: TimedRow; times: Histogram; counts: [number, number] }>()
    const record: Recorder = (kind, name, labels, ms, hasFailed = false) => {
      const key = JSON.stringify([kind, name, labels])
      const row = { at, kind, name, labels, cell: { count: 0 } }
      const cell = cells.get(key) ?? { row, times: new Histogram(), counts: [0, 0] }
      cells.set(key, cell)
      cell.times.add(ms)
      cell.counts[0]++
      cell.counts[1] += Number(hasFailed)
    }
    for (let now = at; now < at + 10; now++) {
      const factors: Partial<Record<Story, number>> = { 'more traffic': 4, 'users leave': 0.05 }
      const factor = now >= this.#eventAt ? (factors[this.#story] ?? 1) : 1
      for (let left = this.#dice.poisson(this.#rate * factor); left > 0; left--)
        this.#visit(now, record)
    }
    for (const row of groupRows(this.#asked.splice(0), ['node', 'release', 'caller']))
      this.#rows.push({ ...row, at })
    for (const { counts, row, times } of cells.values()) {
      const [count, failures] = counts
      const cell = { count, total: times.take(), ...(failures > 0 && { failures }) }
      this.#rows.push({ ...row, cell })
    }
  }

  #askProvider(now: number, replica: number, labels: WorkLabels): void {
    const story = this.#story
    const isNew = replica >= REPLICAS
    const shares: Partial<Record<Story, number | boolean>> = {
      '400 for all': isNew,
      '400 for some': isNew && 0.25 + 0.5 * this.#size,
      '404 for all': isNew,
      '400 in a renamed caller': isNew,
      'steady 400': 0.6 * this.#size,
      'more 404': isNew && 0.6,
      '404 while cold': isNew && now < this.#lifeOf(replica)[0] + 55,
      'usual 404': isNew || 0.7,
      'usual 400 in a renamed caller': isNew || 0.7,
      'nil for all': isNew,
      'shared 400': now >= this.#eventAt,
      'older 400': now >= this.#eventAt,
      '400 without earlier kinds': 1,
    }
    if (shares[story] === undefined) return
    const status = /\d+/.exec(story)
    const isNegative = this.#dice.uniform() < Number(shares[story]) + 0.01
    const kinds = status === null ? ['value', 'nil'] : ['HTTP 200', `HTTP ${status[0]}`]
    const answers = { [kinds[Number(isNegative)] as string]: { count: 1 } }
    this.#asked.push({
      ...{ kind: 'dependency', name: 'pay.test' },
      labels: isNew && story.includes('renamed') ? { ...labels, caller: 'call:buy' } : labels,
      cell: { count: 1, ...((isNew || !story.includes('kinds')) && { answers }) },
    })
  }

  #visit(now: number, record: Recorder): void {
    const dice = this.#dice
    const live = [0, 1, 2, 3, 4, 5].filter((one) => {
      const [from, to] = this.#lifeOf(one)
      return now >= from && now < to
    })
    const replica = live[dice.bits() % live.length]
    if (replica === undefined) return
    const isRefused =
      this.#refused !== undefined && now >= this.#refused[0] && now < this.#refused[1]
    const oldRelease = isRefused ? 'refused' : 'r1'
    const inNew = (...stories: Story[]) =>
      (replica >= REPLICAS || isRefused) && stories.includes(this.#story)
    const inAll = (...stories: Story[]) => now >= this.#eventAt && stories.includes(this.#story)
    const place = { node: `app-${replica}`, release: replica >= REPLICAS ? 'r2' : oldRelease }
    if (inNew('failing new queue'))
      record('message', 'invoices', { ...place, operation: 'handle' }, 1, true)
    const hasCallers = this.#story === 'no mails of any caller'
    const caller = CALLERS[hasCallers ? dice.bits() % CALLERS.length : 0] as string
    const nested = { ...place, caller: `call:${caller}` }
    this.#askProvider(now, replica, nested)
    const isCold = inNew('warm-up') && now < this.#lifeOf(replica)[0] + 20 + 35 * this.#size
    const factor =
      (inNew('slowdown') || isCold ? 6 + 10 * this.#size : 1) *
      (inNew('faster', 'faster without mails') ? 0.2 : 1) *
      (inNew('slightly slower') ? 1.3 : 1)
    const priceMs = this.#durations() * factor
    const priceShare = inNew('failures', 'failures beside an outage') ? 0.15 + 0.8 * this.#size : 0
    const hasNoPrice = dice.uniform() < priceShare + 0.002
    record('call', inNew('renamed') ? 'quote' : 'price', nested, priceMs, hasNoPrice)
    const taxShare = Math.max(
      inNew('failures on top of older ones', 'wrong use of a dependency') ? 0.9 : 0,
      inAll('failures on top of older ones') ? 0.1 : 0,
      inAll('older failures', 'shared failures') ? 0.3 + 0.7 * this.#size : 0,
      inAll('older outage', 'failures beside an outage') ? 1 : 0,
    )
    const taxMs = this.#durations() * (inAll('shared slowdown') ? 10 : 1)
    const hasNoTax = dice.uniform() < taxShare
    record('dependency', 'tax.test', nested, taxMs, hasNoTax)
    record('call', caller, place, priceMs + taxMs, hasNoPrice || hasNoTax)
    const otherMs = this.#durations() * (inAll('slow other service') ? 20 : 1)
    if (this.#story !== 'first release')
      record('call', 'search', { node: 'search-1', release: 's7' }, otherMs)
    if (
      hasNoPrice ||
      hasNoTax ||
      inNew('no mails', 'faster without mails', 'no mails of any caller')
    )
      return
    record('message', 'mails', { ...nested, operation: 'send' }, 1)
    if (!inNew('no consumer'))
      record('message', 'mails', { ...place, operation: 'handle' }, this.#durations())
  }
}

type Recorder = (
  kind: WorkKind,
  name: string,
  labels: WorkLabels,
  ms: number,
  hasFailed?: boolean,
) => void
