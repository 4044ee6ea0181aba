/** What becomes of the cancellations and the kept runs of this release after a rollback. */
import { describe, expect, it, vi } from 'vitest'
import * as present from '../../src/index.ts'
import { History } from '../../src/jobs/workflows/history.ts'
import { startWithKeys } from '../jobs/encryption/encrypted-node.ts'
import { withKeys } from '../jobs/encryption/keys.ts'
import { tested } from '../support/matrix.ts'
import { STORAGES, startNode } from '../support/nodes.ts'
import type { EventNode } from './open-events.ts'
import { buildRelease, releasesSince } from './releases.ts'

/** Its one step fails until `work` is replaced. */
class Shop {
  readonly stepKeys: string[] = []
  readonly #storage: present.SettingsInput
  node!: EventNode
  work = async (): Promise<unknown> => Promise.reject(new Error('the provider is down'))

  constructor(storage: present.SettingsInput) {
    this.#storage = storage
  }

  async deploy(release: typeof present, encryption = withKeys('k', 'other')): Promise<void> {
    await this.node?.stop()
    const defaults = release === present ? '0.8' : '0.7'
    this.node = await startWithKeys(release, { ...this.#storage, defaults }, encryption)
    const charge = ({ idempotencyKey }: { readonly idempotencyKey: string }) => {
      this.stepKeys.push(idempotencyKey)
      return this.work()
    }
    const order = (run: present.EventRunContext) =>
      run.waitFor('placed').then(() => run.step('charge', charge, { retries: 0 }))
    await this.node.workflow('order', order, {
      on: { event: 'placed', key: 'id' },
      receives: 'placed',
      cancelOn: 'withdrawn',
      queue: release === present ? { requireEncryption: true } : {},
      onError() {},
      onFailed() {},
    }).ready
  }

  async send(name: string, id: string): Promise<unknown> {
    return (await this.node.events.send(name, { id })).effects()
  }

  run(id: string) {
    return this.node.workflows.get('order', id)
  }

  async endOf(id: string): Promise<string> {
    await Promise.allSettled([this.run(id).result()])
    return (await this.run(id).status()).state
  }

  async retry(id: string): Promise<string> {
    await this.run(id).retry()
    return this.endOf(id)
  }
}

/** The worker does not learn of the cancellation in time. */
async function cancelWhileFailing(shop: Shop, id: string): Promise<void> {
  const { work } = shop
  const { addSignal } = History.prototype
  using _ = vi.spyOn(History.prototype, 'addSignal').mockImplementation(function (
    this: History,
    text,
  ) {
    addSignal.call(this, text)
    this.cancelRequest = undefined
  })
  shop.work = () => shop.send('withdrawn', id).then(work)
  await shop.send('placed', id)
  expect(await shop.endOf(id)).toBe('failed')
  shop.work = work
}

describe.each(tested(...releasesSince('0.7.0')))('a rollback to %s', (version) => {
  it.each(STORAGES)('on %s keeps cancellations, and the keys of kept runs', async (_, create) => {
    const earlier: typeof present = await import(buildRelease(version).module('index.js'))
    const shop = new Shop(await create())
    await shop.deploy(present)
    await cancelWhileFailing(shop, 'failing')
    for (const id of ['replaced', 'replaced', 'keyless', 'keyless-too']) {
      await shop.send('placed', id)
      expect(await shop.endOf(id)).toBe('failed')
    }
    await shop.deploy(present, withKeys('other'))
    for (const id of ['keyless', 'keyless-too']) await shop.send('withdrawn', id)

    shop.work = async () => null
    const [, firstKey] = shop.stepKeys.splice(0)
    await shop.deploy(earlier)
    const ends = [await shop.retry('failing'), await shop.retry('keyless')]
    expect(ends).toEqual(['cancelled', 'cancelled'])

    // The manual says to leave a kept run alone until the next upgrade.
    await shop.deploy(present)
    expect(await shop.retry('keyless-too')).toBe('cancelled')
    const { runs } = await shop.node.workflows.list({ workflow: 'order' })
    expect(await shop.retry(`${runs.find(({ id }) => id.includes('~kept-'))?.id}`)).toBe(
      'completed',
    )
    expect(shop.stepKeys).toEqual([firstKey])
  })

  it('leaves the signals of a newer client working', async () => {
    const earlier: typeof present = await import(buildRelease(version).module('index.js'))
    const node = await startNode(earlier, { defaults: '0.7' })
    await node.workflow('w', (run) => run.waitFor('go')).ready
    await using client = await present.connect({ url: node.url, defaults: '0.8' })
    const run = await client.workflows.start('w', null)
    expect(await run.signal('go', 7)).toBe(true)
    expect(await run.result()).toBe(7)
  })
})
