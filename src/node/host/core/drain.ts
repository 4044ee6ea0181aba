/**
 * Takes a running node out of service: it is no longer offered to other nodes, and it finishes the
 * work that it has started. The state is kept only in this process, so a restarted node accepts
 * work again.
 */
import type { Cancel, Clock } from '../../../core/base/index.ts'
import type { Executor } from '../../../core/rpc/index.ts'
import type { DrainState } from '../../../core/wire/index.ts'
import type { Systems } from '../systems/systems.ts'

export interface DrainDeps {
  readonly clock: Pick<Clock, 'wall'>
  readonly executor: Pick<Executor, 'requests'>
  readonly systems: Pick<Systems, 'takeOut' | 'unfinished'>
  /**
   * Calls of built-in functions are not waited for, because they either finish at once or are idle,
   * waiting for an event.
   */
  isBuiltin(name: string): boolean
  clients(): number
}

export class Drain {
  /** True if the process will exit and be restarted once no work is left. */
  isRestarting = false
  /**
   * True once a restart or a framework has waited for the remaining work. The node then stops
   * without waiting again.
   */
  hasLeftService = false
  /**
   * True once the node has begun to stop. It then keeps offering the functions that no other node
   * has, because its running work may call them through another node.
   */
  isStopping = false
  /** True once a stopping node with siblings has kept its consumers for its running calls. */
  keepsConsumers = false
  readonly #deps: DrainDeps
  readonly #observers = new Set<() => void>()
  /** When draining began, in Unix seconds. Undefined while the node accepts work. */
  #since: number | undefined

  constructor(deps: DrainDeps) {
    this.#deps = deps
  }

  get isOn(): boolean {
    return this.#since !== undefined
  }

  /** Returns the progress of the drain, or null if the node accepts work. */
  state(): DrainState | null {
    if (this.#since === undefined) return null
    return {
      since: this.#since,
      left: this.left(),
      clients: this.#deps.clients(),
      ...(this.isRestarting && { restarting: true }),
    }
  }

  /** Returns the work that must finish before the node can stop without losing anything. */
  left(): DrainState['left'] {
    return [...this.#runningCalls(), ...this.#deps.systems.unfinished()]
  }

  /** Starts or stops draining. Returns false if the node was already in that state. */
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
