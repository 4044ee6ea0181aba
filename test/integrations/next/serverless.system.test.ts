import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { type RentedPostgres, rentPostgres } from '../../node/storage/rented-postgres.ts'
import { ServerlessHost } from './serverless-host.ts'

describe.runIf(isPostgresNeeded)('an application on a serverless host, behind PgBouncer', () => {
  let database: RentedPostgres
  beforeAll(async () => {
    database = await rentPostgres({ poolers: [{ pool_mode: 'transaction' }] })
  })
  afterAll(() => database?.[Symbol.asyncDispose]())

  it('works on a run right after its request, and shows it only to its user', async () => {
    await using host = new ServerlessHost(database.url, { forMs: 60_000 })
    const statusFor = (user: string, workflow: string, id: string) =>
      host.request(`/mpreg/status/workflow.${workflow}/${encodeURIComponent(id)}`, {
        headers: { cookie: `user=${user}` },
      })
    const id = await host.call('report.start', [{ pages: 2 }])
    const poll = () =>
      host.call('queue_job_status', [], {
        queue_name: 'workflow.report',
        job_ids: [id],
        wait_seconds: 20,
      })
    await expect.poll(poll).toMatchObject([{ result: 'The report has 300 words.' }])
    expect((await statusFor('eve', 'report', id)).status).toBe(404)

    expect(await host.call('shop.quote')).toBe(7)

    const broken = await host.call('shop.break')
    await host.frozen()
    const { text } = await statusFor('ada', 'broken', broken)
    expect(JSON.parse(text).state).toBe('failed')
    const reports = await host.call('queue_job_status', [], {
      queue_name: 'workflow.broken',
      job_ids: [broken],
    })
    expect(JSON.stringify(reports)).not.toMatch(/error_details|serverless-app/)
    expect(host.log).toBe('')
    await expect(host.call('shop.announce')).rejects.toThrow('node.publish needs a fabric')
  })

  it.each(['right', ''])(
    "refuses the scheduler's route without the secret '%s'",
    async (secret) => {
      await using host = new ServerlessHost(database.url, { secret, forMs: 60_000 })
      for (const authorization of [
        '',
        'Bearer ',
        'Bearer undefined',
        'Bearer righ',
        'Bearer right',
      ]) {
        const { status } = await host.request('/mpreg/work', { headers: { authorization } })
        expect(status).toBe(secret && authorization === 'Bearer right' ? 200 : 401)
      }
    },
  )

  it('loses no run and repeats no stored step, and fires its schedule', async () => {
    await using host = new ServerlessHost(database.url)
    await host.call('shop.open')
    await host.runOrders(Array.from({ length: 40 }, (_, n) => `order-${n}`))
    await expect.poll(() => host.tick().then(() => host.effects().join())).toContain('tick/')
  })
})
