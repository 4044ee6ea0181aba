/** The detectors and the notifier together, in virtual time, with a call each minute. */
import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { readAlertingOption } from '../../../src/core/settings/alert-structures.ts'
import type { AlertBackend, NotifierConfig } from '../../../src/core/telemetry/index.ts'
import { WorkerJudge } from '../../../src/node/management/workers/worker-judge.ts'
import { RoundNotifier } from '../../../src/observe/diagnosis/index.ts'
import { connect, workHealth } from '../../../src/postgres.ts'
import { MemoryWorkers, type Runs, rowsOf } from './memory-workers.ts'

const config = readAlertingOption({
  channels: [{ channelId: 'ops', backend: 'console', sendResolved: true }],
  routingRules: [{ ruleId: 'all', targetChannels: ['ops'] }],
}) as NotifierConfig

function createWorld(seed: number) {
  const env = createVirtualEnv({ seed })
  const workers = new MemoryWorkers()
  const sent: string[] = []
  const backend: AlertBackend = {
    async send({ alert }) {
      sent.push(`${alert.severity} ${alert.message}`)
      return { success: true, code: 200, message: null, retriable: false }
    },
  }
  let ledger: string | undefined
  const pairs = {
    read: async () => (ledger === undefined ? [] : [{ key: 'ledger', value: ledger }]),
    async update(_key: string, change: (before: string | undefined) => string) {
      ledger = change(ledger)
    },
  }
  const place = { clusterId: 'oak', application: 'shop' }
  const backends = { console: backend }
  const notifier = new RoundNotifier({ ...place, env, backends, config, sender: 'worker' })
  let judge = new WorkerJudge(env, place)
  /** The host now and then starts a new instance, and its scheduler is up to 20 s late. */
  async function call(runs: Runs): Promise<void> {
    const lateMs = Math.floor(20_000 * env.random.next())
    await env.advance(lateMs)
    if (env.random.next() < 0.02) judge = new WorkerJudge(env, place)
    await workers.call({ started_at: env.clock.wall(), rows: rowsOf(runs) })
    const findings = await judge.refresh(workers)
    await notifier.notify({ findings, pairs, deliverForMs: 20_000, muted: async () => [] })
    await env.advance(60_000 - lateMs)
  }
  return { call, env, sent }
}

it.for([1, 2])('sends nothing on a healthy day (seed %i)', async (seed) => {
  const { call, env, sent } = createWorld(seed)
  const { next } = env.random
  for (let minute = 0; minute < 1_440; minute++) {
    const busyness = Math.max(0, Math.sin((2 * Math.PI * minute) / 1_440))
    const good = Math.floor(next() * (1.1 + 20 * busyness))
    const failedAttempts = Number(good > 0 && next() < 0.03)
    await call({ good, failedAttempts, stepMs: 30 + 30 * next(), waitedMs: 60_000 * next() })
  }
  expect(sent).toEqual([])
})

it('sends one alert for an outage of two hours, and one for its end', async () => {
  const { call, sent } = createWorld(3)
  for (let minute = 0; minute < 180; minute++)
    await call(minute >= 30 && minute < 150 ? { failed: 2 } : { good: 2 })
  expect(sent).toEqual([
    expect.stringMatching(/^critical (?!Resolved).*the account is suspended/),
    expect.stringMatching(/^critical Resolved/),
  ])
})

it('refuses wrong channels at once, and says where', async () => {
  const alerting = { channels: [{ channelId: 'ops', backend: 'slak' }] }
  await expect(connect({ databaseUrl: 'postgres://127.0.0.1:1/shop', alerting })).rejects.toThrow(
    /alerting\.channels\[0\]\.backend/,
  )
})

it('asks only a worker for its health', async () => {
  await expect(workHealth({ work() {} })).rejects.toMatchObject({ name: 'InvalidOptionError' })
})
