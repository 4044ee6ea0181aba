import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { queueRefusal } from '../../../core/wire/index.ts'
import { sendResult } from '../front/send-result.ts'
import { type ScheduleInit, Schedules, type StoredSchedule } from './schedules.ts'

const nightly: ScheduleInit = {
  name: 'nightly',
  cron: '0 3 * * *',
  time_zone: 'Europe/Berlin',
  topic: 'clean.up',
  payload: '{"n":1.0}',
  delivery_guarantee: 'at_least_once',
  options: { priority: 2 },
}

/** Schedules that outlive their node. */
function house() {
  const env = createVirtualEnv({ seed: 1 })
  const sent: string[] = []
  let kept: readonly StoredSchedule[] = []
  function start() {
    const schedules = new Schedules({
      env,
      send(queue, { delivery_guarantee, payload, topic }, { headers, priority }) {
        sent.push(
          [
            queue,
            topic,
            payload,
            delivery_guarantee,
            priority,
            headers?.schedule,
            headers?.due_at,
          ].join(' '),
        )
        return sendResult(env.clock, 'id', null)
      },
      store: (_queue, all) => {
        kept = all
      },
    })
    schedules.restore('jobs', kept)
    return schedules
  }
  return { env, sent, start }
}

const DAY_MS = 86_400_000

it('a paused schedule stays paused when its queue is merged into one that has it too', () => {
  const [source, target] = [house().start(), house().start()]
  for (const schedules of [source, target]) schedules.add('jobs', nightly)
  source.setPaused('jobs', 'nightly', true)
  target.adopt('jobs', source.stored('jobs'))
  expect(target.of('jobs')).toMatchObject([{ paused: true }])
})

describe('a recurring message', () => {
  it('is sent once at each due time of its time zone, until its schedule ends', async () => {
    const { env, sent, start } = house()
    const schedules = start()
    const { due_at } = schedules.add('jobs', nightly)
    const local = new Intl.DateTimeFormat('en-GB', {
      timeZone: 'Europe/Berlin',
      timeStyle: 'medium',
    })
    expect(local.format(new Date(due_at * 1000))).toBe('03:00:00')
    await env.advance(3 * DAY_MS)
    const due = [0, 1, 2].map((day) => new Date(due_at * 1000 + day * DAY_MS).toISOString())
    expect(sent).toEqual(
      due.map((time) => `jobs clean.up {"n":1.0} at_least_once 2 nightly ${time}`),
    )
    expect(schedules.of('jobs')).toMatchObject([
      { name: 'nightly', due_at: due_at + (3 * DAY_MS) / 1000 },
    ])
    expect([schedules.remove('jobs', 'nightly'), schedules.remove('jobs', 'nightly')]).toEqual([
      true,
      false,
    ])
    await env.advance(3 * DAY_MS)
    expect(sent).toHaveLength(3)
  })

  it('is sent once for all times at which no node ran', async () => {
    const { env, sent, start } = house()
    const before = start()
    const { due_at } = before.add('jobs', nightly)
    before.close()
    await env.advance(5.5 * DAY_MS)
    expect(sent).toEqual([])
    start()
    await env.advance(1_000)
    expect(sent).toEqual([expect.stringContaining(new Date(due_at * 1000).toISOString())])
    await env.advance(DAY_MS)
    expect(sent).toHaveLength(2)
  })

  it('comes once on the days when the clocks change', async () => {
    const { env, sent, start } = house()
    const schedules = start()
    const half = { ...nightly, cron: '30 2 * * *' }
    const due = () => sent.splice(0).map((line) => line.split(' ').at(-1))
    await env.advance(Date.parse('2024-03-30T12:00:00Z') - env.clock.wall() * 1000)
    schedules.add('jobs', half)
    await env.advance(2 * DAY_MS)
    expect(due()).toEqual(['2024-03-31T01:00:00.000Z', '2024-04-01T00:30:00.000Z'])
    schedules.remove('jobs', half.name)
    await env.advance(Date.parse('2024-10-26T12:00:00Z') - env.clock.wall() * 1000)
    schedules.add('jobs', half)
    await env.advance(2 * DAY_MS)
    expect(due()).toEqual(['2024-10-27T00:30:00.000Z', '2024-10-28T01:30:00.000Z'])
  })

  const ON_HOUR = ['00:00']
  const EVERY_HALF_HOUR = ['00:00', '00:30']
  it.each([
    ['0 2,14 * * *', ['01:00', '12:00'], ['00:00', '13:00']],
    ['0 1-3 * * *', ['00:00', '01:00'], ['23:00', '00:00', '02:00']],
    ['0,30 2 * * *', ['01:00'], EVERY_HALF_HOUR],
    ['*/30 2 * * *', ['01:00'], EVERY_HALF_HOUR],
    ['0 */30 2 * * *', ['01:00'], EVERY_HALF_HOUR],
    ['0 2-3/2 * * *', ['01:00'], ON_HOUR],
  ])(
    '%s at fixed hours comes once on both nights when the clocks change',
    async (cron, spring, autumn) => {
      const { env, sent, start } = house()
      const schedules = start()
      for (const [evening, times] of [
        ['2027-03-27T22:30:00Z', spring],
        ['2027-10-30T22:30:00Z', autumn],
      ] as const) {
        await env.advance(Date.parse(evening) - env.clock.wall() * 1000)
        schedules.add('jobs', { ...nightly, cron })
        await env.advance(DAY_MS * 0.62)
        schedules.remove('jobs', nightly.name)
        expect(sent.splice(0).map((line) => line.slice(-13, -8))).toEqual(times)
      }
    },
  )

  const HOUR_SECONDS = 3_600
  it.each([
    ['two hours', 2 * HOUR_SECONDS],
    ['a day', 24 * HOUR_SECONDS],
    ['a year', 365 * 24 * HOUR_SECONDS],
  ])('goes on when the clock was %s ahead for a moment', async (_, seconds) => {
    const { env, sent, start } = house()
    const schedules = start()
    schedules.add('jobs', { ...nightly, name: 'tick', cron: '* * * * * *' })
    schedules.add('jobs', { ...nightly, name: 'hourly', cron: '0 * * * *' })
    const count = (name: string) => sent.filter((line) => line.includes(` ${name} `)).length
    await env.advance(2_000)
    env.shiftWall(seconds)
    await env.advance(3_000)
    env.shiftWall(-seconds)
    await env.advance(10_000)
    const before = count('tick')
    await env.advance(60_000)
    expect(count('tick') - before).toBe(60)
    schedules.remove('jobs', 'tick')
    await env.advance(HOUR_SECONDS * 1000)
    // One for the hours that the clock skipped, and the next one at its time.
    expect(count('hourly')).toBe(2)
  })

  it('at a fixed hour is not repeated when the clock is set back by less than three hours', async () => {
    const { env, sent, start } = house()
    const { due_at } = start().add('jobs', nightly)
    await env.advance((due_at - env.clock.wall()) * 1000 + 1_000)
    env.shiftWall(-2 * HOUR_SECONDS)
    await env.advance(12 * HOUR_SECONDS * 1000)
    expect(sent).toHaveLength(1)
    await env.advance(14 * HOUR_SECONDS * 1000)
    expect(sent).toHaveLength(2)
    env.shiftWall(-24 * HOUR_SECONDS)
    await env.advance(24 * HOUR_SECONDS * 1000)
    expect(sent).toHaveLength(3)
  })

  it('that was scheduled by a clock ahead of time goes on after a restart', async () => {
    const { env, sent, start } = house()
    env.shiftWall(365 * 24 * HOUR_SECONDS)
    const before = start()
    before.add('jobs', nightly)
    before.close()
    env.shiftWall(-365 * 24 * HOUR_SECONDS)
    start()
    await env.advance(DAY_MS)
    expect(sent).toHaveLength(1)
  })

  it.each([
    [{ cron: '0 0 30 2 *' }, 'matches no future time'],
    [{ cron: 'every day' }, 'is not a cron expression; write minute, hour'],
    [{ time_zone: 'Mars/Olympus' }, 'the time zone "Mars/Olympus" is unknown'],
    [{ cron: '61/5 * * * *' }, 'is not a cron expression'],
    [{ name: ' ' }, 'a schedule needs a name'],
  ])('is refused with %j', (wrong, why) => {
    const schedules = house().start()
    expect(() => schedules.add('jobs', { ...nightly, ...wrong })).toThrow(why)
    expect(schedules.of('jobs')).toEqual([])
  })
})

describe('a step such as 0/15', () => {
  const FIELDS = [
    [0, 59],
    [0, 59],
    [0, 23],
    [1, 31],
    [1, 12],
    [0, 6],
  ] as const

  it('means every 15th value from 0 to the end of its field', async () => {
    const { env, start } = house()
    const schedules = start()
    const dueOf = (fields: readonly string[]) =>
      schedules.add('jobs', { ...nightly, time_zone: 'UTC', cron: fields.join(' ') }).due_at
    const stepOf = (at: number) => {
      const [min, max] = FIELDS[at] ?? [0, 0]
      return fc.tuple(fc.constant(at), fc.integer({ min, max }), fc.integer({ min: 1, max }))
    }
    const steps = fc.nat(5).chain(stepOf)
    await fc.assert(
      fc.property(steps, fc.boolean(), fc.nat(1e7), ([at, first, step], hasSeconds, seconds) => {
        env.shiftWall(seconds)
        const values: number[] = []
        for (let value = first; value <= (FIELDS[at]?.[1] ?? 0); value += step) values.push(value)
        const withField = (field: string) =>
          ['0', '0', '*', '*', '*', '*'].with(at, field).slice(hasSeconds || at === 0 ? 0 : 1)
        expect(dueOf(withField(`${first}/${step}`))).toBe(dueOf(withField(values.join(','))))
      }),
    )
  })

  it('is stored in a form that croner reads', () => {
    const schedules = house().start()
    const { cron } = schedules.add('jobs', { ...nightly, cron: '0/15 1/2,4 * JAN/3 *' })
    expect(cron).toBe('*/15 1-23/2,4 * JAN-12/3 *')
  })
})

describe('a schedule with an abbreviation as its time zone', () => {
  it('is refused, and a stored one keeps its times', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const dueAt: unknown[] = []
    const schedules = new Schedules({
      env,
      send(_queue, _schedule, { headers }) {
        dueAt.push(headers?.due_at)
        return sendResult(env.clock, 'id', null)
      },
      store() {},
    })
    const british = { ...nightly, cron: '0 9 * * *', time_zone: 'BST' }
    schedules.restore('jobs', [{ ...british, dueMs: Date.parse('2023-11-15T03:00Z') }])
    expect(() => schedules.add('jobs', british)).toThrow(/"BST" is an ambiguous.*Asia\/Dhaka/)

    await env.advance(2 * DAY_MS)

    expect(dueAt).toEqual(['2023-11-15T03:00:00.000Z', '2023-11-16T03:00:00.000Z'])
  })
})

describe('the ticks of a schedule', () => {
  const everySecond = { ...nightly, cron: '* * * * * *' }

  it('are all sent in order and one at a time, although some sends are slow', async () => {
    const delays = fc.array(fc.nat(4_000), { maxLength: 4 })
    await fc.assert(
      fc.property(delays, async (delaysMs) => {
        const env = createVirtualEnv({ seed: 1 })
        // Like the database, this takes only the tick that is due by its own record.
        let recordedMs: number | undefined
        const sentMs: number[] = []
        const schedules = new Schedules({
          env,
          async send(_queue, { dueMs }, _options, nextMs) {
            if (dueMs === recordedMs) {
              const delayMs = delaysMs[sentMs.push(dueMs) - 1] ?? 0
              await new Promise<void>((resolve) => env.timers.after(delayMs, resolve))
              recordedMs = nextMs
            }
            return sendResult(env.clock, 'id', null)
          },
          store() {},
        })
        const firstMs = schedules.add('jobs', everySecond).due_at * 1000
        recordedMs = firstMs
        await env.advance(30_500)
        expect(sentMs).toEqual(Array.from({ length: 30 }, (_, n) => firstMs + n * 1000))
      }),
      { numRuns: sampled(20) },
    )
  })

  it.for([
    [5, 5],
    [60, 1],
  ])('of an outage of %i s become %i messages', async ([seconds = 0, messages]) => {
    const { env, sent, start } = house()
    const before = start()
    before.add('jobs', everySecond)
    before.close()
    await env.advance(seconds * 1000)
    // A program declares its schedules again at each start, which must not drop the due tick.
    start().add('jobs', { ...everySecond, payload: '2' })
    await env.advance(500)
    expect(sent).toHaveLength(messages ?? 0)
  })
})

describe('a message of a schedule that cannot be enqueued', () => {
  it('is logged with what follows it', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const lines: string[] = []
    const scope = { ...env.log, warn: (line: string) => void lines.push(line) }
    const schedules = new Schedules({
      env: { ...env, log: { ...env.log, scope: () => scope } },
      send: () => sendResult(env.clock, 'id', queueRefusal('queue_paused')),
      store() {},
    })
    schedules.add('jobs', nightly)

    await env.advance(DAY_MS)

    expect(lines).toEqual([
      expect.stringMatching(
        /nightly due_at=\S+: it is skipped, and the next one is due at \S+; reason=Queue is paused/,
      ),
    ])
  })
})

describe('a tick', () => {
  const PASSING = [
    'queue_full',
    'queue_closed',
    'node_stopping',
    'storage_failed',
    'send_failed',
    'throws',
    'rejects',
  ] as const
  const answers = fc.array(
    fc.record({
      answer: fc.constantFrom('stored', 'stored', 'key_full', ...PASSING),
      takesMs: fc.constantFrom(0, 300),
      stops: fc.boolean(),
    }),
    { maxLength: 8 },
  )

  it('stays due until it is stored or declined, also if its node stops meanwhile', async () => {
    await fc.assert(
      fc.property(answers, async (script) => {
        const env = createVirtualEnv({ seed: 1 })
        const ended = new Set<number>()
        const left = [...script]
        let kept: readonly StoredSchedule[] = []
        const send = (_queue: string, { dueMs, name }: StoredSchedule) => {
          if (name === 'other') return sendResult(env.clock, 'id')
          const { answer = 'stored', stops = false, takesMs = 0 } = left.shift() ?? {}
          if (stops) env.timers.after(100, restart)
          if (answer === 'throws') throw new Error('no')
          if (answer === 'rejects') return Promise.reject(new Error('no'))
          if (!(PASSING as readonly string[]).includes(answer)) ended.add(dueMs)
          const refusal = answer === 'stored' ? null : { code: answer, text: answer }
          const result = sendResult(env.clock, 'id', refusal)
          if (takesMs === 0) return result
          return new Promise<typeof result>((done) => env.timers.after(takesMs, () => done(result)))
        }
        const store = (_queue: string, all: readonly StoredSchedule[]) => {
          kept = all
        }
        let schedules = new Schedules({ env, send, store })
        function restart(): void {
          schedules.close()
          schedules = new Schedules({ env, send, store })
          schedules.restore('jobs', kept)
        }
        const { due_at: first } = schedules.add('jobs', { ...nightly, cron: '*/2 * * * * *' })
        schedules.add('jobs', { ...nightly, name: 'other', cron: '* * * * * *' })
        await env.advance(first * 1000 - env.clock.wall() * 1000 + 29_000)
        expect([...ended]).toEqual(Array.from({ length: 15 }, (_, at) => (first + 2 * at) * 1000))
      }),
    )
  })
})
