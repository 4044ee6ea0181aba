/** Tests sending messages within a PostgreSQL transaction of the application. */
import { Pool, type PoolClient } from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import {
  connect,
  InvalidOptionError,
  JobRemovedError,
  QueueNotInDatabaseError,
} from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { queueAt } from './key-features.ts'

/** @param nodes Returns two nodes that share their queues in the database at `url`. */
export function transactionFeatures(nodes: () => readonly [Node, Node], url: () => string): void {
  async function begin(connectionString = url()): Promise<PoolClient> {
    const pool = new Pool({ connectionString })
    const connection = await pool.connect()
    onTestFinished(async () => {
      connection.release()
      await pool.end()
    })
    await connection.query('BEGIN')
    return connection
  }

  it('has the message of a transaction if and only if that commits, and wakes consumers then', async () => {
    const { name, payloads, receive } = await queueAt(nodes())
    await using client = await connect(nodes()[0].url)
    const transaction = await begin()
    await client.send(name, 'rolled back', { transaction })
    await transaction.query('ROLLBACK; BEGIN')
    const id = await client.send(name, { no: 42 }, { transaction, headers: { a: 'ü' } })
    expect(await payloads()).toEqual([])
    const waiting = receive(9, 20)
    await transaction.query('COMMIT')
    expect(await waiting).toMatchObject([
      { message_id: id, payload: { no: 42 }, options: { headers: { a: 'ü' } } },
    ])
  })

  it('sends nothing if a rollback overtakes the send, also not in the next transaction', async () => {
    const { name, payloads } = await queueAt(nodes())
    await using remote = await connect(nodes()[0].url)
    for (const node of nodes()) await node.declareQueue('workflow.overtaken')
    const connection = await begin()
    const query = (text: string, values: string[]) => connection.query(text, values)
    for (const client of [remote, nodes()[0]])
      for (const transaction of [connection, { query }])
        for (const next of ['', '; BEGIN']) {
          const sends = [
            () => client.send(name, 'sent', { transaction }),
            () => client.submit(name, 'submitted', { transaction }),
            () => client.workflows.start('overtaken', null, { transaction }),
          ]
          for (const send of sends) {
            const refused = expect(send()).rejects.toThrow(InvalidOptionError)
            await connection.query(`ROLLBACK${next}`)
            await refused
            await connection.query('COMMIT; BEGIN')
          }
        }
    const late = remote.send(name, 'overtaken by its commit', { transaction: connection })
    await connection.query('COMMIT')
    await late
    expect(await payloads()).toEqual(['overtaken by its commit'])
  })

  it('replaces a message only if the transaction commits, and delays no other sender of the key', async () => {
    const { ask, send } = await queueAt(nodes())
    const options = { replaceKey: 'a', delaySeconds: 600 }
    const waiting = async () =>
      (await ask<{ payload: unknown }[]>('queue_peek')).map((one) => one.payload)
    await send('old', options)
    const transaction = await begin()
    await send('rolled back', { ...options, transaction })
    await transaction.query('ROLLBACK; BEGIN')
    expect(await waiting()).toEqual(['old'])
    await send('committed', { ...options, transaction })
    await transaction.query('COMMIT; BEGIN')
    expect(await waiting()).toEqual(['committed'])
    await send('slow', { ...options, transaction })
    await send('latest', options)
    await transaction.query('COMMIT')
    await expect.poll(waiting).toEqual(['latest'])
  })

  it('submits and replaces jobs within a transaction', async () => {
    const { name } = await queueAt(nodes())
    const [here, there] = nodes()
    const old = await here.submit(name, 1, { replaceKey: 'a' })
    const transaction = await begin()
    const job = await here.submit(name, 2, { replaceKey: 'a', transaction })
    await transaction.query('COMMIT')
    await using _ = there.consume<number>(name, ({ payload }) => payload * 21)
    await expect(old.result()).rejects.toThrow(JobRemovedError)
    expect(await job.result()).toBe(42)
  })

  it('knows repeated and duplicate messages within transactions too', async () => {
    const { payloads, send } = await queueAt(nodes(), { enable_deduplication: true })
    await send('once', { messageId: 'report' })
    const transaction = await begin()
    expect(await send('again', { messageId: 'report', transaction })).toBe('report')
    await expect(send('once', { messageId: 'next', transaction })).rejects.toThrow('Duplicate')
    await send('new', { messageId: 'next', transaction })
    await transaction.query('COMMIT')
    expect(await payloads()).toEqual(['once', 'new'])
  })

  it('lets other messages pass one that waits for the transaction that has sent its id', async () => {
    const { payloads, send } = await queueAt(nodes())
    const transaction = await begin()
    await send('rolled back', { messageId: 'report', transaction })
    const waiting = send('again', { messageId: 'report' })
    await Promise.all([send('with an id', { messageId: 'other' }), send('plain')])
    await transaction.query('ROLLBACK')
    await waiting
    expect(await payloads()).toEqual(['with an id', 'plain', 'again'])
  })

  it('submits no job within a transaction whose id the queue knows', async () => {
    const { name } = await queueAt(nodes())
    const [node] = nodes()
    const job = await node.submit(name, 2, { after: [await node.submit(name, 1)] })
    const transaction = await begin()
    await node.submit(name, 3, { messageId: job.id, transaction })
    await transaction.query('COMMIT')
    expect((await job.status()).state).toBe('blocked')
  })

  it('treats text that PostgreSQL cannot store as other sends do, and the transaction goes on', async () => {
    const config = { fair_share: true, max_size_per_key: 1_000, enable_deduplication: true }
    const { name } = await queueAt(nodes(), config)
    const [node] = nodes()
    await using client = await connect(node.url)
    const transaction = await begin()
    let sends = 0
    const outcomeOf = (sent: Promise<unknown>) =>
      sent.then(
        () => 'accepted',
        (error: Error) => /U\+0000|visible ASCII/.exec(error.message)?.[0] ?? error.message,
      )
    for (const sender of [node, client])
      for (const sign of ['\0', '\ud83d', '\\u0000'])
        for (const field of [
          'orderKey',
          'fairKey',
          'replaceKey',
          'topic',
          'messageId',
          'headers',
        ]) {
          const send = (more: object) => {
            const text = `a${sign}${++sends}`
            const options = { [field]: field === 'headers' ? { [text]: text } : text, ...more }
            return outcomeOf(sender.send(name, text, options))
          }
          expect(await send({ transaction }), JSON.stringify([field, sign])).toBe(await send({}))
          await transaction.query('SELECT 1')
        }
    await expect(node.submit(name, 1, { orderKey: '\0', transaction })).rejects.toThrow(
      /order key.*U\+0000/,
    )
    const other = await queueAt(nodes())
    const text = 'a\0 \\u0000'
    await node.send(other.name, text, { transaction, headers: { text }, orderKey: '\\u0000\ud83d' })
    await transaction.query('COMMIT')
    expect(await other.receive(1, 20)).toMatchObject([
      { payload: text, options: { headers: { text } } },
    ])
  })

  it('needs two grants for the user of the transaction, and names them', async () => {
    const { payloads, send } = await queueAt(nodes())
    const transaction = await begin()
    await transaction.query('CREATE ROLE shop; SET ROLE shop')
    await expect(send(1, { transaction })).rejects.toThrow('grant it USAGE on schema mpreg')
    await transaction.query(`RESET ROLE; GRANT USAGE ON SCHEMA mpreg TO shop;
      GRANT EXECUTE ON FUNCTION mpreg.send_prepared TO shop; SET ROLE shop`)
    await send(2, { transaction })
    await transaction.query('COMMIT')
    expect(await payloads()).toEqual([2])
  })

  it('refuses a pool behind any adapter, and sends nothing through it', async () => {
    const { payloads, send } = await queueAt(nodes())
    const pool = new Pool({ connectionString: url(), max: 1 })
    onTestFinished(() => pool.end())
    const adapterOf = (connection: Pool | PoolClient) => ({
      sql: (parts: readonly string[], ...values: string[]) =>
        connection.query(
          parts.reduce((text, part, index) => `${text}$${index}${part}`),
          values,
        ),
    })
    const query = (text: string, values: string[]) => pool.query(text, values)
    for (const transaction of [{ query }, adapterOf(pool)])
      await expect(send('pool', { transaction })).rejects.toThrow(InvalidOptionError)
    const connection = await begin()
    await connection.query('SAVEPOINT nested')
    await send('adapter', { transaction: adapterOf(connection) })
    await connection.query('COMMIT')
    await send('single connection', { transaction: connection })
    expect(await payloads()).toEqual(['adapter', 'single connection'])
  })

  it('refuses a queue that is not in the database of the transaction, which can go on', async () => {
    const { name, send } = await queueAt(nodes())
    const other = await begin(new URL('/template1', url()).href)
    await expect(send(1, { transaction: other })).rejects.toThrow(QueueNotInDatabaseError)
    await other.query('SELECT 1')

    const transaction = await begin()
    const alone = await createNode({ port: 0, enableDefaultQueue: true, logLevel: 'CRITICAL' })
    onTestFinished(() => alone.stop())
    await alone.start()
    await addQueue(alone, name)
    await expect(alone.send(name, 1, { transaction })).rejects.toThrow(QueueNotInDatabaseError)

    await transaction.query('DELETE FROM mpreg.queue WHERE name = $1', [name])
    await expect(send(1, { transaction })).rejects.toThrow('the queue is in another database')
    await transaction.query('ROLLBACK')
    const pool = new Pool({ connectionString: url() })
    await expect(send(1, { transaction: pool })).rejects.toThrow(InvalidOptionError)
  })
}
