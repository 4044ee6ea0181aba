import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import {
  type AlertBackend,
  type AlertChannel,
  clusterRule,
  consoleChannel,
  type Finding,
  faults,
  type RoutingRule,
} from '../../../core/telemetry/index.ts'
import { Alerts, Notifier, ProblemBook } from '../../../observe/diagnosis/index.ts'
import { GroupedAlerts } from './grouped-alerts.ts'

const finding = (code: string, more: Partial<Finding> = {}): Finding => ({
  ...{ code, severity: 'warning', node: 'a', subject: code, subjects: [], evidence: [] },
  ...{ summary: '', remedy: '', command: '', ...more },
})
const cause = finding('cause', { causes: [faults.storageFailing('a')] })
const effect = finding('effect', { effects: [faults.storageFailing('a')] })

function createNode(rules: RoutingRule[] = [], chat: Partial<AlertChannel> = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const [alerts, book] = [new Alerts(env), new ProblemBook(env)]
  const sent: string[] = []
  const world = { isDown: false, isSilenced: false }
  const backend: AlertBackend = {
    async send({ alert, channel_id: channel }) {
      if (world.isDown) return { success: false, code: 503, message: null, retriable: true }
      sent.push(`${channel} ${alert.metric_name}${alert.resolved ? ' ended' : ''}`)
      return { success: true, code: 200, message: null, retriable: false }
    },
  }
  const notifier = new Notifier(
    env,
    { console: backend },
    {
      channels: [{ ...consoleChannel('chat'), ...chat }, consoleChannel('pager')],
      routing_rules: [clusterRule('all', '', ['chat'], 'late'), ...rules],
      escalation_policies: [
        {
          policy_id: 'late',
          name: '',
          enabled: true,
          default_channels: [],
          escalation_levels: { first: ['pager'] },
        },
      ],
    },
  )
  const grouped = new GroupedAlerts({
    clock: env.clock,
    alerts,
    notifier,
    problems: book,
    isSilenced: () => world.isSilenced,
  })
  book.observe((problem) => alerts.showProblem(problem, 'oak'))
  alerts.subscribe('notifier', (event) => grouped.handle(event))
  async function holds(seconds: number, ...findings: Finding[]) {
    for (let second = 0; second < seconds; second += 5) {
      book.update(findings)
      grouped.review()
      await env.advance(5_000)
    }
  }
  return { alerts, book, holds, sent, world }
}

it('sends an effect and its later cause as one, which escalates once', async () => {
  const { holds, sent } = createNode()
  await holds(20, effect)
  await holds(20, effect, cause)
  await holds(400, effect)
  expect(sent).toEqual(['chat effect', 'pager effect'])
})

it('stops escalating when the cause is acknowledged, and sends it if that is withdrawn', async () => {
  const { book, holds, sent } = createNode()
  await holds(20, effect)
  await holds(20, effect, cause)
  const id = book.present()[0]?.id ?? ''
  book.acknowledge(id, 'ada')
  await holds(400, effect, cause)
  book.withdraw(id)
  await holds(20, effect, cause)
  expect(sent).toEqual(['chat effect', 'chat cause'])
})

it('neither sends nor escalates a milder state, but sends a relapse', async () => {
  const { holds, sent } = createNode()
  await holds(20, { ...cause, severity: 'critical' })
  await holds(400, cause)
  expect(sent).toEqual(['chat cause'])
  await holds(20, { ...cause, severity: 'critical' })
  expect(sent).toEqual(['chat cause', 'chat cause'])
})

it('sends a consequence that turns out to be a problem of its own', async () => {
  const { holds, sent } = createNode()
  await holds(20, effect, cause)
  await holds(40, finding('effect'), cause)
  expect(sent).toEqual(['chat cause', 'chat effect'])
})

it('sends a cause that has a further channel', async () => {
  const conditions = { metric_name: 'cause' }
  const { holds, sent } = createNode([{ ...clusterRule('more', '', ['pager']), conditions }])
  await holds(20, effect)
  await holds(20, effect, cause)
  expect(sent).toContain('pager cause')
})

it('sends an unexplained threshold after a minute, although its severity keeps changing', async () => {
  const { alerts, holds, sent } = createNode()
  for (const severity of ['warning', 'error', 'warning'] as const) {
    expect(sent).toEqual([])
    alerts.show('errors', {
      ...{ alert_id: severity, severity, metric: 'error_rate_percent', cluster_id: 'oak' },
      ...{ node_id: null, current_value: 9, threshold_value: 1, message: '', since: 0 },
    })
    await holds(25)
  }
  expect(sent).toEqual(['chat error_rate_percent'])
})

const critical: Finding = { ...cause, severity: 'critical' }
const explaining: Finding = { ...cause, alerts: ['latency'] }
const latency = {
  ...({ alert_id: 'latency', severity: 'critical', metric: 'avg_latency_ms' } as const),
  ...{ cluster_id: 'oak', node_id: null, current_value: 9, threshold_value: 1 },
  ...{ message: '', since: 0 },
}

it('sends a threshold that stays crossed long after the problem that explained it', async () => {
  const { alerts, holds, sent } = createNode()
  alerts.show('latency', latency)
  await holds(90, explaining)
  await holds(300)
  expect(sent).toEqual(['chat cause'])
  await holds(90)
  expect(sent).toEqual(['chat cause', 'chat avg_latency_ms'])
})

it('sends a threshold whose problem is too mild for every channel', async () => {
  const { alerts, holds, sent } = createNode([], { min_severity: 'critical' })
  alerts.show('latency', latency)
  await holds(90, explaining)
  expect(sent).toEqual(['chat avg_latency_ms'])
})

it('sends a milder state if the first notification could not be delivered', async () => {
  const { holds, sent, world } = createNode()
  world.isDown = true
  await holds(40, critical)
  world.isDown = false
  await holds(120, cause)
  expect(sent).toEqual(['chat cause'])
})

it('sends a cause if the rate limit has dropped its effect', async () => {
  const { holds, sent } = createNode([], { rate_limit_per_minute: 1 })
  await holds(10, finding('other'))
  await holds(90, effect)
  await holds(20, effect, cause)
  expect(sent).toEqual(['chat other', 'chat cause'])
})

it('ends an incident before its relapse, which would otherwise join it unnoticed', async () => {
  const { holds, sent } = createNode([], { send_resolved: true })
  for (const state of [critical, cause, critical]) await holds(60, state)
  expect(sent).toEqual(['chat cause', 'chat cause ended', 'chat cause'])
})

it('stops escalating when the cause turns out to be planned work', async () => {
  const { holds, sent, world } = createNode()
  await holds(20, effect)
  world.isSilenced = true
  await holds(400, effect, cause)
  expect(sent).toEqual(['chat effect'])
})
