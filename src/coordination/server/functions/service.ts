/**
 * The service behind `node.coordination`, for applications that run the node in their own process.
 */
import type { CoordinationService, Env } from '../../../core/base/index.ts'
import { encodeJson, parseJson } from '../../../core/wire/index.ts'
import type { KeyCondition, KeyWrite } from '../key-values/key-value-table.ts'
import type { Ask } from '../requests/leader-client.ts'
import { listPage } from './list-page.ts'

const TIMEOUT_MS = 10_000
const WATCH_MS = 20_000

/** @param nodeId Returns this node's id, which is shown to anyone who asks who holds a lock. */
export function coordinationService(
  { random }: Pick<Env, 'random'>,
  ask: Ask,
  nodeId: () => string,
): CoordinationService {
  async function write(
    writes: readonly KeyWrite[],
    expected: readonly KeyCondition[],
  ): Promise<number | undefined> {
    const answer = await ask({ ask: 'write', id: random.ulid(), expected, writes }, TIMEOUT_MS)
    return 'refused' in answer ? undefined : answer.revision
  }

  return {
    leases: (name) => ({
      async acquire(holder, options) {
        const info = options.info || `a program of ${nodeId()}`
        return (
          await ask({ ask: 'acquire', name, holder, ...options, info }, TIMEOUT_MS + options.waitMs)
        ).token
      },
      renew: (holder) => ask({ ask: 'renew', name, holder }, TIMEOUT_MS),
      release: (holder) => ask({ ask: 'release', name, holder }, TIMEOUT_MS),
    }),
    async get(key) {
      const found = await ask({ ask: 'get', key }, TIMEOUT_MS)
      return found === null ? undefined : { ...found, value: parseJson(found.value) }
    },
    async list(prefix, after) {
      const { next, revision, values } = await listPage(ask, { prefix, after }, () => TIMEOUT_MS)
      return {
        next,
        revision,
        values: values.map((found) => ({ ...found, value: parseJson(found.value) })),
      }
    },
    write: (key, value, revision) =>
      write(
        [{ key, value: value === undefined ? null : encodeJson(value) }],
        revision === undefined ? [] : [{ key, revision }],
      ),
    writeAll: ({ delete: deleted, expected, set }) =>
      write(
        [
          ...Object.entries(set).map(([key, value]) => ({ key, value: encodeJson(value ?? null) })),
          ...deleted.map((key) => ({ key, value: null })),
        ],
        Object.entries(expected).map(([key, revision]) => ({ key, revision })),
      ),
    async changes(prefix, after, isPatient) {
      const waitMs = isPatient ? WATCH_MS : 0
      const { changes, revision } = await ask(
        { ask: 'watch', prefix, after, waitMs },
        TIMEOUT_MS + waitMs,
      )
      return {
        revision,
        changes: changes.map((change) => ({
          ...change,
          value: change.value === null ? null : parseJson(change.value),
        })),
      }
    },
  }
}
