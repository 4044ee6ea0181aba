/** What the judge says about workers, both after watching all along and when it is new. */
import { describe, expect, it } from 'vitest'
import { createSeededRandom, type Env, silentLog } from '../../../src/core/base/index.ts'
import type { Finding } from '../../../src/core/telemetry/index.ts'
import type { Problem } from '../../../src/core/wire/index.ts'
import { OwnFindings } from '../../../src/node/management/workers/own-findings.ts'
import {
  calledInTime,
  withWorkerAsCause,
} from '../../../src/node/management/workers/waits-for-calls.ts'
import { WorkerJudge } from '../../../src/node/management/workers/worker-judge.ts'
import { ProblemBook } from '../../../src/observe/diagnosis/index.ts'
import { MemoryWorkers, type PlayedCall, QUEUE, rowsOf } from './memory-workers.ts'

const START = 1_800_000_000
const HOUR = 3_600
type Call = Omit<PlayedCall, 'started_at'>

class World {
  now = START
  readonly workers = new MemoryWorkers()
  readonly #env = {
    clock: { wall: () => this.now, monotonic: () => 1000 * this.now },
    log: silentLog,
  } as Pick<Env, 'clock' | 'log'>
  readonly #kept = this.#newJudge()

  /** Plays one call now, and lets the time until the next one pass. */
  async call(call: Call = {}, pauseSeconds = 60): Promise<void> {
    await this.workers.call({ ...call, started_at: this.now })
    this.now += pauseSeconds
  }

  async calls(count: number, call: Call = {}, pauseSeconds = 60): Promise<void> {
    for (let done = 0; done < count; done++) {
      await this.call(call, pauseSeconds)
      await this.problems()
    }
  }

  async problems(judge = this.#kept, ofNode: readonly Finding[] = []): Promise<readonly Problem[]> {
    const book = new ProblemBook(this.#env)
    book.update([...ofNode, ...(await judge.refresh(this.workers))])
    return book.present()
  }

  /** Returns the problems in short, on which a new judge must agree with the one that is kept. */
  async verdict(): Promise<string[]> {
    const brief = (all: readonly Problem[]) =>
      all.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)
    const kept = brief(await this.problems())
    expect(brief(await this.problems(this.#newJudge()))).toEqual(kept)
    return kept
  }

  async words(): Promise<string> {
    return (await this.problems()).map(({ remedy, summary }) => `${summary} ${remedy}`).join()
  }

  /** Returns a further judge, whose clock may be ahead. */
  judge({ aheadSeconds = 0 } = {}): WorkerJudge {
    const clock = { ...this.#env.clock, wall: () => this.now + aheadSeconds }
    return new WorkerJudge({ ...this.#env, clock }, { clusterId: 'shop' })
  }

  /** Lets time pass, in which a judge reads as often as a node. Returns its last codes. */
  async watch(judge: WorkerJudge, seconds: number): Promise<string[]> {
    for (const end = this.now + seconds; this.now < end; this.now += 5)
      await judge.refresh(this.workers)
    return (await this.problems(judge)).map(({ code }) => code)
  }

  #newJudge(): WorkerJudge {
    return new WorkerJudge(this.#env, { clusterId: 'shop' })
  }
}

const good = { rows: rowsOf({ good: 2 }), seconds: 1 }
const killed = { isKilled: true, seconds: 9.5 }
const request = { ...good, is_scheduled: false, for_ms: 8_000 }
const endless = { ...killed, is_scheduled: false, for_ms: undefined }

interface Case {
  play(world: World): Promise<unknown>
  readonly finds: readonly string[]
  readonly says?: RegExp
}

const CASES: Readonly<Record<string, Case>> = {
  'two calls that are killed': {
    play: (world) => world.calls(2, killed),
    finds: ['critical worker_killed worker'],
    says: /kills worker 'worker' after about 10 s, in step 'charge' of workflow 'invoice'.*forMs is 50000/,
  },
  'a killed call, and an idle one before its run is due again': {
    play: async (world) => [await world.call(killed), await world.call()],
    finds: ['critical worker_killed worker'],
  },
  'one killed call whose step then succeeds': {
    play: async (world) => [await world.call(killed), await world.call(good)],
    finds: [],
  },
  'one killed call of a worker that has lasted longer before': {
    async play(world) {
      await world.calls(3, { ...good, seconds: 30 })
      await world.call(killed)
      await world.calls(2)
    },
    finds: [],
  },
  'killed calls, and then one with a lower forMs': {
    async play(world) {
      await world.calls(5, killed)
      await world.call({ ...good, for_ms: 8_000 })
    },
    finds: [],
  },
  'a third of the busy calls killed': {
    async play(world) {
      for (const call of [killed, good, good, killed, good, good]) await world.call(call)
    },
    finds: ['warning worker_killed worker'],
  },
  'kills that have ended long ago': {
    play: async (world) => [await world.calls(3, killed), await world.calls(20)],
    finds: [],
  },
  'calls that crash after a slow start, before any sign of life': {
    play: (world) => world.calls(2, { isKilled: true, seconds: 4, busy_at: undefined }),
    finds: ['critical worker_killed worker'],
    says: /crashes or is blocked/,
  },
  'two processes without forMs that were killed after hours': {
    play: (world) => world.calls(2, { ...killed, for_ms: undefined, seconds: HOUR }, HOUR + 60),
    finds: [],
  },
  'a process without forMs that has run for an hour since two crashes': {
    async play(world) {
      await world.calls(2, { ...killed, for_ms: undefined })
      await world.call({ for_ms: undefined, seconds: HOUR, end: undefined }, HOUR)
    },
    finds: [],
  },
  'two calls without forMs that the host kills': {
    play: (world) => world.calls(2, { ...killed, for_ms: undefined }),
    finds: ['critical worker_killed worker'],
    says: /work\(\) has no forMs/,
  },
  'calls that crash at once': {
    play: (world) => world.calls(2, { isKilled: true, seconds: 0.25 }),
    finds: ['critical worker_killed worker'],
    says: /crashes or is blocked as soon as it begins to work, in step 'charge'/,
  },
  'calls that crash at once, of which the last two have just had a slow start': {
    async play(world) {
      await world.calls(2, { isKilled: true, seconds: 0.25 })
      for (const _ of [1, 2])
        await world.call({ isKilled: true, seconds: 3, busy_at: undefined }, 4)
    },
    finds: ['critical worker_killed worker'],
  },
  'calls that crash at once, and then idle ones with a slow start': {
    async play(world) {
      await world.calls(2, { isKilled: true, seconds: 0.25 })
      await world.calls(3, { seconds: 3 })
    },
    finds: ['critical worker_killed worker'],
  },
  'a scheduler that stops while a run is due': {
    async play(world) {
      await world.calls(10)
      world.workers.dueAt = world.now
      world.now += 125
    },
    finds: ['critical scheduler_stopped worker'],
    says: /for 3 min\. It used to call every 60 s\. 1 run of workflow 'invoice' is overdue/,
  },
  'a scheduler that stops while nothing is due': {
    async play(world) {
      await world.calls(10)
      world.now += 125
    },
    finds: ['warning scheduler_stopped worker'],
  },
  'a scheduler that stops while requests still call': {
    async play(world) {
      await world.calls(10)
      await world.calls(200, { ...good, is_scheduled: false }, 1)
    },
    finds: ['warning scheduler_stopped worker'],
  },
  'a scheduler that stops beside that of another application with the same name': {
    async play(world) {
      await world.calls(10)
      await world.calls(10, { queues: ['mails'] })
    },
    finds: ['warning scheduler_stopped worker'],
  },
  'a scheduler that never had an idle call, and stopped days ago while requests do the work': {
    async play(world) {
      await world.calls(10, good)
      await world.calls(4, request, 12 * HOUR)
    },
    finds: ['warning scheduler_stopped worker'],
  },
  'a worker that has had no call at all for days': {
    play: async (world) => [await world.calls(10, good), await world.call(good, 48 * HOUR)],
    finds: [],
  },
  'a scheduler that has followed nextDueAt at an even pace, until nothing was due': {
    async play(world) {
      for (let call = 0; call < 10; call++)
        await world.call({ ...good, end: { next_due_at: world.now + 60 } })
      await world.call(good, HOUR)
    },
    finds: [],
  },
  'a scheduler that has followed nextDueAt 25 s late, until nothing was due': {
    async play(world) {
      for (let call = 0; call < 5; call++)
        await world.call({ ...good, end: { next_due_at: world.now + 60 } }, 85)
      await world.call(good, HOUR)
    },
    finds: [],
  },
  'a scheduler with a fixed rate that stops after calls that had asked for earlier ones': {
    async play(world) {
      for (let call = 0; call < 5; call++)
        await world.call({ ...good, end: { next_due_at: world.now + 10 } })
      await world.call(good, HOUR)
    },
    finds: ['warning scheduler_stopped worker'],
  },
  'a scheduler that misses its nextDueAt while requests do the work': {
    async play(world) {
      for (let call = 0; call < 10; call++)
        await world.call({ ...good, end: { next_due_at: world.now + 60 } })
      await world.calls(5, request)
    },
    finds: ['warning scheduler_stopped worker'],
  },
  'a scheduler that stops while an event waits': {
    async play(world) {
      await world.calls(10)
      Object.assign(world.workers, { dueAt: world.now, dueIn: 'mpreg.events' })
      world.now += 125
    },
    finds: ['critical scheduler_stopped worker'],
    says: /1 event is overdue/,
  },
  "a scheduler's call that is always killed, between requests that succeed": {
    async play(world) {
      for (let tick = 0; tick < 3; tick++) {
        await world.call(killed, 15)
        await world.calls(3, request, 15)
      }
    },
    finds: ['critical worker_killed worker'],
  },
  "one killed call of the scheduler, whose step then succeeds in a request's call": {
    play: async (world) => [
      await world.call(killed, 30),
      await world.call(request, 30),
      await world.calls(3),
    ],
    finds: [],
  },
  'killed calls of requests, after which only the scheduler has called': {
    play: async (world) => [
      await world.calls(2, { ...killed, is_scheduled: false }),
      await world.calls(20),
    ],
    finds: [],
  },
  'an endless call that has outlived two killed ones': {
    play: async (world) => [
      await world.calls(2, endless),
      await world.call({ ...endless, seconds: 60 }),
    ],
    finds: [],
  },
  'an endless call that has run for a while after two that were killed after a longer one': {
    async play(world) {
      await world.calls(2, { ...endless, seconds: 990 }, 990)
      await world.call({ ...endless, seconds: 950 }, 950)
    },
    finds: [],
  },
  'a worker that has got another name': {
    play: async (world) => [await world.calls(10), await world.calls(10, { name: 'shop' })],
    finds: [],
  },
  'a worker whose queues a node has taken over': {
    async play(world) {
      await world.calls(10)
      world.now += HOUR
      Object.assign(world.workers, { takenAt: world.now - 300, dueAt: world.now - 600 })
    },
    finds: [],
  },
  'a run that waits for a daily scheduler': {
    async play(world) {
      await world.calls(4, {}, 24 * HOUR)
      world.workers.dueAt = world.now - 20 * HOUR
    },
    finds: [],
  },
  'a scheduler that has followed nextDueAt, and misses it': {
    async play(world) {
      for (const pause of [70, 900, 15, 4_000, 300])
        await world.call({ ...good, end: { next_due_at: world.now + pause } }, pause)
      world.workers.dueAt = world.now
      world.now += 160
    },
    finds: ['critical scheduler_stopped worker'],
  },
  'one failed run': {
    play: async (world) => [await world.call({ rows: rowsOf({ failed: 1 }) }), await world.call()],
    finds: [],
  },
  'one failed run in each of two calls, without a past': {
    play: (world) => world.calls(2, { rows: rowsOf({ failed: 1 }) }),
    finds: ['critical work_failing invoice/charge'],
    says: /the account is suspended/,
  },
  'three failed runs in one call': {
    play: async (world) => [await world.call({ rows: rowsOf({ failed: 3 }) }), await world.call()],
    finds: ['critical work_failing invoice'],
    says: /'charge'.*the account is suspended/,
  },
  'a step that fails after a release, and is still retried': {
    async play(world) {
      await world.calls(20, { release: 'r1', rows: rowsOf({ good: 3, release: 'r1' }) })
      await world.calls(2, { release: 'r2', rows: rowsOf({ failedAttempts: 5, release: 'r2' }) })
    },
    finds: ['critical work_failing invoice/charge'],
    says: /release r2.*suspended/,
  },
  'an hourly run that has failed three times': {
    async play(world) {
      await world.calls(5, { rows: rowsOf({ good: 1 }) }, HOUR)
      await world.calls(3, { rows: rowsOf({ failed: 1 }) }, HOUR)
    },
    finds: ['critical work_failing invoice/charge'],
  },
  'runs that have failed, and succeed again': {
    async play(world) {
      await world.calls(5, { rows: rowsOf({ failed: 2 }) })
      await world.calls(4, good)
    },
    finds: [],
  },
  'work that waits for the hourly call of another route with the same name': {
    async play(world) {
      world.workers.dueIn = 'reports'
      for (let hour = 0; hour < 3; hour++) {
        await world.call({ queues: [QUEUE, 'reports'] })
        await world.calls(hour < 2 ? 59 : 20)
      }
      world.workers.dueAt = world.now - 600
    },
    finds: [],
  },
  'work in a queue that a rollback has dropped': {
    async play(world) {
      world.workers.dueIn = 'reports'
      await world.calls(5, { queues: [QUEUE, 'reports'] })
      await world.calls(20)
      world.workers.dueAt = world.now - 600
    },
    finds: ['critical queue_unattended reports'],
  },
  'a step that has become slow': {
    async play(world) {
      await world.calls(25, { rows: rowsOf({ good: 10 }) })
      await world.calls(6, { rows: rowsOf({ good: 10, stepMs: 3_000 }) })
    },
    finds: ['warning work_slower invoice/charge'],
    says: /If this is intended, .*mpreg act kind silence work_slower --reason intended --input minutes=2880/,
  },
}

describe('the judge of workers', () => {
  it.each(Object.entries(CASES))('judges %s', async (_, { finds, play, says = /^/ }) => {
    const world = new World()
    await play(world)
    expect(await world.verdict()).toEqual(finds)
    expect(await world.words()).toMatch(says)
  })

  it.each([-30, 0, 10, 45, 200])(
    'finds live failures with a clock that is %i s ahead',
    async (aheadSeconds) => {
      const world = new World()
      const judge = world.judge({ aheadSeconds })
      for (let call = 0; call < 8; call++) {
        await world.call(call < 6 ? good : { rows: rowsOf({ failed: 2 }) }, 0)
        await world.watch(judge, 60)
      }
      expect(await world.watch(judge, 0)).toContain('work_failing')
    },
  )

  it.each([{ end: undefined }, { end: {} }])(
    'waits for the slow write of a call with %j',
    async (state) => {
      const world = new World()
      const judge = world.judge()
      await world.watch(judge, 60)
      const at = world.now
      await world.call({ ...state, tasks: 3, seconds: 4 }, 0)
      await world.watch(judge, 20)
      await world.workers.store(at, rowsOf({ failed: 3 }))
      expect(await world.watch(judge, 40)).toEqual(['work_failing'])
    },
  )

  it('finds the failures of the first call that it sees, with a clock that is ahead', async () => {
    const world = new World()
    const judge = world.judge({ aheadSeconds: 45 })
    await world.watch(judge, 60)
    await world.call({ rows: rowsOf({ failed: 3 }) }, 0)
    expect(await world.watch(judge, 40)).toEqual(['work_failing'])
  })

  it('tells two applications with the same name apart', async () => {
    const world = new World()
    await world.calls(10)
    await world.calls(10, { queues: ['mails'] })
    const judge = world.judge()
    await judge.refresh(world.workers)
    expect(judge.workers.map(({ fault_codes }) => fault_codes)).toEqual([
      undefined,
      ['scheduler_stopped'],
    ])
    expect(calledInTime(judge.workers)).toMatchObject([{ queues: ['mails'] }])
  })

  it.each([
    { hasOwner: false, isReported: true, owns: [1, 1] },
    { hasOwner: true, isReported: true, owns: [0, 0] },
    { hasOwner: true, isReported: false, owns: [0, 1] },
  ])(
    'leaves a finding to its owner, unless that stays silent: %j',
    ({ hasOwner, isReported, owns }) => {
      const own = new OwnFindings({ hasOwner: () => hasOwner, reports: () => isReported })
      const found = [{ code: 'worker_killed', subject: 'worker' } as Finding]
      expect([START, START + 60].map((now) => own.among(found, now).length)).toEqual(owns)
    },
  )

  it.each(['queue_unattended', 'queue_failing'])(
    'explains the finding %s of a node',
    async (code) => {
      const world = new World()
      await world.calls(2, killed)
      const texts = { summary: '', remedy: '', command: '', subjects: [], evidence: [] }
      const own = (subject: string) =>
        withWorkerAsCause({ ...texts, code, severity: 'warning', node: 'a', subject }, 'shop')
      expect(await world.problems(undefined, [own(QUEUE), own('mails')])).toMatchObject([
        { code: 'worker_killed', consequences: [{ code }] },
        { code, subject: 'mails' },
      ])
    },
  )

  it('reads the dead letters up to the same moment, however long the database takes', async () => {
    const lastDeathRead = async (readSeconds: number) => {
      const world = new World()
      await world.call(good, 15)
      const { read } = world.workers.history
      world.workers.history.read = (keys) => {
        world.now += readSeconds
        return read(keys)
      }
      let until: number | undefined
      world.workers.queues = async (_, ages) => {
        until = world.now - ages.minSeconds
        return []
      }
      await world.problems()
      return until
    }
    expect([await lastDeathRead(0), await lastDeathRead(1)]).toEqual([START + 10, START + 10])
  })

  it.each(['every minute', 'when work is due'])(
    'finds nothing in a day with late calls and idle hours, if the scheduler calls %s',
    async (rate) => {
      const world = new World()
      const random = createSeededRandom(7, () => 0)
      const seen = new Set<string>()
      while (world.now < START + 24 * HOUR) {
        const hour = (world.now - START) / HOUR
        const isIdle = hour % 12 > 8
        const lateSeconds = random.next() < 0.05 ? 100 * random.next() : 3 * random.next()
        const dueSeconds = isIdle && rate !== 'every minute' ? 4 * HOUR : 60
        const runs = isIdle ? 0 : 1 + Math.floor(random.next() * (hour % 12 < 4 ? 2 : 30))
        const rows = rowsOf({
          good: runs,
          failedAttempts: runs > 0 && random.next() < 0.02 ? 1 : 0,
          waitedMs: 1000 * lateSeconds,
        })
        const end = rate === 'every minute' ? {} : { next_due_at: world.now + dueSeconds }
        await world.call({ rows, end }, dueSeconds)
        world.workers.dueAt = rate === 'every minute' && isIdle ? undefined : world.now
        world.now += lateSeconds
        for (const { summary } of await world.problems()) seen.add(summary)
      }
      expect([...seen]).toEqual([])
      expect(await world.verdict()).toEqual([])
    },
  )
})
