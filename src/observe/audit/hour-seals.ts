/**
 * Seals each hour's audit records as one ledger block: the root of a Merkle tree over their hashes,
 * signed by the node. A single record can then be proved without revealing the others. Records that
 * were tampered with no longer match the ledger, even if all their hashes were recomputed.
 */

import type { SystemHost } from '../../cluster/contract/index.ts'
import type { Cancel, Env } from '../../core/base/index.ts'
import {
  type ChainedRecord,
  type KeyValueStore,
  type Promised,
  type RecordFiles,
  sealOf,
} from '../../core/storage/index.ts'
import { errorLine } from '../../core/wire/index.ts'

export interface HourSealsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly ledger: NonNullable<ReturnType<SystemHost['ledger']>>
  readonly files: Pick<RecordFiles, 'read'>
  readonly keys: Pick<Promised<KeyValueStore>, 'get' | 'put'>
}

export type HourSeals = ReturnType<typeof createHourSeals>

const HOUR_SECONDS = 3_600
/** Delay after the full hour, so that the hour's last records are on disk before it is sealed. */
const LATE_SECONDS = 5
const NAMESPACE = 'audit.sealed'
const KEY = 'until'

/** Starts by sealing the records that earlier runs left unsealed. */
export function createHourSeals({ env, files, keys, ledger }: HourSealsDeps) {
  const { clock, timers } = env
  const log = env.log.scope('fabric.monitoring')
  let cancel: Cancel | undefined
  let isStopped = false

  /** Returns the records that are not sealed yet, oldest first. */
  async function unsealed(): Promise<readonly ChainedRecord[]> {
    const until = Number((await keys.get(NAMESPACE, KEY, 0)) ?? 0)
    const records: ChainedRecord[] = []
    for await (const record of files.read(0, Number.POSITIVE_INFINITY)) {
      if (record.no <= until) break
      records.push(record)
    }
    return records.reverse()
  }

  async function sealAll(): Promise<void> {
    for (const records of hoursOf(await unsealed())) {
      const seal = sealOf(records)
      const [first, last] = seal.sealed_records
      await ledger.record(seal)
      await keys.put(NAMESPACE, KEY, String(last), null)
      log.info(`audit records were sealed in the ledger first=${first} last=${last}`)
    }
  }

  function begin(): void {
    sealAll().catch((error) => {
      if (isStopped) return
      log.error(`audit records could not be sealed in the ledger: ${errorLine(error)}`)
      noted()
    })
  }

  /** Called after a record was written. Schedules sealing for the end of the current hour. */
  function noted(): void {
    if (cancel !== undefined || isStopped) return
    const leftSeconds = HOUR_SECONDS - (clock.wall() % HOUR_SECONDS)
    cancel = timers.after((leftSeconds + LATE_SECONDS) * 1000, () => {
      cancel = undefined
      begin()
    })
  }

  begin()
  return {
    noted,
    stop() {
      isStopped = true
      cancel?.()
    },
  }
}

/**
 * Groups records by hour. Each hour is sealed separately because its records expire together, and
 * the records of other hours must remain provable afterwards.
 */
function hoursOf(records: readonly ChainedRecord[]): ChainedRecord[][] {
  const hours: ChainedRecord[][] = []
  let hour: number | undefined
  for (const record of records) {
    const own = Math.floor(Number(record.at) / HOUR_SECONDS)
    if (own !== hour) hours.push([])
    hour = own
    hours.at(-1)?.push(record)
  }
  return hours
}
