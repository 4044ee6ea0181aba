import { expect, it } from 'vitest'
import { createVirtualEnv, silentLog } from '../../../core/base/index.ts'
import {
  type AlertBackend,
  type Finding,
  readNotifierConfig,
} from '../../../core/telemetry/index.ts'
import { RoundNotifier } from './round-notifier.ts'

const MINUTE_MS = 60_000
const CONFIG = readNotifierConfig({
  channels: [
    { channel_id: 'chat', backend: 'console', send_resolved: true },
    { channel_id: 'pager', backend: 'console', min_severity: 'critical' },
  ],
  routing_rules: [{ rule_id: 'all', target_channels: ['chat'], escalation_policy_id: 'late' }],
  escalation_policies: [{ policy_id: 'late', escalation_levels: { first: ['pager'] } }],
})

function fault(subject: string, severity: Finding['severity'] = 'critical'): Finding {
  return {
    ...{ code: 'queue_full', severity, subject, subjects: [], node: 'worker' },
    ...{ summary: subject, evidence: [], remedy: '', command: '' },
  }
}

function createWorld(seed = 1) {
  const errors: string[] = []
  const scope = {
    ...silentLog.scope('fabric.alerting'),
    error: (text: string) => void errors.push(text),
  }
  const env = createVirtualEnv({ seed, log: { ...silentLog, scope: () => scope } })
  const sent: string[] = []
  const world = {
    channel: 'up' as 'down' | 'silent' | 'up',
    isMuted: false,
    statements: 0,
    retryAfterMs: 0,
  }
  let stored: string | undefined
  const pairs = {
    async read() {
      world.statements++
      return stored === undefined ? [] : [{ key: 'ledger', value: stored }]
    },
    async update(_key: string, change: (before: string | undefined) => string) {
      world.statements += 2
      stored = change(stored)
    },
  }
  const backend: AlertBackend = {
    async send({ alert, channel_id: channel }) {
      if (world.channel === 'silent') await new Promise(() => {})
      const success = world.channel === 'up'
      if (success) sent.push(`${channel} ${alert.severity} ${alert.message}`)
      const failure = { code: 503, message: 'try later', retryAfterMs: world.retryAfterMs }
      return { success, retriable: true, ...(success ? { code: 200, message: null } : failure) }
    },
  }
  /** Each round is that of a new process. */
  function round(findings: readonly Finding[], update = pairs.update, application = 'shop') {
    const deps = { env, backends: { console: backend }, config: CONFIG, application }
    return new RoundNotifier({ ...deps, clusterId: 'oak', sender: 'worker' }).notify({
      ...{ findings, pairs: { ...pairs, update }, deliverForMs: 20_000 },
      muted: async (problems) => (world.isMuted ? problems : []),
    })
  }
  async function holds(minutes: number, ...findings: Finding[]) {
    for (let minute = 0; minute < minutes; minute++)
      await Promise.all([round(findings), round(findings), env.advance(MINUTE_MS)])
  }
  return { env, holds, pairs, round, sent, errors, world }
}

it("logs the channel's error if the round ends before the next retry", async () => {
  const { holds, errors, world } = createWorld()
  Object.assign(world, { channel: 'down', retryAfterMs: 50_000 })
  await holds(1, fault('mails'))
  expect(errors).toEqual([expect.stringContaining('try later')])
})

it('sends an alert, its escalation and its end once, although rounds overlap', async () => {
  const { holds, sent, world } = createWorld()
  await holds(4, fault('mails'))
  expect(sent).toEqual(['chat critical mails'])
  await holds(20, fault('mails'))
  await holds(10)
  expect(sent.slice(1)).toEqual(['pager critical mails', 'chat critical Resolved: mails'])
  world.statements = 0
  await holds(1)
  expect(world.statements).toBe(2)
})

it('takes a problem that recurs within minutes for the same one', async () => {
  const { holds, sent } = createWorld()
  for (const findings of [[fault('mails')], [], [], [fault('mails', 'warning')]])
    await holds(1, ...findings)
  expect(sent).toEqual(['chat critical mails'])
})

it('sends no warning that the next round finds critical, or does not find', async () => {
  const { holds, sent } = createWorld()
  await holds(1, fault('mails', 'warning'), fault('orders', 'warning'), fault('note', 'info'))
  await holds(2, fault('mails'), fault('note', 'info'))
  expect(sent).toEqual(['chat critical mails'])
})

it('sends a lasting warning, and sends again when it becomes critical', async () => {
  const { holds, sent } = createWorld()
  await holds(3, fault('mails', 'warning'))
  await holds(2, fault('mails'))
  expect(sent.toSorted()).toEqual([
    'chat critical mails',
    'chat warning Resolved: mails',
    'chat warning mails',
  ])
})

it.for(['down', 'silent'] as const)('tries a channel that is %s in each round', async (state) => {
  const { holds, sent, world } = createWorld()
  world.channel = state
  await holds(2, fault('mails'))
  world.channel = 'up'
  await holds(2, fault('mails'))
  expect(sent).toEqual(['chat critical mails'])
})

it('takes over the alert of a process that has died while it was sending', async () => {
  const { env, holds, pairs, round, sent } = createWorld()
  void round([fault('mails')], (...given) =>
    pairs.update(...given).then(() => new Promise(() => {})),
  )
  await env.advance(MINUTE_MS)
  await holds(2, fault('mails'))
  expect(sent).toEqual(['chat critical mails'])
})

it('tells each of two applications whose channels have the same id', async () => {
  const { pairs, round, sent } = createWorld()
  for (const application of ['shop', 'blog', 'shop', 'blog'])
    await round([fault('mails')], pairs.update, application)
  expect(sent).toEqual(['chat critical mails', 'chat critical mails'])
})

it('warns of an alert that no rule routes', async () => {
  const { env, pairs } = createWorld()
  const warnings: string[] = []
  const scope = () => ({ ...silentLog, warn: (text: string) => void warnings.push(text) })
  const notifier = new RoundNotifier({
    env: { ...env, log: { ...env.log, scope } },
    config: { ...CONFIG, routing_rules: [] },
    ...{ backends: {}, application: 'shop', clusterId: 'oak', sender: 'worker' },
  })
  const round = { pairs, deliverForMs: 1_000, muted: async () => [] }
  await notifier.notify({ ...round, findings: [fault('mails')] })
  expect(warnings).toEqual([expect.stringContaining('No routing rule')])
})

it('sends nothing while a problem is muted', async () => {
  const { holds, sent, world } = createWorld()
  world.isMuted = true
  await holds(3, fault('mails'))
  expect(sent).toEqual([])
  world.isMuted = false
  await holds(1, fault('mails'))
  expect(sent).toEqual(['chat critical mails'])
})

it.for([1, 2, 3, 4, 5])('lets each alert alternate with its end (seed %i)', async (seed) => {
  const { env, holds, sent, world } = createWorld(seed)
  const names = ['a', 'b', 'c']
  for (let spell = 0; spell < 40; spell++) {
    world.channel = env.random.next() < 0.25 ? 'down' : 'up'
    const present = names.filter(() => env.random.next() < 0.4).map((name) => fault(name))
    await holds(1 + Math.floor(9 * env.random.next()), ...present)
  }
  world.channel = 'up'
  await holds(10)
  for (const name of names) {
    const told = sent.filter((line) => line.startsWith('chat') && line.endsWith(` ${name}`))
    const ends = told.filter((line) => line.includes('Resolved'))
    expect(ends.length).toBeGreaterThan(1)
    expect(told.map((line) => line.includes('Resolved'))).toEqual(ends.flatMap(() => [false, true]))
  }
})
