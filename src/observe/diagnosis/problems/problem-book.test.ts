import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import { ALERT_LASTING_SECONDS, faults } from '../../../core/telemetry/index.ts'
import type { Problem, Silence } from '../../../core/wire/index.ts'
import { ProblemBook } from './problem-book.ts'

function finding(code: string, subject: string, more: Partial<Finding> = {}): Finding {
  const summary = `${subject} has ${code}.`
  const subjects = [{ kind: 'node', id: subject, text: subject }] as const
  return {
    severity: 'warning',
    code,
    node: subject,
    subject,
    summary,
    subjects,
    evidence: ['seen'],
    remedy: 'Mend it.',
    command: '',
    ...more,
  }
}

const gone = (node: string, more: Partial<Finding> = {}) =>
  finding('peer_vanished', node, {
    severity: 'critical',
    causes: [faults.nodeUnavailable(node)],
    many: 'nodes are gone',
    ...more,
  })
const stuck = finding('queue_unattended', 'orders', {
  node: 'a',
  effects: [faults.nodeUnavailable('b')],
})

it.each([
  [true, ['work_failing']],
  [false, []],
])('keeps a minor cause after its consequence only if it is held: %s', (isHeld, codes) => {
  const { book } = setUp()
  const cause = finding('work_failing', 'b', { minor: true, isHeld, causes: stuck.effects })
  book.update([cause])
  expect(book.present()).toEqual([])
  book.update([cause, { ...stuck, code: 'alert_active' }])
  book.update([cause])
  expect(book.present().map(({ code }) => code)).toEqual(codes)
})

it.each([
  [[], 0],
  [[gone('c')], 15],
])('lists an alert beside %j only after it has had %i s to join that', async (others, seconds) => {
  const { book, env } = setUp()
  const alert = finding('alert_active', 'a', { since: env.clock.wall() - ALERT_LASTING_SECONDS })
  const waited: number[] = []
  for (let second = 0; second < 20; second++) {
    book.update([alert, ...others])
    if (book.present().length === others.length) waited.push(second)
    await env.advance(1_000)
  }
  expect(waited).toHaveLength(seconds)
})

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const book = new ProblemBook(env)
  const heard: Problem[] = []
  book.observe((problem) => heard.push(problem))
  return {
    env,
    book,
    heard,
    /** What holds from now on, for so many seconds. */
    async holds(seconds: number, ...findings: readonly Finding[]) {
      for (let second = 0; second < seconds; second += 5) {
        book.update(findings)
        await env.advance(5_000)
      }
    },
  }
}
const brief = (problems: readonly Problem[]) =>
  problems.map(({ code, subjects }) => `${code} ${subjects[0]?.id}`)

describe('the problems of a fabric', () => {
  it('remember their worst severity when they ease before they end', async () => {
    const { book, holds } = setUp()
    await holds(10, gone('b'))
    await holds(20, gone('b', { severity: 'warning' }))
    await holds(5)
    expect(book.past()).toMatchObject([{ severity: 'warning', worst_severity: 'critical' }])
  })

  it('have one id from their beginning to their end, and are history then', async () => {
    const { book, env, holds } = setUp()
    const began = env.clock.wall()
    await holds(60, gone('b'))
    const [problem] = book.present()
    expect(problem).toMatchObject({
      code: 'peer_vanished',
      since: began,
      last_at: began + 55,
      until: null,
      nodes: ['b'],
      nodes_count: 1,
    })
    await holds(5)
    expect(book.present()).toEqual([])
    expect(book.past()).toMatchObject([{ id: problem?.id, since: began, until: began + 60 }])
    expect(book.find(problem?.id ?? '')).toMatchObject({ until: began + 60 })
    expect(book.health()).toMatchObject({
      status: 'healthy',
      since: began + 60,
      known_since: began,
      last_problem: { id: problem?.id },
    })
  })

  it('are one when they flicker, and another one when they come back later', async () => {
    const { book, holds } = setUp()
    for (let time = 0; time < 4; time++) {
      await holds(10, gone('b'))
      await holds(60)
    }
    expect(book.past()).toHaveLength(1)
    await holds(600)
    await holds(5, gone('b'))
    const ids = [...book.present(), ...book.past()].map(({ id }) => id)
    expect(new Set(ids).size).toBe(2)
  })

  it('have lasted since they were there again, if they were over for a while', async () => {
    const { book, env, holds } = setUp()
    await holds(20, stuck)
    await holds(10)
    const begun = env.clock.wall() - 30
    await holds(20, stuck)
    expect(book.present()).toMatchObject([{ since: begun }])
    await holds(60)
    const again = env.clock.wall()
    await holds(20, stuck)
    expect(book.present()).toMatchObject([{ since: again }])
  })

  it('are another one when they are known to have begun after the end of the first', async () => {
    const { book, env, holds } = setUp()
    await holds(10, gone('b', { since: env.clock.wall() }))
    await holds(60)
    const began = env.clock.wall()
    await holds(10, gone('b', { since: began }))
    expect(book.present()).toMatchObject([{ since: began }])
    expect(book.past()).toHaveLength(1)
  })

  it('have what they bring about below them, with what it names', async () => {
    const { book, holds, heard } = setUp()
    await holds(10, stuck)
    const [effect] = book.present()
    await holds(10, stuck, gone('b'))
    expect(brief(book.present())).toEqual(['peer_vanished b'])
    expect(book.present()[0]).toMatchObject({
      evidence: ['seen'],
      consequences: [
        {
          code: 'queue_unattended',
          summary: 'orders has queue_unattended.',
          subjects: [{ id: 'orders' }],
        },
      ],
    })
    // Neither present nor past: its id leads to its cause.
    expect(book.past()).toEqual([])
    expect(book.find(effect?.id ?? '')?.code).toBe('peer_vanished')
    expect(heard.findLast(({ id }) => id === effect?.id)?.until).not.toBeNull()
    await holds(5, stuck)
    expect(book.present()).toMatchObject([{ id: effect?.id, since: effect?.since, until: null }])
  })

  it('are one with a count where many nodes have the same', async () => {
    const { book, holds } = setUp()
    const nodes = Array.from({ length: 300 }, (_, index) => `n${String(index).padStart(3, '0')}`)
    await holds(5, gone('n007'))
    const [alone] = book.present()
    await holds(5, ...nodes.map((node) => gone(node)))
    expect(book.present()).toMatchObject([
      { nodes_count: 300, summary: '300 nodes are gone: n000, n001, n002 and 297 more.' },
    ])
    expect(book.present()[0]?.nodes).toHaveLength(100)
    expect(book.find(alone?.id ?? '')?.nodes_count).toBe(300)
    await holds(5, gone('n007'))
    expect(book.present()).toMatchObject([{ id: alone?.id }])
  })

  it('are found by the id that another node gave them', async () => {
    const first = setUp()
    const second = setUp()
    await first.holds(5, gone('b'))
    await second.env.advance(20_000)
    await second.holds(5, gone('c'), gone('b'))
    const [id = ''] = first.book.present().map((problem) => problem.id)
    expect(second.book.present().map((problem) => problem.id)).not.toContain(id)
    expect(second.book.find(id)).toMatchObject({ subjects: [{ id: 'b' }] })
    expect(second.book.find('peer_vanished-x')).toBeUndefined()
  })

  it('are found by a much older id, only if they were there at the first look', async () => {
    const first = setUp()
    await first.holds(5, gone('b'), gone('c'))
    const env = first.env
    await env.advance(3_600_000)
    const later = new ProblemBook(env)
    later.restore([{ ...(first.book.present()[0] as Problem), id: 'other-1-1' }])
    later.update([gone('b')])
    await env.advance(60_000)
    later.update([gone('b'), gone('c')])
    const found = first.book.present().map(({ id }) => later.find(id)?.subjects[0]?.id)
    expect(found.toSorted()).toEqual(['b', undefined])
  })

  it('stay acknowledged by who did it first, until they get worse or come back', async () => {
    const { book, holds } = setUp()
    const mild = gone('b', { severity: 'warning', alerts: ['a1'] })
    await holds(5, mild)
    const [id = ''] = book.present().map((problem) => problem.id)
    expect(book.acknowledge(id, 'ada')).toMatchObject({ acknowledged: { by: 'ada' } })
    expect(book.acknowledge(id, 'bob')).toMatchObject({ acknowledged: { by: 'ada' } })
    expect(book.alertsOf(id)).toEqual(['a1'])
    await holds(5, mild)
    expect(book.present()).toMatchObject([{ acknowledged: { by: 'ada' } }])
    await holds(5, gone('b'))
    expect(book.present()).toMatchObject([{ acknowledged: null }])
    await holds(5)
    expect(book.acknowledge(id, 'ada')).toBeUndefined()
  })

  it('are acknowledged until a given end, which somebody can change', async () => {
    const { book, env, holds } = setUp()
    await holds(5, gone('b'))
    const [id = ''] = book.present().map((problem) => problem.id)
    const until = env.clock.wall() + 60
    book.acknowledge(id, 'ada', { until })
    expect(book.acknowledge(id, 'bob')).toMatchObject({ acknowledged: { by: 'ada', until } })
    book.acknowledge(id, 'bob', { until: until + 60, note: 'new disk' })
    await holds(65, gone('b'))
    expect(book.unattended()).toEqual([])
    expect(book.present()).toMatchObject([{ acknowledged: { by: 'bob', note: 'new disk' } }])
    await holds(60, gone('b'))
    expect(book.unattended()).toEqual([id])
    expect(book.withdraw(id)).toMatchObject({ acknowledged: null })
    expect(book.unattended()).toEqual([])
  })

  it('are acknowledged as somebody said last, at whichever node and however soon after another', async () => {
    const said = [
      ['ada', undefined],
      [null, undefined],
      ['bob', undefined],
      ['bob', 'new disk'],
    ] as const
    const nodes = [setUp(), setUp(), setUp()] as const
    /** Each hears what another node suspects, with the time that the answer took. */
    async function exchange() {
      for (const [to, { book, holds }] of nodes.entries()) {
        const { book: other } = nodes[(to + 1) % nodes.length] ?? nodes[0]
        const { acknowledged, withdrawnAt, ...plain } = other.marked(gone('b'))
        await holds(5, {
          ...plain,
          ...(acknowledged && { acknowledged: { ...acknowledged, at: acknowledged.at + 0.2 } }),
          ...(withdrawnAt && { withdrawnAt: withdrawnAt + 0.2 }),
        })
        expect(book.present()).toHaveLength(1)
      }
    }
    await exchange()
    for (const [at, [by, note]] of said.entries()) {
      const { book } = nodes[at % nodes.length] ?? nodes[0]
      const [id = ''] = book.present().map((problem) => problem.id)
      if (by === null) book.withdraw(id)
      else book.acknowledge(id, by, note === undefined ? {} : { note })
      for (let round = 0; round < nodes.length; round++) await exchange()
      for (const one of nodes) {
        const [{ acknowledged } = { acknowledged: undefined }] = one.book.present()
        expect([acknowledged?.by ?? null, acknowledged?.note]).toEqual([by, note])
      }
    }
    const times = () => nodes.map(({ book }) => book.present()[0]?.acknowledged?.at)
    const before = times()
    for (let round = 0; round < 100; round++) await exchange()
    expect(times()).toEqual(before)
  })

  it('are marked while they belong to planned work, and whoever follows them hears of it', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const silence: Silence = {
      ...{ subject: 'node', id: 'b', by: 'eve' },
      ...{ reason: 'new disk', at: 0, until: 1 },
    }
    let isPlanned = false
    const book = new ProblemBook(env, () => (isPlanned ? silence : undefined))
    const heard: (string | undefined)[] = []
    book.observe(({ silenced }) => heard.push(silenced?.reason))
    book.update([gone('b')])
    isPlanned = true
    book.markSilenced()
    expect(book.present()).toMatchObject([{ silenced: silence }])
    isPlanned = false
    book.update([gone('b')])
    expect(heard).toEqual([undefined, 'new disk', undefined])
  })

  it('do not include an alert whose cause is over, while its figure still looks back', async () => {
    const { book, env, holds } = setUp()
    const rate = (lastAt: number) =>
      finding('alert_active', 'errors', {
        ...{ severity: 'critical', effects: [faults.nodeUnavailable('b')], seenAt: [lastAt] },
      })
    await holds(20, gone('b'), rate(env.clock.wall()))
    expect(book.present()).toMatchObject([{ code: 'peer_vanished', consequences: [{}] }])
    const endedAt = env.clock.wall()
    await holds(10, rate(endedAt))
    expect(book.present()).toEqual([])
    // Calls go on to fail: that has another cause.
    await holds(5, rate(endedAt + 15))
    expect(brief(book.present())).toEqual(['alert_active errors'])
  })

  it.for([
    ['do not begin with failures that are detected only after their cause has ended', 'b', 0, []],
    ['include such failures if they go on', 'b', 30, ['work_failing a']],
    ['include such failures if they have another cause', 'c', 0, ['work_failing a']],
  ] as const)('%s', async ([, place, laterSeconds, expected]) => {
    const { book, env, heard, holds } = setUp()
    const since = env.clock.wall()
    await holds(20, gone('b', { since }))
    const seenAt = [since + 10, env.clock.wall() + laterSeconds]
    await holds(10 + laterSeconds)
    const parts = [{ of: 'nodes', effect: faults.nodeUnavailable(place), share: 1, isJoint: true }]
    await holds(30, finding('work_failing', 'a', { since, seenAt, parts }))
    expect(brief(book.present())).toEqual(expected)
    expect([...new Set(brief(heard))]).toEqual(['peer_vanished b', ...expected])
  })

  it.for([
    ['that outlasts its cause', [stuck]],
    ['that is seen only after its cause', []],
  ] as const)('do not begin with a consequence %s, unless it stays', async ([, meanwhile]) => {
    const { book, heard, holds } = setUp()
    await holds(20, gone('b'), ...meanwhile)
    await holds(10, stuck)
    expect([...new Set(brief(heard))]).toEqual(['peer_vanished b'])
    await holds(5, stuck)
    expect(brief(book.present())).toEqual(['queue_unattended orders'])
  })

  it('do not include an alert of a node that was cut off on what failed there meanwhile', async () => {
    const { book, env, holds } = setUp()
    const rate = (lastAt: number) =>
      finding('alert_active', 'errors', { node: 'b', severity: 'critical', seenAt: [lastAt] })
    await holds(20, gone('b', { refutedBy: ['b'] }))
    const returnedAt = env.clock.wall()
    await holds(10, rate(returnedAt))
    expect(book.present()).toEqual([])
    await holds(5, rate(returnedAt + 15))
    expect(brief(book.present())).toEqual(['alert_active errors'])
  })

  it('are reported when they begin, change or end, and their sentences twice a minute', async () => {
    const { holds, heard } = setUp()
    for (let second = 0; second < 60; second += 5)
      await holds(5, gone('b', { summary: `Gone for ${second} s.` }))
    expect(heard.map(({ summary }) => summary)).toEqual(['Gone for 0 s.', 'Gone for 30 s.'])
    await holds(5, gone('b', { severity: 'warning' }))
    await holds(5)
    expect(heard.slice(2).map(({ severity, until }) => [severity, until !== null])).toEqual([
      ['warning', false],
      ['warning', true],
    ])
  })

  it('are still there after a restart of the node, and end when they did not last', async () => {
    const before = setUp()
    await before.holds(20, gone('b'), gone('c'))
    const stored = JSON.parse(JSON.stringify(before.book.present())) as Problem[]
    const { book, env, holds } = setUp()
    await env.advance(40_000)
    book.restore(stored)
    await holds(5, gone('c'))
    expect(book.present()).toMatchObject([{ id: stored[1]?.id, since: stored[1]?.since }])
    expect(book.past()).toMatchObject([{ id: stored[0]?.id, until: stored[0]?.last_at }])
    expect(book.health().known_since).toBe(stored[0]?.since)
  })

  it('are remembered for 30 days, in bounded numbers', async () => {
    const { book, env, holds } = setUp()
    for (let time = 0; time < 1_100; time++) {
      book.update([gone(`n${time}`)])
      await env.advance(10)
    }
    await holds(5)
    expect(book.past()).toHaveLength(1_000)
    await env.advance(29 * 86_400_000)
    book.update([])
    expect(book.past()).not.toEqual([])
    await env.advance(86_400_000)
    await holds(5)
    expect(book.past()).toEqual([])
  })
})

it('states the start of a problem in its evidence, even if a later report has another', async () => {
  const { book, env, holds } = setUp()
  const since = env.clock.wall()
  const line = (at: number) =>
    `this began at ${new Date(1000 * at).toISOString().slice(11, 19)} UTC; 9 are affected`
  for (const at of [since, since + 20])
    await holds(30, finding('work_failing', 'pay', { since: at, evidence: [line(at)] }))
  expect(book.present()).toMatchObject([{ since, evidence: [line(since)] }])
})

it.for([
  ['goes on after the last stall', 3, 20],
  ['outgrows stalls that go on', 1_000, 20_000],
] as const)('lists a slowdown without a gap if it %s', async ([, stallsMax, laterDelayMs]) => {
  const { book, env, holds } = setUp()
  const since = env.clock.wall()
  const lists: string[] = []
  for (let interval = 3; interval < 12; interval++) {
    const ends = Array.from({ length: interval }, (_, no) => since + 10 * (no + 1))
    await env.advance(1000 * (since + 10 * interval - env.clock.wall()))
    const stalls = finding('cpu_starved', 'a', {
      ...{ minor: true, causes: [faults.loopStalled('a')], explainsMs: 3_000 },
      acted: ends.slice(0, stallsMax).map((end) => ({ from: end - 3, until: end - 2 })),
    })
    const slow = finding('work_slower', 'mails', {
      ...{ since, seenAt: ends.slice(-4), delayMs: interval < 5 ? 20 : laterDelayMs },
      parts: [{ effect: faults.loopStalled('a'), share: 1 }],
    })
    await holds(10, stalls, slow)
    lists.push(brief(book.present()).join())
  }
  expect([...new Set(lists)]).toEqual(['cpu_starved a', 'work_slower mails'])
})
