/**
 * Gives the same generated events to release 0.6.0 on its own schema, and to a database of this
 * release, where either release causes each event. The stored rows must agree after every event.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import * as fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { QUEUES_PRESETS, queueConfig } from '../../src/jobs/server/front/config.ts'
import {
  type JobEvent,
  type JobStage,
  LIFE_CYCLE,
} from '../../src/jobs/server/front/jobs/job-life-cycle.ts'
import { DrivenJob, ID, TTL_SECONDS } from '../jobs/queue/life-cycle/driven-job.ts'
import { openPostgres, type QueueCode } from '../jobs/queue/model/postgres-subject.ts'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { checkOutRelease } from './releases.ts'

const ROWS = `
  SELECT state, attempts, result, error, j.reason, cause, message, after, children, signals,
    is_closed, attempt_log, failure_due IS NULL AS is_handled, started IS NOT NULL AS is_extended,
    body, attempt, deliveries_max, consumers, m.reason AS letter_reason, detail,
    ARRAY(SELECT name || ' ' || value FROM mpreg.job_part ORDER BY name) AS parts
  FROM mpreg.job j LEFT JOIN mpreg.message m USING (queue, name)`

const AS_AFTER_MIGRATION = `
  UPDATE mpreg.message
  SET is_job = NULL, reason_code = NULL, priority = NULL, max_retries = NULL, delay_seconds = NULL,
      job_facts = NULL`

const steps = fc.array(
  fc.record({
    choice: fc.nat(),
    isOlder: fc.boolean(),
    isExtended: fc.boolean(),
    isMigrated: fc.constantFrom(true, false, false, false),
  }),
  { minLength: 12, maxLength: 20 },
)

async function olderCode(): Promise<QueueCode> {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-job-rows-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  checkOutRelease('0.6.0', folder)
  const load = (name: string) => import(pathToFileURL(path.join(folder, 'src', name)).href)
  // The older queues must accept the payloads that the test makes with the class of this release.
  Object.defineProperty((await load('core/wire/index.ts')).RawJson, Symbol.hasInstance, {
    value: (value: object | undefined) => value?.constructor?.name === 'RawJson',
  })
  return {
    ...(await load('node/storage/index.ts')),
    ...(await load('jobs/server/engines/postgres/postgres-queue.ts')),
  }
}

/** The queues run in virtual time, so a time that is close to the present is the database's. */
const clockOf = (seconds: string): string =>
  Math.abs(Number(seconds) - Date.now() / 1000) < 3_600 ? 'DATABASE' : 'NODE'

/** Lists the events that leave a stage. Deliveries count more, so that jobs get far. */
function eventsOf(stage: JobStage): JobEvent[] {
  return (Object.keys(LIFE_CYCLE[stage]) as JobEvent[])
    .filter((event) => event !== 'hold' && LIFE_CYCLE[stage][event]?.to !== stage)
    .flatMap((event) =>
      new Array(event === 'deliver' ? 6 : event === 'requeue' ? 2 : 1).fill(event),
    )
}

it.runIf(isPostgresNeeded)(
  'stores a job as 0.6.0 does, whichever release causes each event',
  async () => {
    const code = await olderCode()
    const server = await createPostgresServer()
    await server.start()
    onTestFinished(() => server.dispose())
    const at = (url: string) => ({ url, adminUrl: url })
    await using older = await openPostgres(at(server.url), code)
    await using newer = await openPostgres(at(server.url))
    await newer.pool.query('CREATE DATABASE released')
    await using released = await openPostgres(at(server.url.replace(/postgres$/, 'released')), code)
    const rowsIn = async ({ pool }: typeof newer) =>
      JSON.stringify((await pool.query(ROWS)).rows, null, 1).replace(/\d{10}(\.\d+)?/g, clockOf)
    const seen = new Set<string>()

    const property = fc.property(steps, fc.nat(1), async (all, max_retries) => {
      const options = { max_retries, message_ttl_seconds: TTL_SECONDS, report_cancelled_jobs: true }
      const config = queueConfig('q', options, QUEUES_PRESETS.standard.queue)
      const subjects = [
        await released.open(config),
        await older.open(config),
        await newer.open(config),
      ] as const
      // Only the runs of a workflow get a record when they are redriven.
      const rename = (name: string) =>
        Promise.all(
          [released, newer].map(({ pool }) =>
            pool.query('UPDATE mpreg.queue SET name = $1', [name]),
          ),
        )
      await rename('workflow.q')
      let writer = subjects[1]
      const expected = new DrivenJob(subjects[0])
      const mixed = new DrivenJob(
        new Proxy(writer, { get: (_, name) => Reflect.get(writer, name) }),
      )
      try {
        for (const { choice, isExtended, isMigrated, isOlder } of all) {
          writer = subjects[isOlder ? 1 : 2]
          if (isMigrated) await newer.pool.query(AS_AFTER_MIGRATION)
          await writer.advance(0)
          const [stage] = await Promise.all([expected.stage(), mixed.stage()])
          const events = eventsOf(stage)
          const event = events[choice % events.length] as JobEvent
          await Promise.all([expected.happen(event), mixed.happen(event)])
          if (isExtended)
            for (const { queue } of [subjects[0], writer]) await queue.extend(ID, 'worker', {})
          const [before, after] = [await rowsIn(released), await rowsIn(newer)]
          expect(after, `${stage} + ${event}, ${isOlder ? 'by 0.6.0' : 'by this release'}`).toBe(
            before,
          )
          seen.add(`${event} ${isOlder}`)
          if (stage === 'failed' && event === 'enqueue' && after.includes('(interrupted)'))
            seen.add(`note ${isOlder}`)
        }
      } finally {
        await rename('q')
        for (const subject of subjects) await subject.close()
      }
    })
    await fc.assert(property, { numRuns: 80, seed: 1, endOnFailure: true })
    // Both releases have caused every event but `hold`, and have redriven a run that needs a
    // record.
    expect([...seen]).toHaveLength(2 * 18)
  },
)
