import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createLog } from '../../../core/telemetry/index.ts'
import { LogSwitches } from '../common/log-switches.ts'
import { OwnLog, type PageQuestion } from './own-log.ts'

const ADA = { name: 'ada', address: '127.0.0.1' }
const ALL: PageQuestion = {
  scopes: [],
  level: undefined,
  text: undefined,
  limit: 1_000,
  after: undefined,
  follower: undefined,
}

function logging() {
  const env = createVirtualEnv({ seed: 1 })
  const log = createLog({ clock: env.clock, level: 'INFO', debugScopes: [], sink: () => {} })
  const own = new OwnLog({ env, log, audit: { record: async () => '' }, monitoringUrl: () => null })
  const page = (question: Partial<PageQuestion>) => own.page({ ...ALL, ...question }, ADA, 'switch')
  const follow = (follower: string, ...scopes: string[]) => page({ follower, scopes }).lease
  const on = () => ['goodbye', 'tasks'].filter((scope) => log.root.scope(scope).debugOn)
  return { env, follow, log, on, page }
}

it('keeps a scope on until 15 seconds after its last follower has asked', async () => {
  const { env, follow, on } = logging()
  follow('killed', 'goodbye', 'tasks')
  follow('alive', 'tasks')
  await env.advance(14_000)
  expect(follow('alive', 'tasks')).toBe('renewed')
  expect(on()).toEqual(['goodbye', 'tasks'])
  await env.advance(2_000)
  expect(on()).toEqual(['tasks'])
  follow('alive')
  expect(on()).toEqual([])
})

it("keeps a lease and an operator's changes apart", async () => {
  const { env, follow, log, on } = logging()
  const switches = new LogSwitches(log, env)
  follow('one', 'tasks')
  switches.changeFor(1_000, { debugScopes: ['goodbye'] })
  expect(on()).toEqual(['goodbye', 'tasks'])
  await env.advance(1_000)
  expect([on(), switches.lasting.debugScopes]).toEqual([['tasks'], []])
  switches.change({ debugScopes: ['tasks'] })
  follow('one')
  expect(on()).toEqual(['tasks'])
})

it('grants 50 leases, and another when one has ended', async () => {
  const { env, follow } = logging()
  for (let n = 0; n < 50; n++) {
    expect(follow(`${n}`, 'tasks')).toBe('started')
    for (let earlier = 0; earlier < n; earlier++) follow(`${earlier}`, 'tasks')
    await env.advance(2_000)
  }
  expect([follow('late', 'tasks'), follow('0', 'tasks')]).toEqual(['full', 'renewed'])
  follow('0')
  expect(follow('late', 'tasks')).toBe('started')
})

it('starts at most 30 leases at once, so that they cannot flood the audit log', () => {
  const { follow } = logging()
  const leases = Array.from({ length: 100 }, (_, n) => follow('one', n % 2 ? 'tasks' : 'goodbye'))
  expect(leases.filter((lease) => lease === 'started')).toHaveLength(30)
})

it.each([1, 5_000])('returns or counts each line of %i characters exactly once', (length) => {
  const { log, page } = logging()
  let after = page({}).cursor
  for (const count of [3, 0, 1_000, 1_001, 1, 1_500]) {
    for (let n = 0; n < count; n++) log.root.info(`${n}`.padEnd(length))
    const { cursor, lines, lost, omitted } = page({ after, limit: 700 })
    expect(lost + omitted + lines.length).toBe(count)
    expect(Number(lines[0]?.message ?? 0)).toBe(lost + omitted)
    after = cursor
  }
})

it('follows a diagnostic channel', () => {
  const { follow, log, page } = logging()
  follow('one', 'peer_dial')
  log.always('INFO', 'server', 'dialled')
  expect(log.channelOn('peer_dial')).toBe(true)
  expect(page({ scopes: ['peer_dial'] })).toMatchObject({ scopes_on: true, lines: [{}] })
})
