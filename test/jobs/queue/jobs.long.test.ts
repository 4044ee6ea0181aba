/** Tests jobs on the command line, and in a database whose nodes come and go. */
import { Pool } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { Node, SettingsInput } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { start, startPair, stopAll } from './job-nodes.ts'
import { failureOf } from './jobs.ts'

describe('jobs', () => {
  it('can be shown and cancelled on the command line', async () => {
    const nodes = await startPair(() => ({}))
    onTestFinished(async () => void (await stopAll(nodes)))
    const [ada] = nodes
    const run = (...words: string[]) => mpreg(['queue', ...words], { MPREG_URL: ada.url })
    const first = await ada.submit('of-ada', 1, { messageId: 'first' })
    await run('submit', 'of-bob', '2', '--id', 'second', '--after', 'of-ada=first')
    expect((await run('info', 'of-bob')).stdout).toMatch(/second\W+of-ada=first/)
    expect(await run('cancel', 'of-ada', 'first', '--reason', 'by hand')).toMatchObject({ code: 0 })
    expect(await failureOf(first)).toMatchObject({ reason: 'by hand' })
    const { code, stdout } = await run('job', 'of-bob', 'second', '--wait')
    expect([code, JSON.parse(stdout).state]).toEqual([1, 'failed'])
  })
})

describe.runIf(isPostgresNeeded)('jobs in PostgreSQL', () => {
  let server: PostgresServer
  let nodes: [Node, Node]
  const shared = (): SettingsInput => ({
    persistenceConfig: { mode: 'postgres', postgresUrl: server.url },
  })
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    nodes = await startPair(shared)
  })
  afterAll(async () => {
    await stopAll(nodes)
    await server.dispose()
  })

  it('can be submitted within a transaction of the application', async () => {
    const [ada, bob] = nodes
    const pool = new Pool({ connectionString: server.url })
    const transaction = await pool.connect()
    onTestFinished(() => {
      transaction.release()
      return pool.end()
    })
    await transaction.query('BEGIN')
    const undone = await ada.submit('of-ada', 1, { transaction })
    await transaction.query('ROLLBACK; BEGIN')
    const job = await ada.submit('of-ada', 2, { transaction })
    await transaction.query('COMMIT')
    await using _consumer = bob.consume('of-ada', ({ payload }) => payload)
    expect([await job.result(), (await undone.status()).state]).toEqual([2, 'unknown'])
  })

  it('report their result after a database outage, which explain and the doctor show while it lasts', async () => {
    const [ada, bob] = nodes
    const result = (await ada.submit('of-ada', 5)).result()
    await server.stop()
    await waitUntil('it is noticed', () =>
      ada.explain.queue('of-ada').reason.includes('cannot serve it'),
    )
    await waitUntil(
      'the doctor reports it',
      async () =>
        (await mpreg(['doctor'], { MPREG_URL: ada.url })).stdout.includes('storage_unavailable'),
      120_000,
    )
    await server.start()
    await using _consumer = bob.consume('of-ada', ({ payload }) => payload, { onError() {} })
    expect(await result).toBe(5)
    await waitUntil('it is over', () =>
      ada.explain.queue('of-ada').reason.includes('node serves it'),
    )
  })

  it('are released by another node after the nodes that accepted them are gone, and that node drops old outcomes', async () => {
    const first = await nodes[0].submit('of-bob', 1)
    const { id } = await nodes[0].submit('of-bob', 2, { after: [first] })
    const old = [await nodes[0].submit('of-ada', 3), await nodes[0].submit('of-ada', 4)]
    for (const job of old) await job.cancel()
    await stopAll(nodes)
    const cy = await start('Cy', { ...shared(), jobOutcomesMax: 1 })
    onTestFinished(() => cy.stop())
    const result = cy.job('of-bob', id).result()
    cy.consume('of-bob', ({ payload, results }) => [payload, results])
    expect(await result).toEqual([2, [[1, []]]])
    const states = await Promise.all(old.map((job) => cy.job('of-ada', job.id).status()))
    expect(states.map(({ state }) => state)).toEqual(['unknown', 'cancelled'])
  })
})
