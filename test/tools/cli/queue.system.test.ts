/**
 * Tests `mpreg queue` when something goes wrong: a node is frozen, the reader of the output has
 * exited, or an acknowledgement arrives too late.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { createNode, type Node, type NodeQueues } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { startNode } from '../../support/nodes.ts'
import { endLeftovers, mpreg, startMpreg } from '../../support/run-mpreg.ts'

describe('a message whose send got no reply', () => {
  afterEach(endLeftovers)

  it('is reported with an unknown outcome, and is stored once if it is sent again with the same id', async () => {
    const keeper = startMpreg([
      'server',
      'start',
      '--host',
      '127.0.0.1',
      '--port',
      '0',
      '--enable-queue',
      '--no-monitoring',
    ])
    const [, url = ''] = await keeper.printed(/MPREG_URL=(\S+)/)
    await mpreg(['queue', 'create', 'orders'], { MPREG_URL: url })
    const asked = await createNode({
      host: '127.0.0.1',
      port: 0,
      peers: [url],
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
    })
    await asked.start()
    while ((asked.queues as NodeQueues).discover('orders').length === 0)
      await new Promise((resolve) => setTimeout(resolve, 20))
    const send = (...more: string[]) =>
      mpreg(['queue', 'send', 'orders', '{"n":1.0}', ...more], { MPREG_URL: asked.url })

    keeper.process.kill('SIGSTOP')
    const { code, stderr } = await send('--timeout', '0.5')
    keeper.process.kill('SIGCONT')
    expect(code).toBe(1)
    const [, id = ''] =
      /^It is not known whether queue orders has message (\S+): .*\n.*with --id \1 within/.exec(
        stderr,
      ) ?? []
    expect(JSON.parse((await send('--id', id)).stdout)).toMatchObject({
      success: true,
      message_id: id,
    })
    const received = await mpreg(['queue', 'receive', 'orders', '--max', '5'], { MPREG_URL: url })
    expect(JSON.parse(received.stdout)).toMatchObject([{ message_id: id, payload: { n: 1 } }])
    await asked.stop()
  })
})

describe('a queue whose node was killed', () => {
  afterEach(endLeftovers)

  it('is listed as away, can be recreated only by force, and can be merged', async () => {
    const options = ['--host', '127.0.0.1', '--port', '0', '--enable-queue', '--no-monitoring']
    const keeper = startMpreg(['server', 'start', ...options])
    const [, url = ''] = await keeper.printed(/MPREG_URL=(\S+)/)
    await mpreg(['queue', 'create', 'orders'], { MPREG_URL: url })
    const node = await createNode({
      host: '127.0.0.1',
      port: 0,
      peers: [url],
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
    })
    await node.start()
    const queue = (...args: string[]) => mpreg(['queue', ...args], { MPREG_URL: node.url })
    const listed = async () => {
      const { stdout } = await queue('list', '--format', 'json')
      return (JSON.parse(stdout) as { queues: { node_id: string; away: boolean }[] }).queues
    }
    while ((node.queues as NodeQueues).discover('orders').length === 0)
      await new Promise((resolve) => setTimeout(resolve, 20))
    keeper.process.kill('SIGKILL')
    while ((await listed())[0]?.away !== true);
    expect(await queue('create', 'orders')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`${url} has a queue of that name and is unreachable`),
    })
    expect(await queue('create', 'orders', '--force')).toMatchObject({ code: 0 })
    expect((await listed()).map(({ away, node_id: id }) => [id, away])).toEqual(
      expect.arrayContaining([
        [url, true],
        [node.url, false],
      ]),
    )
    const merged = await queue('merge', 'orders')
    expect(merged).toMatchObject({ code: 0 })
    expect(JSON.parse(merged.stdout)).toMatchObject({ node_id: node.url })
    await node.stop()
  })
})

describe('a message whose output reader has exited', () => {
  it('is not acknowledged', async () => {
    const node = await createNode({
      host: '127.0.0.1',
      port: 0,
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
    })
    await node.start()
    const queues = node.queues as NodeQueues
    await addQueue(node, 'orders')
    const receiving = startMpreg(['queue', 'receive', 'orders', '--wait', '10'], {
      MPREG_URL: node.url,
    })
    receiving.process.stdout?.destroy()
    while (queues.get('orders')?.statistics().waiting_receivers !== 1)
      await new Promise((resolve) => setTimeout(resolve, 20))
    await queues.sendAnywhere('orders', 1, { topic: 't' })
    expect(await receiving.finished).toMatchObject({ code: 1 })
    expect(queues.get('orders')?.statistics()).toMatchObject({
      messages_acknowledged: 0,
      current_in_flight_count: 1,
    })
    await node.stop()
  })
})

describe('a message acknowledged too late', () => {
  it('is reported and makes the command fail, because it will be redelivered', async () => {
    const node = await createNode({
      host: '127.0.0.1',
      port: 0,
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
    })
    const queues = node.queues as NodeQueues
    let message_id = ''
    // Acknowledging the message first has the same effect as an expired visibility timeout.
    node.use({
      before({ fun }) {
        if (fun === 'queue_ack') void queues.get('orders')?.durably.acknowledge(message_id, 'cli')
      },
    })
    await node.start()
    await addQueue(node, 'orders')
    message_id = (await queues.sendAnywhere('orders', 1, { topic: 't' })).message_id
    const { code, stderr, stdout } = await mpreg(['queue', 'receive', 'orders'], {
      MPREG_URL: node.url,
    })
    expect(JSON.parse(stdout)).toMatchObject([{ message_id }])
    expect(stderr).toContain(
      `Not acknowledged in time, so the queue delivers them again: ${message_id}`,
    )
    expect(code).toBe(1)
    await node.stop()
  })
})

describe('the list of queues', () => {
  it('shows how full the queues on all nodes are in a table that fits a terminal, and full details as JSON', async () => {
    const node = await createNode({ port: 0, enableDefaultQueue: true, logLevel: 'CRITICAL' })
    await node.start()
    const queues = node.queues as NodeQueues
    await addQueue(node, 'orders')
    for (const n of [1, 2, 3]) await queues.sendAnywhere('orders', n)
    await node.call('queue_receive', 'orders')
    const settings = { port: 0, enableDefaultQueue: true, peers: [node.url], name: 'other' }
    const other = await createNode({ ...settings, logLevel: 'CRITICAL' })
    await other.start()
    await expect.poll(() => other.queues?.discover('orders').length).toBe(1)
    const list = (...more: string[]) =>
      mpreg(['queue', 'list', 'ord*', ...more], { MPREG_URL: other.url })
    const { stdout } = await list()
    expect(stdout).toContain(node.url)
    expect(stdout).toMatch(/waiting\W+in.flight\W+dead\W+consumers.*healthy\W+2\W+1\W+0\W+1\b/is)
    expect(Math.max(...stdout.split('\n').map(({ length }) => length))).toBeLessThan(120)
    expect(JSON.parse((await list('--format', 'json')).stdout)).toMatchObject({
      queues: [{ queue_name: 'orders', metadata: { max_retries: '3' } }],
    })
    await other.stop()
    await node.stop()
  })
})

describe('purging a queue', () => {
  it('needs confirmation, and reports how many messages it removed', async () => {
    const node = await createNode({
      host: '127.0.0.1',
      port: 0,
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
    })
    await node.start()
    const queues = node.queues as NodeQueues
    await addQueue(node, 'orders')
    for (const n of [1, 2]) await queues.sendAnywhere('orders', n, { topic: 't' })
    const purge = (...more: string[]) =>
      mpreg(['queue', 'purge', 'orders', ...more], { MPREG_URL: node.url })
    const refused = await purge()
    expect(refused.code).toBe(2)
    expect(refused.stderr).toMatch(/2 messages of orders .*confirm it with --yes/)
    expect(queues.get('orders')?.statistics().current_queue_size).toBe(2)
    const { code, stdout } = await purge('--yes')
    expect({ code, ...JSON.parse(stdout) }).toMatchObject({ code: 0, purged: 2 })
    await node.stop()
  })
})

describe('a removal on a terminal', () => {
  it('says what is lost and asks, also without a count, while a script is not asked', async () => {
    const node = await startNode()
    await node.declareQueue('orders')
    await node.queues?.sendAnywhere('orders', 1, { topic: 't' })
    const terminal = {
      MPREG_URL: node.url,
      NODE_OPTIONS: '--import=data:text/javascript,process.stdin.isTTY=process.stdout.isTTY=true',
    }
    for (const [command, name, question] of [
      ['delete', 'orders', 'orders is deleted with 1 message and 0 dead letters. Continue?'],
      ['discard', 'orders', 'including open runs and pending events. Continue?'],
      ['purge', 'other', 'They cannot be counted'],
    ] as const) {
      const { code, stderr } = await startMpreg(['queue', command, name], terminal).finished
      expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining(question) })
    }
    const { stdout } = await mpreg(['queue', 'delete', 'orders'], { MPREG_URL: node.url })
    expect(JSON.parse(stdout)).toMatchObject({ deleted: true })
  })
})

describe('a recurring message', () => {
  it('can be scheduled, listed with its next run and unscheduled from the command line, and survives a node restart', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'mpreg-schedules-'))
    const settings = {
      host: '127.0.0.1',
      port: 0,
      name: 'Ada',
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
      persistenceConfig: { mode: 'sqlite', dataDir: directory },
    } as const
    const before = await createNode(settings)
    await before.start()
    const command = (node: Node, ...args: string[]) =>
      mpreg(['queue', ...args], { MPREG_URL: node.url })
    await command(before, 'create', 'reports')
    const schedule = (cron: string, zone: string) =>
      command(before, 'schedule', 'reports', 'yearly', cron, '{"year":1.0}', '--time-zone', zone)
    const { stdout } = await schedule('0 9 1 1 *', 'Europe/Berlin')
    const { due_at } = JSON.parse(stdout) as { due_at: number }
    expect(new Date(due_at * 1000).toISOString()).toMatch(/^\d{4}-01-01T08:00:00.000Z$/)
    expect(await schedule('0 9 30 2 *', 'UTC')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('matches no future time'),
    })
    expect(await schedule('0 9 * * *', 'Mars')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('use a name such as Europe/Berlin'),
    })
    await before.stop()

    const after = await createNode(settings)
    await after.start()
    const info = JSON.parse((await command(after, 'info', 'reports', '--format', 'json')).stdout)
    expect(info.schedules).toEqual([
      { name: 'yearly', cron: '0 9 1 1 *', time_zone: 'Europe/Berlin', due_at },
    ])
    expect((await command(after, 'info', 'reports')).stdout).toMatch(
      /yearly .*0 9 1 1 \* .*Europe\/Berlin .*\d{4}-01-01 09:00:00/,
    )
    expect(await command(after, 'unschedule', 'reports', 'yearly')).toMatchObject({ code: 0 })
    expect(await command(after, 'unschedule', 'reports', 'yearly')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Queue reports has no schedule yearly'),
    })
    await after.stop()
    await rm(directory, { recursive: true })
  })
})

describe('a message that a cluster does not agree to', () => {
  it('can be explained by its id', async () => {
    const node = await createNode({
      host: '127.0.0.1',
      port: 0,
      clusterId: 'lyon',
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
    })
    await node.start()
    const queues = node.queues as NodeQueues
    await addQueue(node, 'prices', { max_size: 1 })
    await queues.sendAnywhere('prices', 1, { topic: 't' })
    const env = { MPREG_URL: node.url }
    const { code, stderr, stdout } = await mpreg(
      ['queue', 'send', 'prices', '2', '--clusters', 'lyon', '--quorum', '1'],
      env,
    )
    const { dispatch_id: id } = JSON.parse(stdout) as { dispatch_id: string }
    expect(code).toBe(1)
    expect(stderr).toContain(`mpreg explain dispatch ${id} shows the answer of each cluster.`)
    const explained = await mpreg(['explain', 'dispatch', id], env)
    expect(explained.stdout).toContain(`dispatch ${id}: consensus_failed`)
    expect(explained.stdout).toContain(
      '- lyon: does not qualify\n    did not agree: Queue at maximum capacity\n',
    )
    await node.stop()
  })
})
