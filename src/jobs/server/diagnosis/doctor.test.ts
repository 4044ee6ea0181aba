import { describe, expect, it } from 'vitest'
import type { Examination } from '../../../core/telemetry/index.ts'
import { faults } from '../../../core/telemetry/index.ts'
import type { QueueFacts } from '../front/counts/fact-types.ts'
import { DAILY_SECONDS, START_SECONDS } from './absences.ts'
import { type QueueNodeFacts, queueDoctor } from './doctor.ts'

const orders: QueueFacts = {
  name: 'orders',
  waiting: 3,
  waiting_max: 10,
  in_flight: 0,
  dead_letters: 2,
  consumers: 0,
  idle_seconds: 60,
  refused: 0,
}

const MAILER = 'consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J/mailer/4711@host-3'
const hanging = {
  consumers: 0,
  in_flight: 4,
  dead_letters: 0,
  blocked: {
    seconds: 720,
    allowed_seconds: 30,
    consumers: [{ consumer: MAILER, node: 'a', address: '10.0.0.7', in_flight: 4, seconds: 725 }],
  },
}
const failing = {
  consumers: 1,
  waiting: 0,
  dead_letters: 95,
  failing: {
    ...{ seconds: 720, latest_seconds: 2, messages: 95, acknowledged: 0 },
    errors: [{ error: 'SMTP 550 mailbox unavailable', count: 95 }],
  },
  deaths: [{ reason: 'SMTP 550 mailbox unavailable', count: 95, last_at: 1, lately: 95 }],
}

/** Each differs from a queue whose consumer is gone. */
const CASES: Readonly<
  Record<string, { readonly queue: Partial<QueueFacts>; readonly finds: readonly string[] }>
> = {
  'a queue without a consumer, with messages that wait and dead ones': {
    queue: {},
    finds: ['warning queue_unattended a orders'],
  },
  'a queue whose messages wait for a consumer that comes later': {
    queue: { dead_letters: 0 },
    finds: [],
  },
  'a queue with dead letters, between two calls of a serverless worker': {
    queue: { has_called_worker: true },
    finds: [],
  },
  'a queue with dead letters and a consumer': { queue: { consumers: 1 }, finds: [] },
  'a queue with dead letters and a consumer that asks again and again': {
    queue: { idle_seconds: 1 },
    finds: [],
  },
  'a workflow whose runs have stopped failing': {
    queue: {
      ...failing,
      name: 'workflow.pay',
      deaths: [],
      failing: { ...failing.failing, latest_seconds: 400 },
    },
    finds: ['info runs_failed a workflow.pay'],
  },
  'an hourly workflow of which every run fails': {
    queue: {
      ...failing,
      name: 'workflow.pay',
      deaths: [],
      failing: { ...failing.failing, messages: 3, seconds: 9_000, latest_seconds: 1_800 },
    },
    finds: ['critical queue_failing a workflow.pay'],
  },
  'a queue that somebody has paused': { queue: { paused: true }, finds: [] },
  'a queue whose last consumer is gone': {
    queue: {
      dead_letters: 0,
      unattended_seconds: 12,
      lost_consumers: [{ consumer: 'billing', node: 'b', last_at: 1 }],
    },
    finds: ['critical queue_unattended a orders'],
  },
  'a queue whose last consumer was there a moment ago': {
    queue: {
      dead_letters: 0,
      unattended_seconds: 5,
      lost_consumers: [{ consumer: 'billing', node: 'b', last_at: 1 }],
    },
    finds: [],
  },
  'a queue whose consumer hangs': {
    queue: hanging,
    finds: ['critical queue_unacknowledged a orders'],
  },
  'a queue whose consumers took messages a moment ago': {
    queue: { ...hanging, blocked: { ...hanging.blocked, seconds: 45 } },
    finds: [],
  },
  'a queue whose jobs take ten minutes': {
    queue: { ...hanging, blocked: { ...hanging.blocked, allowed_seconds: 900 } },
    finds: [],
  },
  'a queue of which every message fails': {
    queue: failing,
    finds: ['critical queue_failing a orders'],
  },
  'a queue of which every message has failed for a moment': {
    queue: { ...failing, failing: { ...failing.failing, seconds: 3 } },
    finds: [],
  },
  'a queue whose dead letters were put back and handled': {
    queue: {
      ...failing,
      ...{ dead_letters: 0, deaths: [], failing: { ...failing.failing, latest_seconds: 61 } },
    },
    finds: [],
  },
  'a queue that never had a consumer': {
    queue: { dead_letters: 0, delivered: 0, unattended_seconds: 70, grace_seconds: START_SECONDS },
    finds: ['warning queue_unattended a orders'],
  },
  'a queue whose consumer has not come for more than a day': {
    queue: {
      dead_letters: 0,
      delivered: 40,
      unattended_seconds: 100_000,
      grace_seconds: DAILY_SECONDS,
    },
    finds: ['warning queue_unattended a orders'],
  },
  'a queue of which it is not known whether it had a consumer': {
    queue: { dead_letters: 0, unattended_seconds: 70, grace_seconds: DAILY_SECONDS },
    finds: [],
  },
  'a queue whose consumer comes in the morning': {
    queue: {
      dead_letters: 0,
      delivered: 40,
      unattended_seconds: 30_000,
      grace_seconds: DAILY_SECONDS,
    },
    finds: [],
  },
  'a queue whose messages wait for their time': {
    queue: { delayed: 3 },
    finds: [],
  },
  'a queue that will be full soon': {
    queue: { consumers: 1, dead_letters: 0, full_in_seconds: 600 },
    finds: ['warning queue_filling a orders'],
  },
  'a queue that will be full tomorrow': {
    queue: { consumers: 1, dead_letters: 0, full_in_seconds: 90_000 },
    finds: [],
  },
  'a queue that has begun to fill': {
    queue: { waiting_max: 100, consumers: 1, dead_letters: 0, full_in_seconds: 600 },
    finds: [],
  },
  'a queue whose messages die': {
    queue: {
      consumers: 1,
      deaths: [
        { reason: 'Max retries exceeded', count: 2, last_at: 1 },
        { reason: 'No subscribers', count: 1, last_at: 1 },
      ],
    },
    finds: ['warning queue_dead_letters a orders'],
  },
  'a queue with a bad message': {
    queue: { consumers: 1, deaths: [{ reason: 'Max retries exceeded', count: 1, last_at: 1 }] },
    finds: [],
  },
  'a queue that is full': {
    queue: { waiting: 10, consumers: 1, dead_letters: 0 },
    finds: ['critical queue_full a orders'],
  },
}

const examination = (nodes: readonly object[]) =>
  ({ nodes, isRecent: () => true }) as unknown as Examination<QueueNodeFacts>

describe('the doctor on queues', () => {
  it.each(Object.entries(CASES))('judges %s', (_name, { finds, queue }) => {
    const nodes = [{ node_id: 'a', queues: [{ ...orders, ...queue }] }]
    const findings = queueDoctor.examine(examination(nodes))
    expect(
      findings.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
  })

  it('has the same line about a hanging consumer on each replica of a shared queue', () => {
    const lines = ['a', 'b', 'c'].flatMap((node_id, at) => {
      const consumers = hanging.blocked.consumers.map((one) => ({ ...one, seconds: 70 + at }))
      const blocked = { ...hanging.blocked, consumers }
      const queues = [{ ...orders, ...hanging, blocked, shared_id: 'orders' }]
      return queueDoctor.examine(examination([{ node_id, queues }])).flatMap((one) => one.evidence)
    })
    expect([...new Set(lines)].filter((line) => line.includes('mailer'))).toHaveLength(1)
  })

  it.each([
    { is_chosen: false, finds: ['warning sibling_waits_for_signal account'] },
    { is_chosen: true, finds: ['info sibling_waits_for_signal account'] },
  ])('judges a sibling that waits in its slot', ({ finds, is_chosen }) => {
    const sibling = { workflow: 'account', run: 'a', reason: "signal 'go'", since: 0, is_chosen }
    const found = queueDoctor.examine(
      examination([{ node_id: 'a', cluster_id: 'c', wall_clock: 90, waiting_siblings: [sibling] }]),
    )
    expect(found.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
  })

  it.each([{ finds: ['warning slot_held publish'] }])('judges a line for a slot', ({ finds }) => {
    const holder = {
      holder: 'site-1',
      holders: 1,
      reason: "signal 'approval'",
      wait_kind: 'stored',
    }
    const line = {
      workflow: 'publish',
      key: 'acme',
      head: 'site-2',
      count: 30,
      since: 0,
      other_keys: 0,
      ...holder,
    }
    const found = queueDoctor.examine(
      examination([{ node_id: 'a', cluster_id: 'c', wall_clock: 90, stuck_lines: [line] }]),
    )
    expect(found.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
    // A consequence shows only its summary.
    expect(found[0]?.summary).toContain('Run site-1 has the slot.')
    expect(found[0]?.unexplained).toBe("It waits for signal 'approval'.")
  })

  it.each([
    [{ wait_kind: 'limit', reason: 'any words' }, true],
    [{ wait_kind: 'worker', reason: 'any words' }, true],
    [{ wait_kind: 'stored', reason: "signal 'approval'" }, false],
    [{ wait_kind: 'dependency', reason: 'limit service' }, false],
  ])('decides whether failing workers explain a slot whose holder has %o', (wait, isExplained) => {
    const holder = { holder: 'site-1', holders: 1, ...wait }
    const line = {
      workflow: 'publish',
      key: 'acme',
      head: 'site-2',
      count: 30,
      since: 0,
      other_keys: 0,
      ...holder,
    }
    const [found] = queueDoctor.examine(
      examination([{ node_id: 'a', cluster_id: 'c', wall_clock: 90, stuck_lines: [line] }]),
    )
    expect(found?.effects).toEqual([
      faults.awaited(wait.reason),
      ...(isExplained ? [faults.consumersFailing('c', 'workflow.publish')] : []),
    ])
  })

  it.each([
    { facts: { encrypts: true }, finds: [] },
    { facts: {}, finds: [] },
    {
      facts: { encrypts: true, unencrypted: [{ queue: 'mails', example: 'm1' }] },
      finds: ['warning encryption_incomplete b'],
    },
    {
      facts: {
        key_faults: [{ queue: 'mails', key: 'k1', fault: 'key_wrong', example: 'm1', since: 0 }],
      },
      finds: ['critical encryption_key_unusable mails k1'],
    },
  ])('judges the keys of a node (%#)', ({ facts, finds }) => {
    const first = { node_id: 'a', cluster_id: 'c', wall_clock: 60 }
    const found = queueDoctor.examine(
      examination([
        { ...first, encrypts: true },
        { ...first, node_id: 'b', ...facts },
      ]),
    )
    expect(found.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
  })

  it.each([{ finds: ['warning event_not_taken c/paid', 'warning event_loop c/a,b'] }])(
    'reports the events that two replicas have seen once',
    ({ finds }) => {
      const seen = { event: 'paid', count: 100, since: 0 }
      const facts = { untaken_events: [seen], event_loops: [{ ...seen, workflows: ['a', 'b'] }] }
      const nodes = ['a', 'b'].map((node_id) => ({
        node_id,
        cluster_id: 'c',
        wall_clock: 60,
        ...facts,
      }))
      const found = queueDoctor.examine(examination(nodes))
      expect(found.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
        finds,
      )
    },
  )

  it.each([{ finds: ['warning failure_hook_failing mails'] }])('judges a hook', ({ finds }) => {
    const failing_hooks = [{ queue: 'mails', job: 'j1', times: 3, since: 0 }]
    const found = queueDoctor.examine(
      examination([{ node_id: 'a', cluster_id: 'c', wall_clock: 60, failing_hooks }]),
    )
    expect(found.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
  })

  it.each([
    { until: 5, finds: ['info limit_paused model'] },
    { until: 30, finds: ['warning limit_paused model'] },
  ])('judges a limit that is paused for $until s', ({ finds, until }) => {
    const paused_limits = [{ name: 'model', since: 0, until, queues: [] }]
    const findings = queueDoctor.examine(
      examination([{ node_id: 'a', wall_clock: 1, paused_limits }]),
    )
    expect(findings.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
  })

  it.each([
    {
      reason: "a worker whose code has the change 'v2'",
      lack: { kind: 'code', name: 'v2' },
      finds: ['warning runs_need_other_code order/v2'],
    },
    {
      reason: "queue 'mails', which does not exist",
      lack: { kind: 'queue', name: 'mails' },
      finds: ['warning runs_need_queue order/mails'],
    },
  ])('judges runs that wait for $reason', ({ finds, lack, reason }) => {
    const blocked_runs = [{ workflow: 'order', reason, lack, count: 2, since: 0, run: 'r1' }]
    const findings = queueDoctor.examine(
      examination([{ node_id: 'a', cluster_id: 'c', wall_clock: 20, blocked_runs }]),
    )
    expect(findings.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
  })

  it.each([
    { seconds: 899, finds: ['info limit_stalled model'] },
    { seconds: 900, finds: ['warning limit_stalled model'] },
  ])('names the holder of a limit that is stalled for $seconds s', ({ finds, seconds }) => {
    const holders = [{ workflow: 'answer', run: 'r1', heldMs: 960_000 }]
    const stalled_limits = [{ name: 'model', since: 0, holders, queues: [] }]
    const findings = queueDoctor.examine(
      examination([{ node_id: 'a', wall_clock: seconds, stalled_limits }]),
    )
    expect(findings.map(({ code, severity, subject }) => `${severity} ${code} ${subject}`)).toEqual(
      finds,
    )
    expect(findings[0]?.evidence).toEqual([
      'run r1 of workflow answer has held a permit for 16 min',
    ])
  })

  const findingsOf = (queue: Partial<QueueFacts>) =>
    queueDoctor.examine(
      examination([{ node_id: 'a', cluster_id: 'oak', queues: [{ ...orders, ...queue }] }]),
    )

  it('names the consumer that hangs by program, machine and address, with what it has', () => {
    expect(findingsOf({ ...hanging, waiting: 567, waiting_max: 10_000 })).toMatchObject([
      {
        summary:
          "Consumer 'mailer' (pid 4711 on host-3, 10.0.0.7) of queue 'orders' has held 4 messages for 12 min and acknowledged none; 567 wait.",
        remedy: expect.stringContaining("the log of 'mailer' on host-3"),
      },
    ])
  })

  it('names the error by which every message fails, and no dead letters beside it', () => {
    expect(findingsOf(failing)).toMatchObject([
      {
        summary:
          "Queue 'orders' has handled no message for 12 min: SMTP 550 mailbox unavailable (95 of 95).",
        command: 'mpreg queue dead-letters orders --url a',
      },
    ])
  })

  const dying = { consumers: 1, dead_letters: 3, deaths: [{ reason: 'no', count: 4, last_at: 1 }] }

  it.each([{}, failing, dying])(
    'advises no redrive for runs, which may have cleaned up (%#)',
    (queue) => {
      expect(findingsOf({ ...queue, name: 'workflow.order' })[0]?.remedy).toMatch(
        /start a new run.* mpreg workflow retry order ID/,
      )
    },
  )

  it('counts a message that has died twice as one dead letter', () => {
    expect(findingsOf(dying)[0]?.summary).toContain('3 dead letters')
  })

  it('explains a queue that is full, or fills, by what keeps its consumers from working', () => {
    const ofConsumers = [faults.consumersFailing, faults.mostlyRetrying].map((fault) =>
      fault('oak', 'orders'),
    )
    const full = findingsOf({ ...hanging, waiting: 10 })
    expect(full.map(({ causes, code, effects }) => [code, causes, effects])).toEqual([
      [
        'queue_unacknowledged',
        [faults.consumersFailing('oak', 'orders')],
        [faults.deliveriesStopped('a'), faults.handlerTraced('slow', 'oak', 'orders')],
      ],
      ['queue_full', [faults.backlog('oak', 'orders')], ofConsumers],
    ])
    const filling = findingsOf({ ...hanging, waiting: 5, full_in_seconds: 600 })
    expect(filling.map(({ code, effects }) => [code, effects])).toEqual([
      [
        'queue_unacknowledged',
        [faults.deliveriesStopped('a'), faults.handlerTraced('slow', 'oak', 'orders')],
      ],
      ['queue_filling', ofConsumers],
    ])
  })

  it('judges a queue that nodes share once, with the consumers of all', () => {
    const shared = (node_id: string, more: Partial<QueueFacts>) => ({
      node_id,
      queues: [{ ...orders, shared_id: 'x', ...more }],
    })
    const examine = (...nodes: object[]) => queueDoctor.examine(examination(nodes))
    expect(examine(shared('b', {}), shared('a', { consumers: 1 }))).toEqual([])
    expect(
      examine(
        shared('b', { waiting: 9, refused: 2 }),
        shared('a', { waiting: 10, refused: 3, consumers: 1 }),
      ),
    ).toMatchObject([
      {
        code: 'queue_full',
        node: 'a',
        summary: expect.stringContaining('of nodes a, b is full'),
        evidence: [expect.stringContaining('5 were rejected')],
      },
    ])
  })

  it('blames the node at which its consumers were, and counts dead letters by error', () => {
    const lost = [{ consumer: 'billing', node: 'b', last_at: 1 }]
    const deaths = [
      { reason: 'No subscribers', count: 1, last_at: 1 },
      { reason: 'SMTP 550 mailbox unavailable', count: 4, last_at: 1 },
    ]
    const queues = [
      { ...orders, dead_letters: 5, unattended_seconds: 60, lost_consumers: lost, deaths },
    ]
    const [unattended, dead] = queueDoctor.examine(
      examination([{ node_id: 'a', cluster_id: 'oak', wall_clock: 1_100, queues }]),
    )
    expect(unattended).toMatchObject({
      summary: "Queue 'orders' of node a has lost its last consumer, 'billing': 3 messages wait.",
      subjects: [{ kind: 'queue', id: 'oak/orders', text: 'orders' }, { id: 'a' }],
      effects: [
        faults.queueDivided('oak', 'orders'),
        faults.nodeUnavailable('b'),
        faults.loopStalled('b'),
        faults.linkBroken('a', 'b'),
        faults.deliveriesStopped('a'),
      ],
      seenAt: [1_041],
    })
    expect(dead).toMatchObject({
      summary:
        "Messages of queue 'orders' are failing, and it has 5 dead letters. Their errors differ, and 4 failed with: SMTP 550 mailbox unavailable.",
      evidence: [
        expect.anything(),
        'a: 4 messages failed recently with: SMTP 550 mailbox unavailable',
        'a: 1 message failed recently with: No subscribers',
      ],
    })
  })

  it('names the command that lists failed jobs, if the queue has jobs', () => {
    const remedyOf = (more: object) => {
      const queues = [{ ...orders, ...failing, ...more }]
      const exam = examination([{ node_id: 'a', cluster_id: 'oak', wall_clock: 2, queues }])
      return queueDoctor.examine(exam)[0]?.remedy
    }
    expect(remedyOf({ has_jobs: true })).toContain('mpreg job list oak/orders --state failed')
    expect(remedyOf({})).not.toContain('mpreg job')
  })

  it('reads the facts of nodes that have none, and refuses strange ones', () => {
    expect(queueDoctor.facts({})).toBeUndefined()
    expect(queueDoctor.facts({ queues: [orders] })).toBeUndefined()
    expect(queueDoctor.facts({ queues: [{ ...orders, waiting: 'many' }] })).toBe(
      '.queues[0].waiting',
    )
  })
})
