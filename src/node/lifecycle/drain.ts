/**
 * Taking a node out of service while it runs: it is offered to others no longer, and what it has
 * begun comes to its end. Only this process knows of it, so a node that starts again takes work.
 */
import type { Cancel, Clock } from '../../base/index.ts'
import type { Executor } from '../../rpc/index.ts'
import type { DrainState } from '../../wire/index.ts'
import type { Systems } from '../wiring/systems.ts'

export interface DrainDeps {
  readonly clock: Pick<Clock, 'wall'>
  readonly executor: Pick<Executor, 'requests'>
  readonly systems: Pick<Systems, 'takeOut' | 'unfinished'>
  /** Those are over in a moment, or wait for something to come. */
  isBuiltin(name: string): boolean
  clients(): number
}

export class Drain {
  /** The process ends once nothing is left, and is started again. */
  isRestarting = false
  /** A restart has waited for what was left: the node stops without waiting again. */
  hasLeftService = false
  readonly #deps: DrainDeps
  readonly #observers = new Set<() => void>()
  /** Unix seconds; undefined: the node takes work. */
  #since: number | undefined

  constructor(deps: DrainDeps) {
    this.#deps = deps
  }

  get isOn(): boolean {
    return this.#since !== undefined
  }

  /** Null: the node takes work. */
  state(): DrainState | null {
    if (this.#since === undefined) return null
    return {
      since: this.#since,
      left: this.left(),
      clients: this.#deps.clients(),
      ...(this.isRestarting && { restarting: true }),
    }
  }

  /** What has to end before the node can stop without loss. */
  left(): DrainState['left'] {
    return [...this.#runningCalls(), ...this.#deps.systems.unfinished()]
  }

  /** False: it was so already. */
  set(isOn: boolean): boolean {
    if (isOn === this.isOn) return false
    const { clock, systems } = this.#deps
    this.#since = isOn ? clock.wall() : undefined
    if (!isOn) this.isRestarting = false
    systems.takeOut(isOn)
    for (const observer of this.#observers) observer()
    return true
  }

  /** Calls the observer after each change. */
  observe(observer: () => void): Cancel {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  #runningCalls(): DrainState['left'] {
    const { executor, isBuiltin } = this.#deps
    const functions = executor
      .requests()
      .flatMap(({ cmds }) => cmds.find(({ fun }) => !isBuiltin(fun))?.fun ?? [])
    return [...Map.groupBy(functions, (fun) => fun)].map(([fun, { length: count }]) => ({
      what: `running ${count === 1 ? 'call' : 'calls'} of ${fun}`,
      count,
    }))
  }
}
