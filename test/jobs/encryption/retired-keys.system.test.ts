/** An endless run moves to a new key, and `mpreg storage keys` says when the old one can go. */
import { describe, expect, it } from 'vitest'
import type { EncryptionOptions, SettingsInput } from '../../../src/index.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { sampleTests } from '../../support/sampled.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { withKeys } from './keys.ts'
import { eventually, inSqlite, nodesOn } from './nodes.ts'

/** Starts a node whose workflow answers one request in each generation. */
async function deploy(settings: SettingsInput, keys: EncryptionOptions | undefined) {
  const node = await nodesOn(settings).start(keys)
  const begun: number[] = []
  await node.workflow('count', async (run, count: number) => {
    if (count === 3) return run.waitFor('kept')
    await run.step('say', ({ output }) => {
      if (count === 0) run.reportProgress('begun')
      begun.push(count)
      return output.write(`round ${count}`)
    })
    await run.answer('next', () => count)
    return run.continueAsNew(count + 1)
  }).ready
  const run = node.workflows.get('count', 'endless')
  async function next(count: number): Promise<void> {
    expect(await run.request('next', null, { id: `request-${count}` })).toBe(count)
    await eventually(() => expect(begun).toContain(count + 1))
    await eventually(async () => expect((await run.status()).state).toBe('suspended'))
  }
  return { next, node, run }
}

describe.runIf(isPostgresNeeded)('retiring a key', () => {
  const database = useDatabase()
  const inPostgres = (): SettingsInput => ({ databaseUrl: database.url, clusterId: newName() })

  describe.each(Object.entries({ inPostgres, inSqlite }))('%s', (_, storage) => {
    if (storage === inSqlite) sampleTests()

    function setUp() {
      const settings = storage()
      const from = settings.persistenceConfig?.dataDir ?? database.url
      const check = (key: string) => mpreg(['storage', 'keys', key, '--from', from])
      return { check, current: newName(), old: newName(), settings }
    }

    it.each(['an old key', 'no key'])('moves a continued run from %s', async (before) => {
      const { check, current, old, settings } = setUp()
      const first = await deploy(settings, before === 'no key' ? undefined : withKeys(old))
      await first.node.workflows.start('count', 0, { id: 'endless' })
      await first.run.signal('kept', 'for the end')
      await first.next(0)
      await first.node.stop()

      const second = await deploy(settings, withKeys(current, old))
      await second.next(1)
      expect(await check(old)).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('No value'),
      })
      expect(await check(current)).toMatchObject({
        code: 1,
        stdout: expect.stringContaining('job endless'),
      })
      await second.node.stop()

      const { run } = await deploy(settings, withKeys(current))
      expect(await run.request('next', null, { id: 'request-0' })).toBe(0)
      expect(await run.request('next', null)).toBe(2)
      expect(await run.result()).toBe('for the end')
      expect((await run.status()).progress).toBe('begun')
      const chunks: unknown[] = []
      for await (const chunk of run.output()) chunks.push(chunk)
      expect(JSON.stringify(chunks)).toMatch(/round 0.*round 1.*round 2/)
    })

    it('finds the key in a run that has not continued, in messages and in schedules', async () => {
      const { check, current, old, settings } = setUp()
      const { node } = await deploy(settings, withKeys(old))
      await node.workflows.start('count', 0, { id: 'endless' })
      for (const queue of ['mails', 'ticks']) await node.declareQueue(queue)
      await node.send('mails', 1, { messageId: 'm-1' })
      await node.anywhere.queues.schedule('ticks', 'yearly', { cron: '0 0 1 1 *', payload: 1 })
      await node.stop()
      await deploy(settings, withKeys(current, old))
      expect((await check(old)).stdout).toMatch(
        /mails.*message m-1.*ticks.*schedule.*workflow.count/s,
      )
      expect((await check(current)).code).toBe(0)
    })
  })
})
