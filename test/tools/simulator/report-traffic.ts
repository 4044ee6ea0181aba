/**
 * Measures the cost of the status reports that nodes publish about themselves. It compares the
 * heartbeat traffic of an idle simulated fabric with and without the reports.
 */

import { packVitals, type SyncFrame } from '../../../src/core/wire/index.ts'
import { reportIntervalMs } from '../../../src/node/host/fabric/self-report.ts'
import { fabric, LEASE_SECONDS, type Member, mesh, seeded } from '../../support/synced-catalogs.ts'

export interface ReportTraffic {
  /** The bytes per second that one node sends for all catalog synchronization. */
  readonly bytesPerSecond: number
  /** How often a node receives each heartbeat. */
  readonly copies: number
  /**
   * The fraction of reports that a node has received and that are at most half a minute old, plus
   * three seconds for propagation.
   */
  readonly fresh: number
}

const SETTLE_MS = 70_000
const MEASURED_SECONDS = 60

/** @param links The average number of links per node. */
export async function measureReports(
  nodes: number,
  links: number,
  isReporting: boolean,
): Promise<ReportTraffic> {
  const random = seeded('numbers', () => 0)
  let bytes = 0
  let stamps = 0
  const net = fabric(
    () => 5,
    (_from, _to, frame) => {
      const { payload } = frame.value as SyncFrame
      bytes += frame.text.length
      if (payload.kind === 'have') stamps += payload.items.length
      return false
    },
  )
  const amount = (most: number): number => most * random.next() ** 3
  const report = (): string =>
    packVitals({
      ...{
        calls_per_second: amount(5_000),
        failed_percent: amount(5),
        p95_ms: amount(300),
        loop_delay_ms: amount(50),
      },
      ...{ cpu_percent: amount(100), memory_bytes: amount(2e9), messages_waiting: amount(10_000) },
    })
  const usual = LEASE_SECONDS / 4
  const beatSeconds = isReporting ? Math.min(usual, reportIntervalMs(nodes) / 1_000) : usual
  for (let i = 0; i < nodes; i++) {
    // Stagger the starts, because real nodes and their heartbeats do not start at the same moment.
    await net.time.advance((beatSeconds * 1_000) / nodes)
    net.add(`ws://10.0.${Math.floor(i / 250)}.${i % 250}:9000`, {
      beatSeconds,
      ...(isReporting && { report }),
    })
  }
  mesh(net, Math.round(links / 2 - 1))
  await net.time.advance(SETTLE_MS)
  bytes = 0
  stamps = 0
  await net.time.advance(MEASURED_SECONDS * 1_000)
  const beats = (nodes * MEASURED_SECONDS) / beatSeconds
  return {
    bytesPerSecond: bytes / nodes / MEASURED_SECONDS,
    copies: stamps / nodes / beats,
    fresh: isReporting
      ? freshShare(net.members, net.time.clock.monotonic() - (usual + 3) * 1_000)
      : 0,
  }
}

function freshShare(members: readonly Member[], sinceMs: number): number {
  let fresh = 0
  for (const { catalog } of members)
    for (const { id } of members) if ((catalog.reportOf(id)?.reportedAtMs ?? 0) >= sinceMs) fresh++
  return fresh / members.length ** 2
}
