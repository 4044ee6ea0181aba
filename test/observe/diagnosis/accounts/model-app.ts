/**
 * A generated application, executed request by request in a model. It has routes, functions, a
 * queue and a workflow, which use hosts and a pool of connections. Its rows come from the product's
 * own table, so only the time is modelled.
 */
import { createVirtualEnv, type Random } from '../../../../src/core/base/index.ts'
import { levelRows } from '../../../../src/core/telemetry/work/levels.ts'
import { WorkTable } from '../../../../src/core/telemetry/work/work-table.ts'
import type { WorkKind, WorkLabels, WorkRow } from '../../../../src/core/wire/index.ts'

export interface Unit {
  readonly kind: WorkKind
  readonly name: string
  ownMs: number
  failureShare: number
  readonly uses: Use[]
  readonly isParallel: boolean
  /** Set if it keeps a connection of the pool for as long as it runs. */
  holdsConnection?: boolean
  /** Units in a second, for those at which work enters. */
  rate?: number
}

export interface Use {
  readonly unit: Unit
  count: number
  /** The caller goes on if it fails. */
  readonly isOptional: boolean
}

const DATABASE = 'db.test:5432'
const POOL_SIZE = 6
const POOL_TIMEOUT_MS = 5_000
const CONSUMERS = 4

interface Outcome {
  readonly endMs: number
  readonly hasFailed: boolean
}

export class ModelApp {
  readonly routes: Unit[]
  readonly functions: Unit[]
  readonly hosts: Unit[]
  readonly database: Unit
  readonly queue: Unit
  readonly workflow: Unit
  /** The node's housekeeping, for which no work waits. */
  readonly storage: Unit
  readonly #random: Random
  readonly #table = new WorkTable(createVirtualEnv({ seed: 1 }), () => 'app-1')
  /** What is recorded when its time has come. */
  #due: { atMs: number; record(): void }[] = []
  #open: { kind: WorkKind; name: string; labels: WorkLabels; fromMs: number; untilMs: number }[] =
    []
  readonly #connections = Array<number>(POOL_SIZE).fill(0)
  readonly #consumers = Array<number>(CONSUMERS).fill(0)

  constructor(random: Random) {
    this.#random = random
    const between = (low: number, high: number) => low * (high / low) ** random.next()
    const unit = (kind: WorkKind, name: string, ownMs: number, from: Unit[] = []): Unit => ({
      ...{ kind, name, ownMs, failureShare: 0, isParallel: random.next() < 0.3 },
      uses: random
        .sample(from, Math.min(from.length, 1 + random.int(3)))
        .map((one) => ({ unit: one, count: 1 + random.int(2), isOptional: false })),
    })
    this.database = unit('dependency', DATABASE, between(2, 8))
    this.hosts = ['redis.test:6379', 'model.test', 'maps.test'].map((name, at) =>
      unit('dependency', name, at === 0 ? between(1, 3) : between(20, 150)),
    )
    const leaves = [this.database, ...this.hosts]
    this.functions = ['price', 'stock'].map((name) => unit('call', name, between(2, 30), leaves))
    this.routes = ['GET /items', 'POST /orders', 'GET /account'].map((name) => ({
      ...unit('route', name, between(2, 30), [...leaves, ...this.functions]),
      rate: between(2, 6),
    }))
    this.queue = { ...unit('message', 'mails', between(5, 40), leaves), rate: between(1, 2) }
    const steps = ['plan', 'act'].map((name) => unit('step', `agent/${name}`, 5, leaves))
    const uses = steps.map((step) => ({ unit: step, count: 1, isOptional: false }))
    this.workflow = {
      kind: 'run',
      name: 'agent',
      ownMs: 5,
      failureShare: 0,
      uses,
      isParallel: false,
      rate: between(1, 2),
    }
    this.storage = { ...unit('storage', 'queues.fetch', 8), rate: 2 }
    // Every route reports to a service whose failures it ignores.
    const analytics = unit('dependency', 'analytics.test', 2)
    this.hosts.push(analytics)
    for (const route of this.routes)
      route.uses.push({ unit: analytics, count: 1, isOptional: true })
  }

  get entries(): Unit[] {
    return [...this.routes, this.queue, this.workflow]
  }

  /** Runs the interval that begins at this time, in seconds. */
  interval(start: number): WorkRow[] {
    const endMs = 1000 * (start + 10)
    const arrivals = [...this.entries, this.storage].flatMap((unit) => {
      const times: { unit: Unit; atMs: number }[] = []
      for (let atMs = 1000 * start; ; times.push({ unit, atMs })) {
        atMs -= (1000 * Math.log(1 - this.#random.next())) / (unit.rate ?? 0)
        if (!(atMs < endMs)) return times
      }
    })
    for (const { atMs, unit } of arrivals.sort((a, b) => a.atMs - b.atMs)) this.#enter(unit, atMs)
    for (const { atMs, record } of this.#due) if (atMs < endMs) record()
    this.#due = this.#due.filter(({ atMs }) => atMs >= endMs)
    this.#open = this.#open.filter(({ untilMs }) => untilMs >= endMs)
    const open = this.#open.filter(({ fromMs }) => fromMs < endMs - 1_000)
    const levels = [
      ...Map.groupBy(open, ({ kind, labels, name }) =>
        JSON.stringify([kind, name, labels]),
      ).values(),
    ].map((all) => ({
      ...(all[0] as (typeof all)[0]),
      level: all.length,
      oldestMs: endMs - Math.min(...all.map(({ fromMs }) => fromMs)),
    }))
    return [...this.#table.takeUnfinished().rows, ...levelRows(levels, 'app-1')]
  }

  #enter(unit: Unit, atMs: number): void {
    if (unit.kind === 'route' || unit.kind === 'storage')
      return void this.#run(unit, atMs, undefined)
    const queue = unit.kind === 'run' ? `workflow.${unit.name}` : unit.name
    const program = 'web'
    this.#at(atMs, () => this.#meter('message', queue, { operation: 'send', program }).done(1))
    if (unit.kind === 'run') {
      this.#at(atMs, () => this.#meter('run', unit.name, { operation: 'start', program }).count())
      return void this.#run(unit, atMs, undefined)
    }
    const free = this.#consumers.indexOf(Math.min(...this.#consumers))
    const startMs = Math.max(atMs, this.#consumers[free] as number)
    this.#opened(unit, { reason: 'a consumer' }, atMs, startMs)
    this.#at(startMs, () =>
      this.#meter('message', queue, { operation: 'handle' }).waited(startMs - atMs),
    )
    this.#consumers[free] = this.#run(unit, startMs, undefined).endMs
  }

  #run(unit: Unit, startMs: number, caller: string | undefined, held = false): Outcome {
    const { kind, name } = unit
    if (unit === this.database && !held)
      return this.#withConnection(caller, startMs, (atMs) => this.#run(unit, atMs, caller, true))
    const label = `${kind}:${name}`
    const ownMs = unit.ownMs * Math.exp(this.#random.next() - 0.5)
    const failed: Unit[] = []
    const useAll = (fromMs: number): Outcome => {
      let endMs = fromMs
      for (const { count, isOptional, unit: child } of unit.uses)
        for (let at = 0; at < count; at++) {
          const outcome = this.#run(
            child,
            unit.isParallel ? fromMs : endMs,
            label,
            unit.holdsConnection,
          )
          endMs = Math.max(endMs, outcome.endMs)
          if (outcome.hasFailed && !isOptional) return { endMs, hasFailed: true }
          if (outcome.hasFailed) failed.push(child)
        }
      return { endMs, hasFailed: false }
    }
    const nested = unit.holdsConnection
      ? this.#withConnection(label, startMs, useAll)
      : useAll(startMs)
    const isOwnFailure = !nested.hasFailed && this.#random.next() < unit.failureShare
    const hasFailed = nested.hasFailed || isOwnFailure
    const endMs = nested.endMs + ownMs
    const operation = kind === 'message' || kind === 'step' ? 'handle' : undefined
    const labels = { operation, caller: kind === 'step' ? undefined : caller }
    const reason = { message: 'their handler', run: 'a running step' }[kind as string]
    if (kind !== 'step' && kind !== 'storage')
      this.#opened(unit, { caller, reason }, startMs, endMs)
    this.#at(endMs, () => {
      const nestedMs = kind === 'run' ? 0 : nested.endMs - startMs
      const meters = [this.#meter(kind, name, labels)]
      if (kind === 'run')
        meters.push(this.#meter('message', `workflow.${name}`, { operation: 'handle' }))
      for (const meter of meters)
        if (hasFailed) meter.failed('Error: it went wrong', endMs - startMs, nestedMs)
        else meter.done(endMs - startMs, nestedMs)
      if (!hasFailed)
        for (const child of failed)
          this.#meter(child.kind, child.name, { caller: label }).tolerated()
    })
    return { endMs, hasFailed }
  }

  /** Requests are not made in the order of their times, so only a long hold makes others wait. */
  #withConnection(caller: string | undefined, atMs: number, use: (atMs: number) => Outcome) {
    const free = this.#connections.indexOf(Math.min(...this.#connections))
    const startMs = Math.max(atMs, this.#connections[free] as number)
    const hasFailed = startMs - atMs > POOL_TIMEOUT_MS
    const gotMs = hasFailed ? atMs + POOL_TIMEOUT_MS : startMs
    const meter = (operation: string) => this.#meter('dependency', DATABASE, { operation, caller })
    this.#opened(this.database, { caller, reason: 'a connection of the pool' }, atMs, gotMs)
    this.#at(gotMs, () =>
      hasFailed
        ? meter('acquire').failed('Error', gotMs - atMs)
        : meter('acquire').done(gotMs - atMs),
    )
    if (hasFailed) return { endMs: gotMs, hasFailed }
    const outcome = use(startMs)
    const ms = outcome.endMs - startMs
    if (ms > 50 && caller?.startsWith('route')) this.#connections[free] = outcome.endMs
    this.#at(outcome.endMs, () => meter('hold').done(ms))
    return outcome
  }

  #meter(kind: WorkKind, name: string, labels: WorkLabels) {
    const present = Object.entries(labels).filter(([, value]) => value !== undefined)
    return this.#table.meter(kind, name, Object.fromEntries(present))
  }

  #at(atMs: number, record: () => void): void {
    this.#due.push({ atMs, record })
  }

  #opened({ kind, name }: Unit, labels: WorkLabels, fromMs: number, untilMs: number): void {
    if (untilMs - fromMs > 1_000)
      this.#open.push({ kind, name, labels: { ...labels, operation: 'open' }, fromMs, untilMs })
  }
}
