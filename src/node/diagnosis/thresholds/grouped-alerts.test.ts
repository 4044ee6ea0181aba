import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import {
  type AlertBackend,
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

function createNode(...rules: RoutingRule[]) {
  const env = createVirtualEnv({ seed: 1 })
  const [alerts, book] = [new Alerts(env), new ProblemBook(env)]
  const sent: string[] = []
  const backend: AlertBackend = {
    async send({ alert, channel_id: channel }) {
      sent.push(`${channel} ${alert.metric_name}`)
      return { success: true, code: 200, message: null, retriable: false }
    },
  }
  const notifier = new Notifier(
    env,
    { console: backend },
    {
      channels: [consoleChannel('chat'), consoleChannel('pager')],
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
  const grouped = new GroupedAlerts({ clock: env.clock, alerts, notifier, problems: book })
  book.observe((problem) => alerts.showProblem(problem, 'oak'))
  alerts.subscribe('notifier', (event) => grouped.handle(event))
  async function holds(seconds: number, ...findings: Finding[]) {
    for (let second = 0; second < seconds; second += 5) {
      book.update(findings)
      grouped.review()
      await env.advance(5_000)
    }
  }
  return { alerts, book, holds, sent }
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
  const { holds, sent } = createNode({ ...clusterRule('more', '', ['pager']), conditions })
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
