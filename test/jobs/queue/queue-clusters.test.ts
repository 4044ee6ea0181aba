/** Tests two clusters on real sockets, with a client and the `mpreg` command. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import type { ReceivedQueueMessage } from '../../../src/jobs/wire/index.ts'
import type { Node, NodeQueues } from '../../../src/node/app/index.ts'
import { clusters, createSocketFabric, type SocketFabric, waitUntil } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { mpreg } from '../../support/run-mpreg.ts'

describe('queues of two clusters on real sockets', () => {
  let fabric: SocketFabric
  let shop: Node
  let bank: Node
  const queuesOf = (node: Node) => node.queues as NodeQueues

  beforeAll(async () => {
    fabric = await createSocketFabric({
      nodes: clusters({ bank: 1, shop: 1 }),
      settings: { enableDefaultQueue: true },
    })
    ;[bank, shop] = fabric.nodes as [Node, Node]
    for (const queue of ['payments', 'refunds']) {
      await addQueue(bank, queue, { max_retries: 0 })
      await waitUntil('the shop knows the queue', () => queuesOf(shop).discover(queue).length === 1)
    }
  })
  afterAll(() => fabric.close())

  it('accept hundreds of messages from a client of the other cluster, once each and in order, and push them back to a subscriber there', async () => {
    const client = await connect(shop.url)
    const sends = Array.from({ length: 300 }, (_, n) =>
      client.call('queue_send', 'payments', { n }),
    )
    const results = (await Promise.all(sends)) as { success: boolean }[]
    expect(results.filter(({ success }) => success)).toHaveLength(300)
    expect(queuesOf(bank).info('payments')?.statistics).toMatchObject({
      messages_sent: 300,
      messages_received: 0,
    })

    const got: ReceivedQueueMessage[] = []
    const end = queuesOf(shop).subscribeAnywhere({
      subscriberId: 'book',
      queuePattern: 'pay*',
      deliver: (message) => void got.push(message),
    })
    await waitUntil(
      'all are acknowledged',
      () => queuesOf(bank).info('payments')?.statistics.messages_acknowledged === 300,
    )
    expect(got.map(({ payload }) => (payload.parse() as { n: number }).n)).toEqual(
      Array.from({ length: 300 }, (_, n) => n),
    )
    end()
    await waitUntil(
      'the subscription has ended',
      () => bank.snapshot().reach?.queues.remote_subscriptions === 0,
    )
    await client.close()
  })

  it('can be used from the command line, wherever they are', async () => {
    const env = { MPREG_URL: shop.url }
    const run = async (...args: string[]) => {
      const { code, stderr, stdout } = await mpreg(['queue', ...args], env)
      return { code, stderr, out: stdout }
    }
    expect(
      JSON.parse((await run('send', 'refunds', '{"n":1.0}', '--option', 'priority=3')).out),
    ).toMatchObject({
      success: true,
      delivered_to: ['bank'],
    })
    const received = await run('receive', 'refunds', '--wait', '5', '--no-ack')
    expect(received.out).toContain('"n": 1.0')
    const [{ message_id } = { message_id: '' }] = JSON.parse(received.out) as {
      message_id: string
    }[]
    expect(
      await queuesOf(bank)
        .get('refunds')
        ?.durably.reject(message_id, 'cli', { detail: 'not mine' }),
    ).toBe(true)
    expect(JSON.parse((await run('dead-letters', 'refunds')).out)).toMatchObject({
      dead_letters: [
        {
          reason: 'Max retries exceeded',
          detail: 'not mine',
          attempts: 1,
          last_delivered_to: ['cli'],
        },
      ],
    })
    expect(
      JSON.parse(
        (await run('redrive', 'refunds', '--message', message_id, '--target-cluster', 'bank')).out,
      ),
    ).toEqual({
      redriven: 1,
      node_id: bank.url,
      cluster_id: 'bank',
    })
    expect(JSON.parse((await run('receive', 'refunds', '--max', '5')).out)).toMatchObject([
      { message_id, attempt: 1 },
    ])
    expect(queuesOf(bank).info('refunds')?.statistics).toMatchObject({
      current_in_flight_count: 0,
      current_queue_size: 0,
    })
    expect(
      await run('redrive', 'refunds', '--message', 'nosuch', '--target-cluster', 'bank'),
    ).toMatchObject({
      code: 1,
      stderr: 'Queue refunds has no dead letter nosuch, or no room for it.\n',
    })
    expect((await run('list', '--format', 'compact')).out).toContain(
      'queue_name=refunds cluster_id=bank',
    )
    expect((await run('info', 'refunds', '--format', 'json')).out).toContain(
      '"messages_redriven": 1',
    )
    expect(await run('send', 'nowhere', '1')).toMatchObject({
      code: 1,
      stderr:
        'Queue nowhere not found in fabric catalog; create it with declareQueue() or mpreg queue declare\nmpreg explain queue nowhere shows why.\n',
    })
  })
})

describe('a message for three clusters on real sockets', () => {
  it('is voted on and delivered from the command line, which names a cluster that has died', async () => {
    await using fabric = await createSocketFabric({
      nodes: clusters({ lyon: 1, oslo: 1, rome: 1 }),
      settings: { enableDefaultQueue: true },
    })
    const queuesAt = (index: number) => fabric.node(index).queues as NodeQueues
    for (const index of [0, 1, 2]) await addQueue(fabric.node(index), 'prices')
    await waitUntil('all know all three', () =>
      [0, 1, 2].every((index) => queuesAt(index).discover('prices').length === 3),
    )
    const env = { MPREG_URL: fabric.node(0).url }
    const send = (...more: string[]) =>
      mpreg(['queue', 'send', 'prices', '{"eur":1.0}', ...more], env)

    const sent = await send(
      '--clusters',
      'lyon,oslo,rome',
      '--quorum',
      '0.67',
      '--weight',
      'lyon=2',
    )
    expect(JSON.parse(sent.stdout)).toMatchObject({
      success: true,
      clusters: [{ weight: 2, vote: 'yes' }, { weight: 1 }, {}],
    })
    expect(JSON.parse((await send('--all-clusters')).stdout)).toMatchObject({
      delivered_clusters: ['lyon', 'oslo', 'rome'],
    })
    expect(queuesAt(2).get('prices')?.statistics().current_queue_size).toBe(2)

    await fabric.crash(2)
    const sendToAll = () => send('--clusters', 'lyon,oslo,rome', '--quorum', '1', '--timeout', '3')
    let failed = await sendToAll()
    // On a busy machine, the command may time out before the node's verdict arrives.
    while (failed.stderr.includes('It is not known whether')) failed = await sendToAll()
    expect(failed.code).toBe(1)
    expect(JSON.parse(failed.stdout)).toMatchObject({
      error_code: 'consensus_timeout',
      delivered_clusters: [],
    })
    expect(failed.stderr).toMatch(
      /no answer from rome.*\n.*mpreg explain dispatch \S+ shows the answer of each cluster/,
    )
    const { dispatch_id: id } = JSON.parse(failed.stdout) as { dispatch_id: string }
    expect(fabric.node(0).explain.of('dispatch', id)).toMatchObject({
      verdict: 'consensus_timeout',
      next: [expect.stringContaining('queue info prices')],
    })
    expect(await send('--all-clusters', '--target-cluster', 'rome')).toMatchObject({ code: 2 })
  })
})
