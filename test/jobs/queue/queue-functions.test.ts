import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Client, connect, RawJson } from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'

describe('a client without a queue library', () => {
  let node: Node
  let client: Client
  const call = <T = Record<string, unknown>>(fun: string, kwargs: Record<string, unknown>) =>
    client.callWith({ kwargs }, fun) as Promise<T>
  type Received = { message_id: string; attempt: number; payload: unknown }[]

  beforeAll(async () => {
    node = await createNode({
      host: '127.0.0.1',
      port: 0,
      name: 'q',
      enableDefaultQueue: true,
      logLevel: 'ERROR',
    })
    await node.start()
    client = await connect(node.url)
  })
  afterAll(async () => {
    await client.close()
    await node.stop()
  })

  it('creates a queue, sends, receives and acknowledges, without losing a digit', async () => {
    expect(
      await call('queue_create', { queue_name: 'orders', config: { max_retries: 1 } }),
    ).toMatchObject({
      created: true,
      node_id: node.url,
    })
    expect(await call('queue_create', { queue_name: 'orders' })).toMatchObject({
      created: false,
      error_message: 'there is a queue of that name',
    })
    const payload = new RawJson('{"amount":1.0,"id":18446744073709551615}')
    expect(await call('queue_send', { queue_name: 'orders', payload })).toMatchObject({
      success: true,
      error_message: null,
      delivered_to: ['default-cluster'],
    })
    const text = (
      await client.callRaw(
        { kwargs: { queue_name: 'orders', subscriber_id: 'w' } },
        'queue_receive',
      )
    ).text
    expect(text).toContain('"payload":{"amount":1.0,"id":18446744073709551615}')
    const [{ attempt, message_id } = { attempt: 0, message_id: '' }] = JSON.parse(text) as Received
    expect(
      await call('queue_ack', { queue_name: 'orders', message_id, subscriber_id: 'w', attempt }),
    ).toEqual({ acknowledged: true })
    expect(
      await call('queue_ack', { queue_name: 'orders', message_id, subscriber_id: 'w' }),
    ).toEqual({ acknowledged: false })
  })

  it('may write numeric options as floats, as Python does', async () => {
    await call('queue_create', {
      queue_name: 'ranked',
      config: new RawJson('{"queue_type":"priority","message_ttl_seconds":60.0}'),
    })
    const options = new RawJson(
      '{"delay_seconds":0.0,"visibility_timeout_seconds":5.0,"priority":2,"max_retries":null,"headers":{"a":"b"}}',
    )
    expect(await call('queue_send', { queue_name: 'ranked', payload: 1, options })).toMatchObject({
      success: true,
    })
    expect(await call('queue_receive', { queue_name: 'ranked' })).toMatchObject([
      {
        options: {
          visibility_timeout_seconds: 5,
          priority: 2,
          max_retries: 3,
          headers: { a: 'b' },
        },
      },
    ])
  })

  it('waits for a message that comes later', async () => {
    await call('queue_create', { queue_name: 'letters' })
    const waiting = call<Received>('queue_receive', { queue_name: 'letters', wait_seconds: 10 })
    await call('queue_send', { queue_name: 'letters', payload: 'late' })
    expect(await waiting).toMatchObject([{ payload: 'late', attempt: 1 }])
  })

  it('stops waiting once its connection has closed', async () => {
    await call('queue_create', { queue_name: 'left' })
    const waiting = () => node.queues?.get('left')?.statistics().waiting_receivers
    const other = await connect(node.url)
    const kwargs = { queue_name: 'left', wait_seconds: 20 }
    const received = other.callWith({ kwargs }, 'queue_receive').catch(() => 'closed')
    await other.call('queue_info', 'left')
    expect(waiting()).toBe(1)
    await other.close()
    expect(await received).toBe('closed')
    while (waiting() !== 0) await call('queue_info', { queue_name: 'left' })
    await call('queue_delete', { queue_name: 'left' })
  })

  it('extends the time for a message, and reports its progress', async () => {
    await call('queue_create', { queue_name: 'films' })
    await call('queue_send', { queue_name: 'films', payload: 1 })
    const [{ message_id } = { message_id: '' }] = await call<Received>('queue_receive', {
      queue_name: 'films',
    })
    const mine = { queue_name: 'films', message_id }
    expect(await call('queue_extend', { ...mine, seconds: 3600 })).toEqual({ extended: true })
    expect(await call('queue_extend', { ...mine, attempt: 2 })).toEqual({ extended: false })
    expect(await call('queue_extend', { ...mine, subscriber_id: 'other' })).toEqual({
      extended: false,
    })
    expect(await call('queue_progress', { ...mine, progress: '3 of 10 scenes' })).toEqual({
      noted: true,
    })
    expect(await call('queue_info', { queue_name: 'films' })).toMatchObject({
      progress: [{ message_id, subscriber_id: 'client', attempt: 1, progress: '3 of 10 scenes' }],
    })
    await expect(call('queue_extend', { ...mine, seconds: 0 })).rejects.toMatchObject({
      details: expect.stringContaining(
        'QueueOptionError: extension in queue films: seconds must be a number of seconds above 0, got 0',
      ),
    })
    await expect(
      call('queue_progress', { ...mine, progress: 'x'.repeat(1_001) }),
    ).rejects.toMatchObject({
      details: expect.stringContaining(
        'progress must be a string of at most 1000 characters, got "xxxxxxxxxxxxxxxxxxxx…"',
      ),
    })
    await call('queue_ack', mine)
    expect(await call('queue_info', { queue_name: 'films' })).toMatchObject({ progress: [] })
  })

  it('dead-letters messages, and redrives them', async () => {
    await call('queue_create', { queue_name: 'letters', config: { max_retries: 0 } })
    await call('queue_send', { queue_name: 'letters', payload: 1 })
    const [{ message_id } = { message_id: '' }] = await call<Received>('queue_receive', {
      queue_name: 'letters',
    })
    await call('queue_nack', {
      queue_name: 'letters',
      message_id,
      requeue: false,
      detail: 'no such address',
    })
    expect(await call('queue_dead_letters', { queue_name: 'letters' })).toMatchObject([
      { reason: 'Rejected by consumer', detail: 'no such address', attempts: 1 },
    ])
    expect(await call('queue_redrive', { queue_name: 'letters' })).toEqual({
      redriven: 1,
      node_id: node.url,
      cluster_id: 'default-cluster',
    })
    expect(await call('queue_info', { queue_name: 'letters' })).toMatchObject({
      name: 'letters',
      statistics: { current_queue_size: 1, messages_failed: 1, dead_letters: 0 },
    })
    expect(await call('queue_delete', { queue_name: 'letters' })).toEqual({
      deleted: true,
      node_id: node.url,
      cluster_id: 'default-cluster',
    })
  })

  it('pauses, inspects and purges a queue', async () => {
    const where = { node_id: node.url, cluster_id: 'default-cluster' }
    const queue_name = 'halted'
    await call('queue_create', { queue_name })
    expect(await call('queue_pause', { queue_name })).toEqual({ paused: true, ...where })
    await call('queue_send', { queue_name, payload: 1 })
    await call('queue_send', { queue_name, payload: 2, options: { delay_seconds: 60 } })
    expect(await call('queue_receive', { queue_name })).toEqual([])
    expect(await call('queue_info', { queue_name })).toMatchObject({ paused: true })
    expect(await call('queue_peek', { queue_name })).toMatchObject([
      { payload: 1, attempts: 0, ready_at: null },
      { payload: 2, ready_at: expect.any(Number) },
    ])
    expect(await call('queue_peek', { queue_name, limit: 1 })).toHaveLength(1)
    expect(await call('queue_purge', { queue_name })).toEqual({ purged: 2, ...where })
    expect(await call('queue_resume', { queue_name })).toEqual({ paused: false, ...where })
  })

  it('schedules recurring messages', async () => {
    const queue_name = 'clock'
    await call('queue_create', { queue_name })
    const ticks = {
      queue_name,
      schedule_name: 'ticks',
      cron: '* * * * * *',
      payload: new RawJson('{"n":1.0}'),
    }
    expect(await call('queue_schedule', ticks)).toMatchObject({
      due_at: expect.any(Number),
      node_id: node.url,
    })
    expect(await call('queue_receive', { queue_name, wait_seconds: 10 })).toMatchObject([
      { payload: { n: 1 }, options: { headers: { schedule: 'ticks' } } },
    ])
    expect(await call('queue_info', { queue_name })).toMatchObject({
      schedules: [{ name: 'ticks', cron: '* * * * * *', time_zone: 'UTC' }],
    })
    await expect(
      call('queue_schedule', { ...ticks, time_zone: 'Mars/Olympus' }),
    ).rejects.toMatchObject({
      details: expect.stringContaining(
        'QueueScheduleError: schedule ticks: the time zone "Mars/Olympus" is unknown',
      ),
    })
    await expect(
      call('queue_schedule', { ...ticks, options: { priority: 'high' } }),
    ).rejects.toMatchObject({
      details: expect.stringContaining('priority must be a whole number'),
    })
    expect(await call('queue_unschedule', { queue_name, schedule_name: 'ticks' })).toMatchObject({
      unscheduled: true,
    })
    expect(await call('queue_unschedule', { queue_name, schedule_name: 'ticks' })).toMatchObject({
      unscheduled: false,
    })
  })

  it('has publications enqueued, once for each queue', async () => {
    await call('queue_create', { queue_name: 'audit' })
    for (const topic_pattern of ['user.*', 'user.#']) {
      expect(await call('queue_route_topic', { topic_pattern, queue_name: 'audit' })).toEqual({
        routed: true,
      })
    }
    await client.publish('user.created', { id: new RawJson('1.0') })
    await client.publish('other.created', {})
    expect(
      await call('queue_receive', { queue_name: 'audit', max_messages: 10, wait_seconds: 5 }),
    ).toMatchObject([{ topic: 'user.created', payload: { id: 1 } }])
    expect(await call('queue_info', { queue_name: 'audit' })).toMatchObject({
      topic_routes: ['user.*', 'user.#'],
    })
    expect(
      await call('queue_unroute_topic', { topic_pattern: 'user.*', queue_name: 'audit' }),
    ).toEqual({ unrouted: true })
  })

  it('gets helpful errors', async () => {
    await call('queue_create', { queue_name: 'invoices' })
    await expect(call('queue_info', { queue_name: 'none' })).rejects.toMatchObject({
      details: expect.stringContaining(
        'QueueNotFoundError: Queue none does not exist; create it with declareQueue() or mpreg queue declare',
      ),
    })
    await expect(call('queue_info', { queue_name: 'invocies' })).rejects.toMatchObject({
      details: expect.stringMatching(/; did you mean 'invoices'\?$/),
    })
    expect(await call('queue_send', { queue_name: 'none', payload: 1 })).toMatchObject({
      success: false,
      error_message:
        'Queue none not found in fabric catalog; create it with declareQueue() or mpreg queue declare',
    })
    await expect(
      call('queue_create', { queue_name: 'x', config: { max_size: 0 } }),
    ).rejects.toMatchObject({
      details: expect.stringContaining(
        'QueueOptionError: queue x: max_size must be a whole number from 1',
      ),
    })
    await expect(
      call('queue_send', {
        queue_name: 'invoices',
        payload: 1,
        delivery_guarantee: 'exactly_once',
      }),
    ).rejects.toMatchObject({
      details: expect.stringContaining(
        'delivery_guarantee must be one of fire_and_forget, at_least_once, broadcast, quorum',
      ),
    })
    await expect(
      node.queues?.get('invoices')?.receive({ subscriberId: 'w', max: 0 }),
    ).rejects.toThrow('max must be a whole number from 1, got 0')
    expect(await call('queue_list', { pattern: 'inv*' })).toMatchObject([
      {
        queue_name: 'invoices',
        node_id: node.url,
        health: 'healthy',
        metadata: { queue_type: 'fifo', max_size: '10000' },
      },
    ])
  })

  it.each(['queue_peek', 'queue_dead_letters'])(
    'gets an empty list with a limit of 0: %s',
    async (fun) => {
      await call('queue_create', { queue_name: 'numbers' })
      expect(await call(fun, { queue_name: 'numbers', limit: 0 })).toEqual([])
    },
  )

  it('may give a wait or a delay that has just passed, which counts as none', async () => {
    const queue = { queue_name: 'overdue' }
    await call('queue_create', queue)
    expect(await call('queue_receive', { ...queue, wait_seconds: -0.01 })).toEqual([])
    await call('queue_nack', { ...queue, message_id: 'm', delay_seconds: -0.01 })
  })

  it.each([
    ['queue_receive', { max_messages: 0 }],
    ['queue_receive', { max_messages: -1 }],
    ['queue_receive', { max_bytes: 0 }],
    ['queue_peek', { limit: -1 }],
    ['queue_peek', { max_bytes: -5 }],
    ['queue_dead_letters', { limit: -1 }],
    ['queue_dead_letters', { max_bytes: 0 }],
    ['queue_extend', { message_id: 'm', seconds: -1 }],
  ])('is refused by %s if it passes %o', async (fun, kwargs) => {
    await call('queue_create', { queue_name: 'numbers' })
    const [[what, given] = []] = Object.entries(kwargs).reverse()
    await expect(call(fun, { queue_name: 'numbers', ...kwargs })).rejects.toMatchObject({
      details: expect.stringMatching(
        new RegExp(`QueueOptionError: .*${what} must be a .*number.*, got ${given};`),
      ),
    })
  })
})
