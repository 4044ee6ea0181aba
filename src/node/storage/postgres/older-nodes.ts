/**
 * Keeps a migration from dropping the triggers under a running node that relies on them.
 *
 * The registry does not say which release a node has. But a node of 0.8.0 applies migration 141
 * before it registers, so a node is older if that migration is missing or came after its start. An
 * older node that has started after that migration is not recognised.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { StorageError } from '../../../core/storage/errors.ts'
import { LAST_MIGRATION_OF_0_8 } from '../../../core/storage/postgres/schema-version.ts'
import { SILENT_SECONDS, WATCH_MS, WATCH_PAUSE_MS } from './heartbeats.ts'

type RunSql = <Row>(text: string) => Promise<Row[]>

interface Heartbeat {
  readonly id: string
  readonly node: string
  readonly seenMs: number
}

/**
 * A recent heartbeat may be the last one of a killed node, or come from a dump. Only a further one
 * proves that the node runs, so this takes several seconds if an older node has just ended.
 * @param applied The numbers of the migrations that the database has.
 * @throws {StorageError} With the code `storage_in_use`, if an older node runs.
 */
export async function refuseOlderNodes(
  run: RunSql,
  place: string,
  applied: ReadonlySet<number>,
): Promise<void> {
  const isOlder = applied.has(LAST_MIGRATION_OF_0_8)
    ? `id IN (
        SELECT owner FROM mpreg.replica
        WHERE started < (SELECT applied FROM mpreg.migration WHERE number = ${LAST_MIGRATION_OF_0_8}))`
    : 'true'
  const read = () =>
    run<Heartbeat>(`
      SELECT id, node, date_part('epoch', seen) * 1000 AS "seenMs" FROM mpreg.owner
      WHERE seen > now() - interval '${SILENT_SECONDS} s' AND ${isOlder}`)

  const first = new Map((await read()).map(({ id, seenMs }) => [id, seenMs]))
  const endMs = performance.now() + WATCH_MS
  while (first.size > 0 && performance.now() < endMs) {
    await sleep(WATCH_PAUSE_MS)
    const running = (await read()).find(({ id, seenMs }) => seenMs > (first.get(id) ?? 0))
    if (running !== undefined)
      throw new StorageError(
        'storage_in_use',
        `${place} was not migrated, because the node ${running.node} uses it with a release of MPREG older than 0.8.0. Stop all nodes, workers and database clients of such releases, or upgrade them to 0.8.0 first. Then start this node again`,
      )
  }
}
