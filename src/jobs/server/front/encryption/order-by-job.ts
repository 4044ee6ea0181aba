import { InOrder } from '../../../../core/base/index.ts'
import type { MaybePromise } from '../intake.ts'

/** Has an {@link InOrder} for each job with waiting writes, so that no job holds up another. */
export class OrderByJob {
  readonly #orders = new Map<string, InOrder>()

  pass<T, R>(id: string, value: Promise<T>, write: (value: T) => MaybePromise<R>): MaybePromise<R> {
    const order = this.#orders.get(id) ?? new InOrder()
    this.#orders.set(id, order)
    const written = order.pass(value, write)
    void order.pending?.then(() => {
      if (this.#orders.get(id)?.waiting === 0) this.#orders.delete(id)
    })
    return written
  }
}
