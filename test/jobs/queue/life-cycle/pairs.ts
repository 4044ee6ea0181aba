/** Holds every pair of a stage and an event against the table of the life cycle, on one storage. */
import { expect, it } from 'vitest'
import { RawJson } from '../../../../src/core/wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../../../../src/jobs/server/front/config.ts'
import {
  type JobEvent,
  type JobStage,
  LIFE_CYCLE,
  SIGNAL_OUTCOMES,
} from '../../../../src/jobs/server/front/jobs/job-life-cycle.ts'
import { jobOptions } from '../../../../src/jobs/server/front/jobs/job-store.ts'
import type { OpenSubject, Subject } from '../model/compare.ts'
import { DrivenJob, ID, PATHS, TTL_SECONDS } from './driven-job.ts'

const STAGES = Object.keys(LIFE_CYCLE) as JobStage[]
const EVENTS = [...new Set(Object.values(LIFE_CYCLE).flatMap(Object.keys))] as JobEvent[]
const OF_CONSUMERS: JobEvent[] = [
  'giveBack',
  'requeue',
  'suspend',
  'restart',
  'close',
  'complete',
  'fail',
]
/** After each of these, the next delivery has the same consumer and the same attempt. */
const FRESH_STARTS: Record<string, JobEvent[]> = {
  suspension: ['suspend', 'wake'],
  restart: ['restart'],
  redrive: ['fail', 'enqueue'],
  retry: ['cancel', 'retry', 'enqueue'],
  return: ['giveBack'],
  'new run': ['complete', 'start'],
}

export function keepsTheLifeCycle(open: OpenSubject): void {
  async function withJob(use: (job: DrivenJob, subject: Subject) => Promise<void>, more = {}) {
    const config = queueConfig(
      'workflow.q',
      {
        message_ttl_seconds: TTL_SECONDS,
        default_visibility_timeout_seconds: 3_600,
        report_cancelled_jobs: true,
        ...more,
      },
      QUEUES_PRESETS.standard.queue,
    )
    const subject = await open(config)
    try {
      await use(new DrivenJob(subject), subject)
    } finally {
      await subject.close()
    }
  }

  it.each(STAGES)(
    'does to a job that is %s what the table says for each event',
    async (stage) => {
      const events = EVENTS.filter((event) => event !== 'hold')
      expect(events).toHaveLength(17)
      for (const event of events)
        await withJob(async (job, { queue }) => {
          await job.happen(...PATHS[stage])
          const before = await job.facts()
          await job.happen(event)
          const after = await job.facts()
          const transition = LIFE_CYCLE[stage][event]
          const pair = `${stage} + ${event}`
          expect.soft(await job.stage(), pair).toBe(transition?.to ?? stage)
          if (transition === undefined) return void expect.soft(after, pair).toEqual(before)
          const has = (write: string) => transition.writes.some((one) => one === write)
          const isOver = has('endAttempt') || has('discardAttempt')
          const isEnd = !['blocked', 'waiting', 'running', 'closed', 'suspended'].includes(
            transition.to,
          )
          expect.soft(after, pair).toEqual({
            endedAttempts: event === 'start' ? 0 : before.endedAttempts + Number(has('endAttempt')),
            runningAttempts: before.runningAttempts + Number(has('beginAttempt')) - Number(isOver),
            hasMessage: !isEnd || has('keepMessage'),
            hasDeadLetter: event === 'fail',
            isReported: has('report'),
          })
          if (has('withdrawMessage'))
            expect.soft(await queue.receive({ subscriberId: 'other' }), pair).toEqual([])
        })
    },
    120_000,
  )

  it('holds a job that enters its queue and needs a slot', () =>
    withJob(
      async (job, { queue }) => {
        const options = jobOptions({ fair_key: 'acme' })
        await queue.enqueue({ topic: 'q', payload: new RawJson('1'), options, id: ID })
        expect(await job.stage()).toBe(LIFE_CYCLE.waiting.hold?.to)
      },
      { max_open_per_key: 1 },
    ))

  it.each(STAGES)('answers the signals of a job that is %s as the table says', async (stage) => {
    for (const origin of ['sender', 'node'] as const)
      await withJob(async (job, { queue: { jobs } }) => {
        await job.happen(...PATHS[stage])
        const signal = job.signal()
        const expected = SIGNAL_OUTCOMES[stage][origin]
        const isStored = expected === 'stored'
        expect((await jobs.signals.add(ID, signal, origin)).outcome).toBe(expected)
        expect((await jobs.signals.add(ID, signal, origin)).outcome).toBe(
          isStored ? 'repeated' : expected,
        )
        expect((await jobs.steps.history(ID, 0, 0)).signals).toHaveLength(Number(isStored))
      })
  })

  it.each(Object.keys(FRESH_STARTS))(
    'ignores every late write of the delivery before a %s',
    (name) =>
      withJob(async (job, { queue }) => {
        const { durably, jobs } = queue
        await job.happen('enqueue', 'deliver')
        const late = job.claim
        await job.happen(...(FRESH_STARTS[name] as JobEvent[]), 'deliver')
        const current = job.claim
        expect(current).toEqual({ ...late, token: expect.not.stringMatching(`^${late.token}$`) })
        const { steps } = await jobs.steps.history(ID, 0, 0)
        const before = await job.facts()

        job.claim = late
        await job.happen(...OF_CONSUMERS)
        const { attempt, consumer, token } = late
        await jobs.addParts([{ id: ID, name: 'stream/late', value: '' }], late)
        expect([
          await jobs.steps.append(late, steps.length, '[]'),
          (await jobs.steps.history(ID, 0, 0, late)).is_held,
          await jobs.cancel(ID, 'unwound', late),
          await queue.extend(ID, consumer, { attempt, token }),
          await queue.noteProgress(ID, consumer, 'late', attempt, token),
          await durably.acknowledge(ID, consumer, attempt, token),
          await durably.acknowledgeMany([[ID, attempt, token]], consumer),
          await jobs.parts(ID, 'stream/', ''),
        ]).toEqual([undefined, false, false, false, false, false, [ID], []])
        expect(await job.facts()).toEqual(before)
        expect((await jobs.steps.history(ID, 0, 0)).steps).toEqual(steps)
        expect(await job.stage()).toBe('running')

        job.claim = current
        await job.happen('complete')
        expect(await job.stage()).toBe('completed')
      }),
  )

  it('serves a worker that sends no token, and leaves it the run after a restart', () =>
    withJob(async (job) => {
      await job.happen('enqueue', 'deliver')
      job.claim = { ...job.claim, token: undefined }
      await job.happen('restart')
      expect(await job.stage()).toBe('running')
      await job.happen('suspend')
      expect(await job.stage()).toBe('suspended')
    }))

  it('remembers a generated id of a signal through many restarts, and a chosen one through one', () =>
    withJob(async (job, { queue: { jobs } }) => {
      const send = async (key: string) =>
        (await jobs.signals.add(ID, { ...job.signal(), key }, 'sender')).outcome
      await job.happen('enqueue')
      expect([await send('~01'), await send('chosen')]).toEqual(['stored', 'stored'])
      await job.happen('deliver', 'restart')
      expect([await send('~01'), await send('chosen')]).toEqual(['repeated', 'repeated'])
      await job.happen('deliver', 'restart', 'deliver', 'complete', 'start')
      expect([await send('~01'), await send('chosen')]).toEqual(['repeated', 'stored'])
    }))

  it('remembers the id of a startOrSignal until later rounds have brought 1,000 others', () =>
    withJob(async (job, { queue: { jobs } }) => {
      const send = async (key: string) =>
        (await jobs.signals.add(ID, { ...job.signal(), key, start: '{}' }, 'sender')).outcome
      await job.happen('enqueue')
      await send('first')
      await job.happen('deliver', 'restart', 'deliver', 'restart')
      for (let count = 1; count < 1_000; count++) await send(`later-${count}`)
      await job.happen('deliver', 'restart', 'deliver', 'restart')
      expect([await send('first'), await send('last')]).toEqual(['repeated', 'stored'])
      await job.happen('deliver', 'restart')
      expect([await send('first'), await send('later-1')]).toEqual(['stored', 'repeated'])
    }))

  it.each([
    { retries: 1, deliveries: 5 },
    { retries: 0, deliveries: 1 },
  ])(
    'delivers a job with $retries retries $deliveries times if it is told to wait three times',
    ({ deliveries, retries }) =>
      withJob(
        async (job, subject) => {
          await job.happen('enqueue')
          let count = 0
          for (; (await job.stage()) === 'waiting'; count++) {
            await job.happen('deliver')
            await subject.queue.durably.reject(ID, 'worker', {
              ...job.claim,
              isPostponed: count < 3,
              delaySeconds: 0,
            })
            if (count === 1) await subject.restart?.()
          }
          expect([count, await job.stage()]).toEqual([deliveries, 'failed'])
        },
        { max_retries: retries },
      ),
  )

  it.each(['suspension', 'restart'])('forgets the waits of a job at a %s', (start) =>
    withJob(
      async (job, subject) => {
        await job.happen('enqueue')
        await job.postpone()
        await subject.restart?.()
        await job.happen('deliver', ...(FRESH_STARTS[start] as JobEvent[]))
        await job.happen('deliver', 'requeue', 'deliver', 'requeue')
        expect(await job.stage()).toBe('failed')
      },
      { max_retries: 1 },
    ),
  )

  it('lets a job wait without using a retry for an hour from its first wait', () =>
    withJob(
      async (job, subject) => {
        await job.happen('enqueue')
        const stages: JobStage[] = []
        for (const seconds of [7_200, 3_500, 200, 0]) {
          await subject.advance(seconds)
          await job.postpone()
          stages.push(await job.stage())
        }
        expect(stages).toEqual(['waiting', 'waiting', 'waiting', 'failed'])
      },
      { max_retries: 1, message_ttl_seconds: null },
    ))

  it('forgets the waits of a job that has ended, also after a restart', () =>
    withJob(
      async (job, subject) => {
        const reject = async (isPostponed: boolean) => {
          await job.happen('deliver')
          const rejection = { ...job.claim, isPostponed, delaySeconds: 0 }
          await subject.queue.durably.reject(ID, 'worker', rejection)
        }
        await job.happen('enqueue')
        await reject(true)
        await subject.restart?.()
        for (const event of ['deliver', 'fail', 'enqueue'] as const) await job.happen(event)
        await reject(false)
        await reject(false)
        expect(await job.stage()).toBe('failed')
      },
      { max_retries: 1 },
    ))
}
