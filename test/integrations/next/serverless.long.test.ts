import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { rentPostgres } from '../../node/storage/rented-postgres.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { ServerlessHost } from './serverless-host.ts'

const POOLED = { poolers: [{ pool_mode: 'transaction' }] }
const idsOf = (round: number, length: number) =>
  Array.from({ length }, (_, n) => `order-${round}-${n}`)

describe('an application on a serverless host, behind PgBouncer', () => {
  it('completes 1,000 runs, and a node that starts afterwards finds their slow step', async () => {
    await using database = await rentPostgres(POOLED)
    await using host = new ServerlessHost(database.url)
    await host.call('shop.open')
    let slowSinceMs = 0
    for (let round = 0; round < 20; round++) {
      if (round === 12) {
        // The other waits of an order vary by about a second, which would hide a smaller delay.
        host.slowDownLabels(3_000)
        slowSinceMs = Date.now()
      }
      await Promise.all([host.runOrders(idsOf(round, 50)), sleep(10_000)])
    }
    await host.frozen()
    const attempts = host.effects().filter((line) => !line.startsWith('tick/')).length
    console.log(`${attempts} attempts of 3,000 steps, and ${host.kills.atLimit} kills`, host.log)

    const laptop = await startMonitored({ databaseUrl: database.url, port: 0 })
    onTestFinished(laptop.stop)
    // Without a time, the command would report the latest change, which is that the runs have
    // stopped.
    const investigate = async () =>
      (
        await mpreg(['investigate', 'order', '--since', new Date(slowSinceMs).toISOString()], {
          MPREG_MONITORING_URL: laptop.url,
        })
      ).stdout
    await expect
      .poll(investigate, { interval: 2_000, timeout: 30_000 })
      .toMatch(/^.*'print-label'.*up from/)
    console.log(await investigate())
  }, 1_800_000)

  it('loses nothing through 30 kills', async () => {
    await using database = await rentPostgres(POOLED)
    await using host = new ServerlessHost(database.url)
    const rounds: Promise<void>[] = []
    host.slowDownLabels(600)
    await host.call('shop.open')
    while (host.kills.atRandom < 30) {
      if (rounds.length <= host.kills.atRandom)
        rounds.push(host.runOrders(idsOf(rounds.length, 10)))
      await sleep(2_000 + 4_000 * Math.random())
      host.killOne()
    }
    await Promise.all(rounds)
    const attempts = host.effects().filter((line) => !line.startsWith('tick/')).length
    console.log(`${attempts} attempts of ${30 * rounds.length} steps`, host.kills)
  }, 1_800_000)
})
