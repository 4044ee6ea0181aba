/**
 * A process with a current key requires encryption for its queues, unless `require_encryption` has
 * been chosen. The option is stored, so that it also binds the processes that have no key.
 */
import type { Env } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { QueueRegistry } from './queue-registry.ts'

const RETRY_MS = 5_000

/**
 * Applies the default to all queues of a node, also to those that other replicas create later.
 * Resolves when it has tried the present ones. A write that fails is repeated in the background.
 */
export function requireEncryptionOfAll(
  { log, timers }: Env,
  queues: QueueRegistry,
): Promise<unknown> | undefined {
  const apply = (name: string, isRetry = false): Promise<unknown> | undefined =>
    queues.requireEncryption(name)?.catch((error: unknown) => {
      if (queues.isClosed) return
      timers.after(RETRY_MS, () => void apply(name, true))
      const text = `queue ${name} accepts unencrypted work until requireEncryption is stored, which is tried again`
      if (!isRetry) log.scope('queue').warn(`${text}: ${errorLine(error)}`)
    })
  queues.observe({ created: ({ name }) => void apply(name), removed() {} })
  const writes = queues.list().flatMap(({ name }) => apply(name) ?? [])
  return writes.length === 0 ? undefined : Promise.all(writes)
}
