/**
 * Tests the queue features beyond sending and receiving, for every kind of storage and through
 * either node.
 */
import { expect, it } from 'vitest'
import type { Node } from '../../../src/node/app/index.ts'

type Received = readonly {
  readonly attempt: number
  readonly message_id: string
  readonly payload: unknown
}[]

/** @param nodes Returns two nodes that have the queues, or the same node twice. */
export function queueFeatures(nodes: () => readonly [Node, Node]): void {
  let queues = 0

  const ask = (node: Node, fun: string, name: string, more: object = {}) =>
    node.callWith({ kwargs: { queue_name: name, ...more } }, fun)
  const here = <T = object>(fun: string, name: string, more?: object) =>
    ask(nodes()[0], fun, name, more) as Promise<T>
  const there = <T = object>(fun: string, name: string, more?: object) =>
    ask(nodes()[1], fun, name, more) as Promise<T>
  const payloads = (messages: Received): unknown[] => messages.map(({ payload }) => payload)

  /** @returns The name of the new queue, once both nodes have it. */
  async function create(config: object = {}): Promise<string> {
    const name = `queue-${++queues}`
    await here('queue_create', name, {
      config: { default_visibility_timeout_seconds: 600, ...config },
    })
    await expect.poll(() => nodes()[1].queues?.get(name)).toBeDefined()
    return name
  }

  async function send(name: string, ...sent: readonly unknown[]): Promise<void> {
    for (const payload of sent)
      expect(await here('queue_send', name, { payload })).toMatchObject({ success: true })
  }

  it('a paused queue delivers nothing, until it is resumed', async () => {
    const name = await create()
    await there('queue_pause', name)
    await send(name, 1)
    expect(await here('queue_receive', name)).toEqual([])
    expect(await there('queue_receive', name)).toEqual([])
    expect(await here('queue_info', name)).toMatchObject({
      paused: true,
      statistics: { current_queue_size: 1 },
    })
    expect(
      await there('queue_send', name, { payload: 2, delivery_guarantee: 'fire_and_forget' }),
    ).toMatchObject({
      success: false,
      error_message: 'Queue is paused, and stores no fire_and_forget messages',
    })
    const waiting = here<Received>('queue_receive', name, { wait_seconds: 20 })
    await there('queue_resume', name)
    expect(payloads(await waiting)).toEqual([1])
  })

  it('the highest priority goes first with the default options, also after a redrive', async () => {
    const name = await create()
    await here('queue_send', name, { payload: 'failed', options: { priority: 9 } })
    const [{ message_id }] = await there<[Received[0]]>('queue_receive', name)
    await there('queue_nack', name, { message_id, requeue: false })
    await send(name, 'plain')
    await here('queue_job_submit', name, { payload: 'job', options: { priority: 5 } })
    await expect.poll(() => there('queue_redrive', name)).toMatchObject({ redriven: 1 })
    const received = await there<Received>('queue_receive', name, { max_messages: 3 })
    expect(payloads(received)).toEqual(['failed', 'job', 'plain'])
  })

  it('expiry ends when a declaration omits it, unless an operator has set it', async () => {
    const name = `queue-${++queues}`
    await here('queue_declare', name, { config: { max_retries: 5, message_ttl_seconds: 600 } })
    expect(await there('queue_declare', name)).toMatchObject({ status: 'unchanged' })
    expect(await there('queue_declare', name, { config: { max_retries: 5 } })).toMatchObject({
      changes: { message_ttl_seconds: { from: 600, to: null } },
    })
    await here('queue_update', name, { config: { message_ttl_seconds: 60 } })
    expect(await there('queue_declare', name, { config: { max_retries: 5 } })).toMatchObject({
      status: 'unchanged',
    })
  })

  it('the preview of a purge counts the blocked jobs that another node has just added', async () => {
    const name = await create()
    const { job_id } = await here<{ job_id: string }>('queue_job_submit', name, { payload: 1 })
    await here('queue_job_submit', name, { payload: 2, after: [{ queue_name: name, job_id }] })
    expect(await there('queue_purge_preview', name)).toMatchObject({
      summary: `1 message and 1 blocked job of ${name} are deleted`,
    })
    expect(await there('queue_purge', name)).toMatchObject({ purged: 2 })
  })

  it('a publication is confirmed once its routed queue has it, and refused if that is full', async () => {
    const name = await create({ max_size: 1 })
    await there('queue_route_topic', name, { topic_pattern: `${name}.#` })
    await nodes()[0].publishAndWait(`${name}.new`, 1)
    expect(payloads(await there('queue_peek', name))).toEqual([1])
    for (const node of nodes()) await node.anywhere.queues.info(name)
    await expect(nodes()[0].publishAndWait(`${name}.new`, 2)).rejects.toMatchObject({
      errorCode: 'queue_full',
    })
  })

  it('what waits can be looked at, and removed; what consumers have stays', async () => {
    const name = await create({ queue_type: 'priority' })
    await send(name, 'taken')
    const [taken] = await there<Received>('queue_receive', name)
    await here('queue_send', name, { payload: 'later', options: { delay_seconds: 600 } })
    await send(name, 'low')
    await here('queue_send', name, { payload: 'high', options: { priority: 5 } })
    expect(await there('queue_peek', name)).toMatchObject([
      { payload: 'high', attempts: 0, ready_at: null },
      { payload: 'low' },
      { payload: 'later', ready_at: expect.any(Number) },
    ])
    expect(payloads(await here('queue_peek', name, { limit: 1 }))).toEqual(['high'])
    await expect(there('queue_peek', name, { max_bytes: 10 })).rejects.toThrow('has about')
    expect(await there('queue_purge', name)).toMatchObject({ purged: 3 })
    expect(await here('queue_peek', name)).toEqual([])
    expect(await here('queue_ack', name, { message_id: taken?.message_id })).toEqual({
      acknowledged: true,
    })
  })

  it('shows how far consumers are, until their message has come to its end', async () => {
    const name = await create()
    await send(name, 1, 2)
    const [first, second] = await here<Received>('queue_receive', name, { max_messages: 2 })
    const note = (message: Received[number] | undefined, progress: string) =>
      there('queue_progress', name, { message_id: message?.message_id, progress })
    expect(await note(first, 'begun')).toEqual({ noted: true })
    await note(second, 'halfway')
    await note(first, '3 of 4')
    expect(await here('queue_info', name)).toMatchObject({
      progress: [
        { message_id: second?.message_id, progress: 'halfway' },
        { message_id: first?.message_id, subscriber_id: 'client', attempt: 1, progress: '3 of 4' },
      ],
    })
    await there('queue_ack', name, { message_id: first?.message_id })
    await there('queue_nack', name, { message_id: second?.message_id })
    expect(await here('queue_info', name)).toMatchObject({ progress: [] })
    expect(await note(first, 'late')).toEqual({ noted: false })
  })

  it('delivers no more a second than it may, to all consumers together', async () => {
    const name = await create({ max_deliveries_per_second: 20 })
    await send(name, ...Array.from({ length: 9 }, (_, n) => n))
    const startedMs = performance.now()
    const seen: unknown[] = []
    const consume = async (receive: typeof here): Promise<void> => {
      while (seen.length < 9)
        seen.push(
          ...payloads(await receive('queue_receive', name, { max_messages: 9, wait_seconds: 0.2 })),
        )
    }
    await Promise.all([consume(here), consume(there)])
    expect(seen.toSorted()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8])
    // The deliveries take eight intervals of 50 ms, minus the 20 ms that the rate limiter may catch
    // up.
    expect(performance.now() - startedMs).toBeGreaterThan(370)
  })

  it('pauses at the number of messages that may be in flight', async () => {
    const name = await create({ max_in_flight: 2 })
    await send(name, 1, 2, 3, 4)
    const taken = (
      await Promise.all([1, 2, 3].map(() => here<Received>('queue_receive', name)))
    ).flat()
    expect(payloads(taken).toSorted()).toEqual([1, 2])
    const waiting = here<Received>('queue_receive', name, { wait_seconds: 20 })
    await here('queue_ack', name, { message_id: taken[0]?.message_id })
    expect(payloads(await waiting)).toEqual([3])
  })

  it('delivers the messages of a key one after another, and others meanwhile', async () => {
    const name = await create()
    for (const payload of ['a1', 'a2', 'b1', 'a3'])
      await here('queue_send', name, { payload, options: { order_key: payload.slice(0, 1) } })
    await send(name, 'free')
    const taken = [
      ...(await here<Received>('queue_receive', name, { max_messages: 9 })),
      ...(await there<Received>('queue_receive', name, { max_messages: 9 })),
    ]
    expect(payloads(taken)).toEqual(['a1', 'b1', 'free'])
    const waiting = here<Received>('queue_receive', name, { max_messages: 9, wait_seconds: 20 })
    await there('queue_nack', name, { message_id: taken[0]?.message_id })
    expect(await waiting).toMatchObject([{ payload: 'a1', attempt: 2 }])
    const next = there<Received>('queue_receive', name, { max_messages: 9, wait_seconds: 20 })
    await here('queue_ack', name, { message_id: taken[0]?.message_id })
    expect(payloads(await next)).toEqual(['a2'])
  })

  it.each([
    ['round_robin', [{ weight: 1 }, { weight: 2 }], [2, 4]],
    ['priority_weighted', [{ priority: 1 }, { priority: 2 }], [0, 6]],
    // The first queue already has nine waiting messages.
    ['load_balanced', [{ weight: 1 }, { weight: 1 }], [9, 6]],
  ] as const)('queues share what is published: %s', async (strategy, shares, counts) => {
    const names = [await create(), await create()] as const
    const pattern = `${strategy}.#`
    for (const [index, share] of shares.entries()) {
      expect(
        await here('queue_route_topic', names[index] ?? '', {
          topic_pattern: pattern,
          strategy,
          ...share,
        }),
      ).toEqual({ routed: true })
    }
    const isKnown = (): boolean =>
      names.every((name) => nodes()[1].queues?.info(name)?.shared_routes.length === 1)
    await expect.poll(isKnown).toBe(true)
    const before = strategy === 'load_balanced' ? 9 : 0
    await send(names[0], ...new Array<string>(before).fill('before'))
    const sizes = () =>
      nodes().map(({ queues }) => queues?.info(names[0])?.statistics.current_queue_size)
    await expect.poll(sizes).toEqual([before, before])
    for (let n = 0; n < 6; n++) {
      nodes()[n % 2 ? 1 : 0].publish(`${strategy}.x`, n)
      const enqueued = async () =>
        (await Promise.all(names.map((name) => there<Received>('queue_peek', name)))).flat().length
      await expect.poll(enqueued).toBe(before + n + 1)
    }
    const found = await Promise.all(
      names.map((name) => here<Received>('queue_receive', name, { max_messages: 9 })),
    )
    expect(found.map(({ length }) => length)).toEqual(counts)
    expect(found.flatMap(payloads).filter(Number.isInteger).toSorted()).toEqual([0, 1, 2, 3, 4, 5])
  })

  it('sends a recurring message once for each time', async () => {
    const name = await create()
    const startedMs = Date.now()
    const schedule = { schedule_name: 'tick', cron: '* * * * * *', payload: 'tick' }
    expect(await there('queue_schedule', name, schedule)).toMatchObject({
      due_at: expect.any(Number),
    })
    await expect(
      there('queue_schedule', name, { ...schedule, time_zone: 'Mars' }),
    ).rejects.toThrow()
    const dueAt = async (): Promise<string[]> => {
      const messages = await here<{ options: { headers: Record<string, string> } }[]>(
        'queue_peek',
        name,
      )
      return messages.map(({ options }) => options.headers.due_at ?? '')
    }
    await expect.poll(async () => (await dueAt()).length).toBeGreaterThanOrEqual(3)
    expect(await here('queue_unschedule', name, { schedule_name: 'tick' })).toMatchObject({
      unscheduled: true,
    })
    expect(await there('queue_unschedule', name, { schedule_name: 'tick' })).toMatchObject({
      unscheduled: false,
    })
    const times = await dueAt()
    expect(new Set(times).size).toBe(times.length)
    for (const time of times) expect(Date.parse(time)).toBeGreaterThan(startedMs)
    expect(await here('queue_info', name)).toMatchObject({ schedules: [] })
  })
}
