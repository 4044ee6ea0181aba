import { describe, expect, it } from 'vitest'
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
import { PageClaims, type PageClaimsDeps } from './page-claims.ts'

const finding = (code: string, more: Partial<Finding> = {}): Finding => ({
  ...{ code, severity: 'warning', node: 'a', subject: code, subjects: [], evidence: [] },
  ...{ summary: '', remedy: '', command: '', ...more },
})
const cause = finding('cause', { causes: [faults.storageFailing('a')] })
const effect = finding('effect', { effects: [faults.storageFailing('a')] })

const ALONE = { nodeId: 'a', arbiter: () => 'a', asking: { ask: async () => undefined } }

function createNode(
  rules: RoutingRule[] = [],
  chat: Partial<AlertChannel> = {},
  env = createVirtualEnv({ seed: 1 }),
  place: Omit<PageClaimsDeps, 'clock'> = ALONE,
) {
  const claims = new PageClaims({ clock: env.clock, ...place })
  const [alerts, book] = [new Alerts(env), new ProblemBook(env)]
  const sent: string[] = []
  const world = { isDown: false, hangs: false, isRefused: false, broken: '', isSilenced: false }
  const backend: AlertBackend = {
    async send({ alert, channel_id: channel }) {
      if (world.isRefused || world.broken === channel)
        return { success: false, code: 403, message: null, retriable: false }
      if (world.hangs) await new Promise(() => {})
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
    claims,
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
  return { alerts, book, claims, grouped, holds, sent, world }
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

describe('nodes that see the same problem', () => {
  /** Node `a` is the arbiter at first. Each node has the chat with the given address. */
  function createNodes(
    addresses: Readonly<Record<string, string>> = { a: '', b: '', c: '' },
    rules: RoutingRule[] = [],
  ) {
    const env = createVirtualEnv({ seed: 1 })
    const fabric = { arbiter: 'a', down: new Set<string>() }
    const ask = async (id: string, _: string, claims: never) =>
      fabric.down.has(id) ? undefined : node(id).claims.answers.pageClaims(claims)
    const nodes = new Map(
      Object.entries(addresses).map(([nodeId, address]) => {
        const place = { nodeId, arbiter: () => fabric.arbiter, asking: { ask } as never }
        return [nodeId, createNode(rules, { config: { address } }, env, place)]
      }),
    )
    const node = (id: string) => nodes.get(id) as ReturnType<typeof createNode>
    /** @param ids The nodes that run, in the order in which they look at their alerts. */
    async function hold(seconds: number, ids: string, ...findings: Finding[]) {
      for (let second = 0; second < seconds; second += 5) {
        for (const { book, grouped } of [...ids].map(node)) {
          book.update(findings)
          grouped.review()
          await env.advance(0)
        }
        await env.advance(5_000)
      }
    }
    const sent = () => [...nodes].flatMap(([id, one]) => one.sent.map((text) => `${id}: ${text}`))
    return { fabric, hold, node, sent }
  }

  it('send it once, and once more when it becomes critical', async () => {
    const { hold, sent } = createNodes()
    await hold(20, 'bca', effect)
    await hold(100, 'acb', effect, cause)
    expect(sent()).toEqual(['b: chat effect'])
    await hold(100, 'acb', effect, critical)
    expect(sent()).toEqual(['b: chat effect', 'b: chat cause'])
  })

  it('send two problems, and send to each destination', async () => {
    const { hold, sent } = createNodes({ a: 'team one', b: 'team two', c: 'team one' })
    await hold(20, 'abc', cause)
    await hold(20, 'cba', cause, finding('other'))
    expect(sent()).toEqual(['a: chat cause', 'b: chat cause', 'b: chat other', 'c: chat other'])
  })

  it.each(['isDown', 'hangs', 'isRefused'] as const)(
    'take over within 35 s if the way out %s',
    async (fault) => {
      const { hold, node, sent } = createNodes()
      node('a').world[fault] = true
      await hold(35, 'abc', cause)
      expect(sent()).toEqual(['b: chat cause'])
    },
  )

  it('page only twice if one channel is broken for all of them', async () => {
    const { hold, node, sent } = createNodes(undefined, [clusterRule('more', '', ['pager'])])
    for (const id of 'abc') node(id).world.broken = 'chat'
    await hold(200, 'abc', cause)
    expect(sent()).toEqual(['a: pager cause', 'b: pager cause'])
  })

  it('take over from a node that ends', async () => {
    const { hold, sent } = createNodes()
    await hold(20, 'bac', cause)
    await hold(60, 'ac', cause)
    expect(sent()).toEqual(['a: chat cause', 'b: chat cause'])
  })

  it('do not send it again when the arbiter changes', async () => {
    const { fabric, hold, sent } = createNodes()
    await hold(20, 'bca', cause)
    fabric.arbiter = 'c'
    await hold(60, 'cb', cause)
    expect(sent()).toEqual(['b: chat cause'])
  })

  it('all send without an arbiter, and still send that it gets worse', async () => {
    const { fabric, hold, sent } = createNodes()
    fabric.down.add('a')
    await hold(20, 'bc', cause)
    fabric.down.clear()
    await hold(20, 'bc', cause)
    await hold(20, 'bc', critical)
    expect(sent()).toEqual(['b', 'b', 'c', 'c'].map((id) => `${id}: chat cause`))
  })

  it('send the loss of a node once', async () => {
    const { hold, node, sent } = createNodes()
    const lost = finding('peer_vanished', { alerts: ['lost'] })
    await hold(5, 'abc', lost)
    for (const id of 'cab')
      node(id).alerts.show('d', { ...latency, alert_id: 'lost', metric: 'peer_vanished' })
    await hold(100, 'abc', lost)
    expect(sent()).toEqual([expect.stringContaining('chat peer_vanished')])
  })

  it('send the loss of a node as critical once that makes most work fail', async () => {
    const { hold, node, sent } = createNodes()
    const lost = finding('peer_vanished', { alerts: ['lost'], causes: cause.causes })
    const failing = finding('work_failing', {
      subject: 'GET /',
      ...{ severity: 'critical', effects: effect.effects, work: { kind: 'route', name: 'GET /' } },
    })
    for (const id of 'abc')
      node(id).alerts.show('d', {
        ...latency,
        alert_id: 'lost',
        metric: 'peer_vanished',
        severity: 'error',
      })
    await hold(20, 'abc', lost)
    await hold(100, 'cba', lost, failing)
    expect(sent()).toEqual(['a: chat peer_vanished', 'a: chat peer_vanished'])
    expect(node('a').alerts.live().at(-1)).toMatchObject({
      severity: 'critical',
      message: expect.stringContaining("Most requests for 'GET /' are failing."),
    })
  })

  it('each send their own thresholds', async () => {
    const { hold, node, sent } = createNodes()
    for (const id of 'ac') {
      node(id).alerts.show('latency', latency)
      await hold(90, 'abc')
    }
    expect(sent()).toEqual(['a: chat avg_latency_ms', 'c: chat avg_latency_ms'])
  })

  it('take over a problem that is in an aggregate which has not arrived', async () => {
    const { hold, node, sent } = createNodes({ a: '', b: '' })
    await hold(20, 'ab', cause)
    node('a').world.isDown = true
    await hold(40, 'ab', cause, finding('cause', { subject: 'another' }))
    expect(sent()).toEqual(['a: chat cause', 'b: chat cause'])
  })
})

describe('the alert about a lost node', () => {
  const vanished = {
    ...latency,
    alert_id: 'lost',
    metric: 'peer_vanished',
    severity: 'error',
  } as const
  const lost = finding('peer_vanished', {
    severity: 'critical',
    alerts: ['lost'],
    effects: effect.effects,
  })

  it('keeps the escalation of a critical problem of which it remains', async () => {
    const { alerts, holds, sent } = createNode()
    alerts.show('d', vanished)
    await holds(20, critical, lost)
    await holds(400, lost)
    expect(sent).toEqual(['chat cause', 'pager cause'])
  })

  it('is not left to a milder problem', async () => {
    const { alerts, holds, sent } = createNode()
    await holds(20, cause)
    alerts.show('d', vanished)
    await holds(20, cause, { ...lost, severity: 'warning' })
    expect(sent).toEqual(['chat cause', 'chat peer_vanished'])
  })
})
