/** The workers of a case, and the faults and deploys that they go through. */

import type { Case, DiskFault, Fault } from './cases.ts'
import { HookWatch } from './hook-watch.ts'
import { TRUSTED_MS } from './judge.ts'
import type { Attempt, Observations, RunObservations } from './observations.ts'
import { Violation } from './violation.ts'
import { type GeneratedWorker, startWorker, VISIBILITY_SECONDS } from './workers.ts'
import { pause, type World } from './worlds.ts'

const LATE_MS = 2_500
const REFUSALS_MS = 1_500
const FREEZE_MS = (VISIBILITY_SECONDS + 2) * 1_000
/** The last workers of an earlier release stay for this long after the last fault. */
const SIDE_BY_SIDE_MS = 3_000
/** A worker that stops waits for its steps, and for a queue that a merge may be holding. */
const STOP_MS = 120_000
const DELAYS: readonly Fault['kind'][] = ['late', 'refusals', 'stragglers']

export class Fleet {
  readonly violations: Violation[] = []
  readonly hooks: HookWatch | undefined
  /** Whether a worker of release 3 has started. */
  isRemoved = false
  readonly #world: World
  readonly #case: Case
  readonly #observations: Observations
  /** The present worker at each node, and all that there have been. */
  readonly #workers: GeneratedWorker[] = []
  readonly #all: GeneratedWorker[] = []
  readonly #stops: Promise<void>[] = []
  readonly #restarts: { readonly fromMs: number; readonly untilMs: number }[] = []

  constructor(world: World, given: Case, observations: Observations) {
    this.#world = world
    this.#case = given
    this.hooks = given.hasHooks ? new HookWatch(given.seed) : undefined
    this.#observations = observations
  }

  /** Starts the first worker at a node. */
  async start(index: number): Promise<void> {
    const { faults, features } = this.#case
    const isOld = features.includes('versions') || faults.some(({ kind }) => kind === 'deploy')
    await this.#start(index, isOld ? 1 : 2).ready
  }

  /** Injects the faults. It leaves only workers of the latest release, so that all runs end. */
  async play(): Promise<void> {
    const { env } = this.#world
    let passedMs = 0
    for (const fault of this.#case.faults.toSorted((a, b) => a.atMs - b.atMs)) {
      if (fault.atMs > passedMs) await pause(env, fault.atMs - passedMs)
      passedMs = fault.atMs
      await this.#inject(fault)
    }
    const release = this.isRemoved ? 3 : 2
    const behind = [0, 1].filter((index) => this.#workers[index]?.release !== release)
    if (behind.length > 0) await pause(env, SIDE_BY_SIDE_MS)
    for (const index of behind) this.#roll({ kind: 'roll', atMs: 0, index, release })
    await Promise.all(this.#stops)
  }

  /** Deploys the code with the calls of `patched` again, for the runs that are on an old path. */
  restoreOldPaths(): void {
    for (const index of [0, 1])
      if (this.#workers[index]?.release === 3) this.#roll({ kind: 'roll', atMs: 0, index })
  }

  end(): void {
    for (const { client } of this.#all) client.crash()
  }

  /** Without a fault that ends deliveries, a worker in virtual time never loses a run. */
  mayHaveLost(seen: RunObservations, one: Attempt): boolean {
    const { attempt, startedMs, step, worker } = one
    const generation = [...seen.generations.values()].find(({ attempts }) => attempts.includes(one))
    const endMs = generation?.storedMs.get(`${step} ${attempt}`) ?? Number.POSITIVE_INFINITY
    const isRestarted = this.#restarts.some(
      ({ fromMs, untilMs }) => fromMs <= endMs && startedMs <= untilMs + TRUSTED_MS,
    )
    const { retriedMs = Number.NaN } = seen
    const isInterrupted = retriedMs <= endMs && startedMs <= retriedMs + TRUSTED_MS
    const delays = this.#case.faults.filter(({ kind }) => DELAYS.includes(kind))
    // Each of these faults is too short to end a delivery, but two of them may add up.
    const addsUp = delays.length > 1 && delays.some(({ kind }) => kind !== 'stragglers')
    return (
      !worker.isAlive ||
      isRestarted ||
      isInterrupted ||
      worker.frozenUntilMs > 0 ||
      ((this.#world.isReal || addsUp) && seen.losers.has(worker))
    )
  }

  async #inject(fault: Fault): Promise<unknown> {
    const { fun = '', index, kills, kind } = fault
    const { client, release } = this.#workers[index] as GeneratedWorker
    const nowMs = this.#world.env.clock.monotonic()
    switch (kind) {
      case 'crash':
        return this.#roll({ ...fault, release, kills: true })
      case 'roll':
        return this.#roll(fault)
      case 'deploy':
      case 'remove':
        await Promise.all(this.#workers.map((worker) => this.#stop(worker, kills)))
        return [0, 1].map((one) => this.#start(one, kind === 'deploy' ? 2 : 3))
      case 'restart':
        await this.#world.restart(index)
        return this.#restarts.push({ fromMs: nowMs, untilMs: this.#world.env.clock.monotonic() })
      case 'disk':
        // The runs are judged meanwhile, and a step whose record has failed may run again at once.
        this.#restarts.push({ fromMs: nowMs, untilMs: Number.POSITIVE_INFINITY })
        await this.#world.failDisk?.(fault.disk as DiskFault, kills === true)
        return this.#restarts.splice(-1, 1, {
          fromMs: nowMs,
          untilMs: this.#world.env.clock.monotonic(),
        })
      case 'merge':
        return this.#world.meet()
      case 'late':
        return Object.assign(client, { late: { fun, ms: LATE_MS } })
      case 'stragglers':
        return Object.assign(client, { stragglers: new RegExp(fun) })
      case 'stall':
        return this.#world.stall?.(new RegExp(fun))
      case 'refusals':
        return Object.assign(client, { refusesUntilMs: nowMs + REFUSALS_MS })
      case 'freeze':
        return Object.assign(client, { frozenUntilMs: nowMs + FREEZE_MS })
    }
  }

  /** The new worker begins while the one that it replaces finishes its steps. */
  #roll({ index, kills, release = 2 }: Fault): void {
    const worker = this.#workers[index] as GeneratedWorker
    this.#stops.push(this.#stop(worker, kills))
    this.#start(index, release).client.stragglers = worker.client.stragglers
  }

  #start(index: number, wanted: number): GeneratedWorker {
    const { limit } = this.#case
    // The calls of `patched` may be removed only if no run is on an old path.
    this.isRemoved ||= wanted === 3 && !this.#hasOldRun()
    const release = this.isRemoved ? wanted : Math.min(wanted, 2)
    const { startWorker: start } = { startWorker, ...this.#world.browserBundle }
    const worker = start(this.#world, this.#observations, {
      index,
      limit,
      release,
      hooks: this.hooks,
    })
    this.#workers[index] = worker
    this.#all.push(worker)
    return worker
  }

  #hasOldRun(): boolean {
    return [...this.#observations.runs.values()].some(({ generations }) =>
      [...generations.values()].some(({ denied }) => denied.size > 0),
    )
  }

  async #stop({ client, stop }: GeneratedWorker, kills = false): Promise<void> {
    if (kills) return client.crash()
    const { promise: late, resolve } = Promise.withResolvers<'late'>()
    const cancel = this.#world.env.timers.after(STOP_MS, () => resolve('late'))
    const outcome = await Promise.race([stop(), late])
    cancel()
    if (outcome !== 'late') return this.hooks?.stopped(client)
    this.violations.push(new Violation('worker does not stop', `it has had ${STOP_MS} ms`))
    client.crash()
  }
}
