/**
 * The records of each hour as one block of the ledger: the root of a Merkle tree over their hashes,
 * signed by the node. So one record can be proved without showing the others, and records that are
 * changed together with all their hashes no longer match the ledger.
 */
import type { Cancel, Env } from '../../base/index.ts'
import {
  type ChainedRecord,
  type KeyValueStore,
  type Promised,
  type RecordFiles,
  sealOf,
} from '../../storage/index.ts'
import type { SystemHost } from '../../systems/contract/index.ts'
import { errorLine } from '../../wire/index.ts'

export interface HourSealsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly ledger: NonNullable<ReturnType<SystemHost['ledger']>>
  readonly files: Pick<RecordFiles, 'read'>
  readonly keys: Pick<Promised<KeyValueStore>, 'get' | 'put'>
}

export type HourSeals = ReturnType<typeof createHourSeals>

const HOUR_SECONDS = 3_600
/** Records of the last moment are on disk by then. */
const LATE_SECONDS = 5
const NAMESPACE = 'audit.sealed'
const KEY = 'until'

/** Begins with what earlier runs have left unsealed. */
export function createHourSeals({ env, files, keys, ledger }: HourSealsDeps) {
  const { clock, timers } = env
  const log = env.log.scope('fabric.monitoring')
  let cancel: Cancel | undefined
  let isStopped = false

  /** The oldest first. */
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
      log.info(`records of the audit are sealed in the ledger first=${first} last=${last}`)
    }
  }

  function begin(): void {
    sealAll().catch((error) => {
      if (isStopped) return
      log.error(`records of the audit could not be sealed in the ledger: ${errorLine(error)}`)
      noted()
    })
  }

  /** A record was written. */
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

/** Each hour by itself: its records are removed together, and others can still be proved then. */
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
