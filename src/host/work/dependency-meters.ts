/**
 * Records the requests that the application makes to other services, such as APIs and databases.
 */
import {
  beginStep,
  type Cancel,
  currentScope,
  type Env,
  LinkedList,
  type WorkScope,
} from '../../base/index.ts'
import {
  NAME_CHARACTERS_MAX,
  type OpenWork,
  openLevels,
  type WorkSeries,
  type WorkTable,
} from '../../telemetry/index.ts'
import type { WorkLabels } from '../../wire/index.ts'
import { watchNodeRedis } from './drivers/node-redis.ts'
import {
  CANCELLED,
  type EndRequest,
  failureCode,
  type RequestWait,
  watchOutgoingRequests,
} from './outgoing-requests.ts'

/** Further requests are recorded when they end, but do not count as open. */
const OPEN_MAX = 10_000
const CALLERS_MAX = 2_000

interface OpenRequest extends OpenWork {
  readonly waitsFor: RequestWait | undefined
}

function withReason({ labels, name, sinceMs, waitsFor }: OpenRequest): OpenWork {
  return { name, sinceMs, labels: { ...labels, reason: waitsFor?.() } }
}

export class DependencyMeters {
  readonly env: Env
  readonly #release: string | undefined
  readonly #examples: WorkTable['examples']
  readonly #series: WorkSeries
  readonly #labels = new Map<string | undefined, WorkLabels>()
  readonly #open = new LinkedList<OpenRequest>()
  #stopWatching: Cancel | undefined
  #stopDrivers: Cancel | undefined

  constructor(env: Env, work: WorkTable, release: string | undefined) {
    this.env = env
    this.#release = release
    this.#examples = work.examples
    this.#series = work.series('dependency')
    work.addLevels(() =>
      openLevels('dependency', this.#open.values().map(withReason), env.clock.monotonic()),
    )
  }

  /** Also records the requests that the process makes without {@link measure}. */
  watchProcess(): void {
    this.#stopWatching ??= watchOutgoingRequests(this)
    this.#stopDrivers ??= watchNodeRedis(this)
  }

  close(): void {
    this.#stopWatching?.()
    this.#stopDrivers?.()
  }

  async measure<T>(name: string, work: () => T): Promise<Awaited<T>> {
    const end = this.begin(name, currentScope())
    try {
      const result = await work()
      end()
      return result
    } catch (error) {
      end(failureCode(error))
      throw error
    }
  }

  begin(given: string, scope: WorkScope | undefined, waitsFor?: RequestWait): EndRequest {
    const name = given.slice(0, NAME_CHARACTERS_MAX)
    const labels = this.#labelsOf(scope?.site?.label)
    const sinceMs = this.env.clock.monotonic()
    const open =
      this.#open.size < OPEN_MAX ? this.#open.add({ name, labels, sinceMs, waitsFor }) : undefined
    const endStep = scope && beginStep(scope, name, '')
    return (failure) => {
      if (open !== undefined) this.#open.remove(open)
      endStep?.(failure)
      const ms = this.env.clock.monotonic() - sinceMs
      const meter = this.#series.meter(name, labels)
      if (failure === CANCELLED) meter.lost('abandoned')
      if (failure === undefined || failure === CANCELLED) meter.done(ms)
      else meter.failed(failure, ms)
      const id = (scope?.outer ?? scope)?.requestId
      if (id !== undefined) this.#examples.addPart(meter, id, ms, failure)
    }
  }

  #labelsOf(caller: string | undefined): WorkLabels {
    let labels = this.#labels.get(caller)
    if (labels === undefined) {
      if (this.#labels.size >= CALLERS_MAX) this.#labels.clear()
      labels = { caller, release: this.#release }
      this.#labels.set(caller, labels)
    }
    return labels
  }
}
