import { InvalidOptionError } from '../../core/wire/index.ts'
import type { WorkHealth } from './api.ts'

/** A bundler may load several copies of this package. */
export const WORK_HEALTH: unique symbol = /* @__PURE__ */ Symbol.for('mpreg.work-health')

/**
 * Says whether a worker's scheduler still calls it, and which problems the workers of its database
 * have. Serve this to an uptime monitor, because a worker that is not called cannot send an alert.
 * It takes no work, and rejects if the database cannot be read.
 * @throws {InvalidOptionError} If the argument is no worker of `mpreg/postgres`.
 */
export async function workHealth(worker: { readonly work: unknown }): Promise<WorkHealth> {
  const target: { [WORK_HEALTH]?(): Promise<WorkHealth> } = Object(worker)
  if (target[WORK_HEALTH] === undefined)
    throw new InvalidOptionError(
      'the argument of workHealth must be the result of connect from mpreg/postgres. If it is a promise, await it',
    )
  return target[WORK_HEALTH]()
}
