/**
 * The client side of locks, leader election and shared values. Each method calls a function on the
 * node.
 */
import {
  type Coordination,
  createCoordination,
  type Env,
  type SharedChange,
  type SharedPage,
  type SharedValue,
} from '../../core/base/index.ts'
import type { CallOptions, Repeatable } from '../../core/client/options.ts'
import { coordinationError } from '../../core/wire/browser.ts'

const WATCH_SECONDS = 20

/**
 * The functions that are not idempotent. All others can be retried safely, because they only read
 * or because they name the lock's holder.
 */
const WRITES: ReadonlySet<string> = new Set(['kv_set', 'kv_delete', 'kv_write'])

type Call = (
  options: CallOptions & Repeatable & { readonly kwargs: Readonly<Record<string, unknown>> },
  fun: string,
) => Promise<unknown>

/**
 * @param call The call method of a client. If it decodes results differently, the returned values
 *   change accordingly, for example to raw JSON text that keeps every digit.
 */
export function createClientCoordination(env: Env, call: Call): Coordination {
  async function ask<T>(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<T> {
    try {
      return (await call({ kwargs, idempotent: !WRITES.has(fun) }, fun)) as T
    } catch (error) {
      throw coordinationError(error) ?? error
    }
  }

  return createCoordination(env, {
    leases: (name) => ({
      async acquire(holder, { holders, info, leaseMs, waitMs }) {
        const options = {
          holders,
          info,
          lease_seconds: leaseMs / 1000,
          wait_seconds: waitMs / 1000,
        }
        const { token } = await ask<{ token: number }>('lock_acquire', { name, holder, ...options })
        return token
      },
      renew: (holder) => ask('lock_renew', { name, holder }),
      release: (holder) => ask('lock_release', { name, holder }),
    }),
    get: async (key) => (await ask<SharedValue | null>('kv_get', { key })) ?? undefined,
    list: (prefix, after) => ask<SharedPage>('kv_list', { prefix, after }),
    async write(key, value, revision, by) {
      const expected = {
        ...(revision !== undefined && { revision }),
        ...(by !== undefined && { by }),
      }
      const answer = await (value === undefined
        ? ask<WriteAnswer>('kv_delete', { key, ...expected })
        : ask<WriteAnswer>('kv_set', { key, value, ...expected }))
      return answer.written ? answer.revision : undefined
    },
    async writeAll(change) {
      const answer = await ask<WriteAnswer>('kv_write', { ...change })
      return answer.written ? answer.revision : undefined
    },
    changes: (prefix, after, isPatient) =>
      ask<{ changes: readonly SharedChange[]; revision: number }>('kv_watch', {
        prefix,
        after,
        wait_seconds: isPatient ? WATCH_SECONDS : 0,
      }),
  })
}

interface WriteAnswer {
  readonly written: boolean
  readonly revision: number
}
