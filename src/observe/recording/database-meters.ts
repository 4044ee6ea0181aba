/** Records the node's PostgreSQL database as one subject: its statements and its levels. */
import type { Cancel, Env } from '../../core/base/index.ts'
import type { PostgresStorage } from '../../core/storage/index.ts'
import { PolledLevels, type WorkTable } from '../../core/telemetry/index.ts'
import { OWN_DATABASE } from '../../core/wire/index.ts'
import { reportSessions } from './database-waits.ts'

const SUBJECT = { kind: 'database', name: OWN_DATABASE } as const

export function measureDatabase(
  { statistics }: PostgresStorage,
  env: Env,
  work: WorkTable,
  release: string | undefined,
): Cancel {
  const meter = work.meter(SUBJECT.kind, SUBJECT.name, { release })
  statistics.onStatement((waitMs, ranMs, failure) => {
    meter.waited(waitMs)
    if (failure === undefined) meter.done(ranMs ?? 0)
    else meter.failed(failure, ranMs)
  })
  const levels = new PolledLevels(env, work, {
    claims: statistics.claims,
    outlastsClaims: true,
    levels: async () => (await statistics.levels()).map((level) => ({ ...SUBJECT, ...level })),
  })
  const stopWaits = work.waits.add({
    isShared: true,
    report: async (report) =>
      reportSessions(report, await statistics.lockQueues(), env.clock.wall()),
  })
  return () => {
    stopWaits()
    levels.close()
  }
}
