/**
 * Assembles the coordination system of a node with `database_url`. Every such node answers from the
 * database, so there is no leader and no list of members.
 */

import type { System, SystemHost, SystemTableRow } from '../../../cluster/contract/index.ts'
import { type Cancel, type Coordination, createCoordination } from '../../../core/base/index.ts'
import type { PolledStorage } from '../../../core/storage/index.ts'
import { CoordinationInputError } from '../../../core/wire/index.ts'
import { explainLock } from '../explain.ts'
import { declare, FunctionContext, optional } from '../functions/function-context.ts'
import { backupFunctions } from '../functions/group-functions.ts'
import { keyValueFunctions } from '../functions/key-value-functions.ts'
import { lockFunctions } from '../functions/lock-functions.ts'
import { Rights } from '../functions/rights.ts'
import { coordinationService } from '../functions/service.ts'
import { lockRows, SHOWN_MAX } from '../page.ts'
import { DatabaseRequests, locksOf, NO_RAFT_GROUP } from './database-requests.ts'
import { LeaseMeters } from './lease-meters.ts'

const EXPLAIN_MS = 5_000
const REFRESH_MS = 5_000
const LEASES_SHOWN_MAX = 2_000

export function createDatabaseCoordination(host: SystemHost): System<Coordination, undefined> {
  const { env, settings, work } = host
  const tables = () => host.storage() as PolledStorage
  const meters = work && new LeaseMeters(env.clock, work, () => host.ownOrigin?.().text)
  const requests = new DatabaseRequests(env, tables, meters)
  const { coordinationRights: rules } = settings
  const rights = rules.length === 0 ? undefined : new Rights(rules)
  const context = new FunctionContext(requests.ask, env.random, settings.clusterId, rights)
  const page = new PageRows()
  const cancels: Cancel[] = []

  return {
    api: createCoordination(env, coordinationService(env, requests.ask, host.nodeId)),
    functions: [
      ...keyValueFunctions(context),
      ...lockFunctions(context),
      ...backupFunctions(context),
      declare(
        'raft_status',
        'Shows the coordination group.',
        'dict',
        { own: optional('bool', false, 'only what this node knows') },
        () => {
          throw new CoordinationInputError(NO_RAFT_GROUP)
        },
      ),
    ],
    join: () => ({
      explanations: {
        lock: async (name) =>
          explainLock(name, await requests.ask({ ask: 'lock', name }, EXPLAIN_MS)),
        leader: () => ({
          kind: 'leader',
          name: 'coordination',
          verdict: 'none',
          reason: NO_RAFT_GROUP,
          since: null,
          candidates: [],
          next: [],
        }),
      },
    }),
    start() {
      if (meters === undefined) return
      const { leases, watches } = tables()
      const refresh = (hasChanged: boolean) => page.refresh(tables(), host.nodeId(), hasChanged)
      void refresh(true)
      cancels.push(
        watches.add(REFRESH_MS, leases.changes, refresh),
        env.timers.every(REFRESH_MS, () => {
          meters.prune()
          void meters.findHolders(leases)
        }),
      )
    },
    drain: () => requests.drain(),
    stop() {
      for (const cancel of cancels) cancel()
      requests.stop()
    },
    rows: (type) => page.rows[type] ?? [],
    snapshot: () => undefined,
  }
}

/**
 * The dashboard reads its rows synchronously, so they are fetched ahead of time. It lists the rows
 * of all nodes, so only the oldest replica has any.
 */
class PageRows {
  rows: Record<string, readonly SystemTableRow[]> = {}
  #settingsRevision = 0
  #isRefreshing = false
  #isOutdated = true

  /** @param hasChanged Whether a lock or a setting may have changed since the last call. */
  async refresh(storage: PolledStorage, nodeId: string, hasChanged: boolean): Promise<void> {
    const { leases, replicas, settings } = storage
    this.#isOutdated ||= hasChanged
    if (this.#isRefreshing) return
    this.#isRefreshing = true
    try {
      const all = replicas.latest ?? (await replicas.list())
      const oldest = all.find(({ isLive, isMeasured }) => isLive && isMeasured)
      if (oldest?.urls[0] !== nodeId) {
        this.rows = {}
        this.#settingsRevision = 0
        this.#isOutdated = true
        return
      }
      if (!this.#isOutdated) return
      this.#isOutdated = false
      this.rows.locks = lockRows(locksOf(await leases.oldest(LEASES_SHOWN_MAX)))
      const { settingsRevision } = await leases.state()
      if (settingsRevision === this.#settingsRevision) return
      this.rows.shared_settings = await settings.groups(SHOWN_MAX)
      this.#settingsRevision = settingsRevision
    } catch {
      // The page keeps its last rows, and the doctor reports the outage.
      this.#isOutdated = true
    } finally {
      this.#isRefreshing = false
    }
  }
}
