import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/problem-fabric.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Silence } from '../../../core/wire/index.ts'
import { Alerts } from '../../../observe/diagnosis/alerts/alerts.ts'
import { mayCover, ProblemBook } from '../../../observe/diagnosis/index.ts'
import { QuietAlerts } from './quiet-alerts.ts'

function createNode() {
  const env = createVirtualEnv({ seed: 1 })
  const alerts = new Alerts(env)
  const silenced = new Set<string>()
  const sent: string[] = []
  const problems = new ProblemBook(env)
  problems.observe((problem) => alerts.showProblem(problem, 'oak'))
  const quiet = new QuietAlerts({
    clock: env.clock,
    alerts,
    problems,
    notifier: { handle: ({ alert, type }) => void sent.push(`${type} ${alert.node_id}`) },
    mayBeSilenced: (alert) =>
      [...silenced].some((id) =>
        mayCover({ subject: 'node', id } as Silence, alert, { nodeId: 'own', clusterId: 'oak' }),
      ),
    isAnySilenced: () => silenced.size > 0,
    isSilenced: ({ node_id: id }) => silenced.has(id ?? ''),
  })
  alerts.subscribe('notifier', (event) => quiet.handle(event))
  env.timers.every(5_000, () => quiet.review())
  function raise(id: string, metric = 'peer_vanished'): string {
    alerts.show(id, {
      ...{ alert_id: id, severity: 'critical', metric, cluster_id: 'oak', node_id: id },
      ...{ current_value: 1, threshold_value: 1, message: `${id} is gone`, since: 0 },
    })
    return id
  }
  return { env, alerts, problems, silenced, sent, quiet, raise }
}

it('an alert about planned work sends no notification, unless it outlasts the silence', async () => {
  const { alerts, env, raise, sent, silenced } = createNode()
  silenced.add('a')
  const over = raise('a')
  await env.advance(60_000)
  alerts.show(over, undefined)
  const lasting = raise('a')
  await env.advance(60_000)
  expect(sent).toEqual(['resolved a'])
  silenced.clear()
  await env.advance(5_000)
  expect(sent).toEqual(['resolved a', 'fired a'])
  alerts.show(lasting, undefined)
  await env.advance(1_000)
  expect(sent).toEqual(['resolved a', 'fired a', 'resolved a'])
})

it('an alert that no silence could cover is sent at once', async () => {
  const { env, raise, sent, silenced } = createNode()
  silenced.add('a')
  raise('b')
  await env.advance(1)
  expect(sent).toEqual(['fired b'])
})

it('an alert whose cause may be the planned work is delayed by a few seconds', async () => {
  const { env, raise, sent, silenced } = createNode()
  silenced.add('a')
  raise('b', 'error_rate_percent')
  await env.advance(4_000)
  expect(sent).toEqual([])
  await env.advance(11_000)
  expect(sent).toEqual(['fired b'])
})

it('an alert that is silenced after it fired is not escalated further', async () => {
  const { env, quiet, raise, sent, silenced } = createNode()
  raise('a')
  await env.advance(1_000)
  silenced.add('a')
  quiet.review()
  await env.advance(20_000)
  expect(sent).toEqual(['fired a', 'acknowledged a'])
})

it.each([
  ['function_failing', 35],
  ['work_failing', 15],
])('the alert about %s waits until the walk can know its origin', async (code, seconds) => {
  const { env, problems, sent } = createNode()
  const since = env.clock.wall()
  await env.advance(4_000)
  problems.update([finding(code, 'a', { since, work: { kind: 'call', name: 'pay' } })])
  await env.advance(1_000 * seconds - 5_000)
  expect(sent).toEqual([])
  await env.advance(1_000)
  expect(sent).toEqual(['fired a'])
})
