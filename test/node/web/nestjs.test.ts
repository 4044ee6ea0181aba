/**
 * `mpreg/nestjs`, with its decorators applied as functions. guide.system.test.ts compiles a program
 * that has them as syntax.
 */
import { Injectable, Module, type ModuleMetadata, Scope } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  InjectMpreg,
  MPREG_NODE,
  MpregConsumer,
  MpregFunction,
  MpregModule,
  MpregSubscribe,
} from '../../../src/nestjs.ts'
import type { Node } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { connected, post, QUIET } from './web-world.ts'

const QUIET_APP = { logger: false, abortOnError: false } as const

function decorate(
  type: { readonly prototype: object },
  method: string,
  decorator: MethodDecorator,
): void {
  decorator(type.prototype, method, Object.getOwnPropertyDescriptor(type.prototype, method) ?? {})
}

function moduleOf(metadata: ModuleMetadata) {
  const type = class {}
  Module(metadata)(type)
  return type
}

class Shop {
  readonly events: string[] = []
  readonly mayInvoice = Promise.withResolvers<void>()
  readonly #node: Node

  constructor(node: Node) {
    this.#node = node
  }

  async onModuleInit(): Promise<void> {
    await addQueue(this.#node, 'invoices')
  }

  async order(item: string): Promise<string> {
    await this.#node.send('invoices', item)
    this.#node.publish('orders.created', item)
    return `${item} is ordered`
  }

  note({ payload }: { payload: string }): void {
    this.events.push(`heard ${payload}`)
  }

  async invoice({ payload }: { payload: string }): Promise<void> {
    this.events.push(`invoicing ${payload}`)
    await this.mayInvoice.promise
    this.events.push(await this.#node.call<string>('echo', `invoiced ${payload}`))
  }
}
InjectMpreg()(Shop, undefined, 0)
decorate(Shop, 'order', MpregFunction('shop.order'))
decorate(Shop, 'note', MpregSubscribe('orders.#'))
decorate(Shop, 'note', MpregSubscribe('refunds.#'))
decorate(Shop, 'invoice', MpregConsumer('invoices'))

describe('the NestJS module', () => {
  it('runs decorated methods, serves on the port, and finishes consumers before it stops the node', async () => {
    const config = moduleOf({
      providers: [{ provide: 'cluster', useValue: 'shop' }],
      exports: ['cluster'],
    })
    const mpreg = MpregModule.forRootAsync({
      imports: [config],
      inject: ['cluster'],
      useFactory: async (clusterId: string) => ({
        settings: { ...QUIET, clusterId, enableDefaultQueue: true },
        gateway: { functions: ['shop.order'] },
      }),
    })
    const feature = moduleOf({ providers: [Shop, { provide: 'alias', useExisting: Shop }] })
    const app = await NestFactory.create(moduleOf({ imports: [mpreg, feature] }), QUIET_APP)
    await app.listen(0, '127.0.0.1')
    const [url, shop, node] = [await app.getUrl(), app.get(Shop), app.get<Node>(MPREG_NODE)]

    const answer = await post(`${url}/api/shop.order`, { item: 'fig' })
    const page = await connected(`${url.replace('http', 'ws')}/mpreg`)
    await page.publish('refunds.made', 'pear')
    await expect
      .poll(() => shop.events.toSorted())
      .toEqual(['heard fig', 'heard pear', 'invoicing fig'])
    const closed = app.close()
    shop.mayInvoice.resolve()
    await closed

    expect(await answer.json()).toBe('fig is ordered')
    expect(shop.events.at(-1)).toBe('invoiced fig')
    expect([node.settings.clusterId, node.endpoints]).toEqual(['shop', []])
  })

  it('works without a web server, and names a function after its method', async () => {
    class Sums {
      add(a: number, b: number): number {
        return a + b
      }
    }
    decorate(Sums, 'add', MpregFunction())
    const root = moduleOf({
      imports: [MpregModule.forRoot({ settings: QUIET })],
      providers: [Sums],
    })

    const app = await NestFactory.createApplicationContext(root, QUIET_APP)
    onTestFinished(() => app.close())

    expect(await app.get<Node>(MPREG_NODE).call('add', 1, 2)).toBe(3)
  })

  it('rejects a decorated method of a request-scoped class', async () => {
    class Cart {
      total(): number {
        return 0
      }
    }
    Injectable({ scope: Scope.REQUEST })(Cart)
    decorate(Cart, 'total', MpregFunction())
    const root = moduleOf({
      imports: [MpregModule.forRoot({ settings: QUIET })],
      providers: [Cart],
    })
    const app = await NestFactory.create(root, QUIET_APP)
    onTestFinished(() => app.close())

    await expect(app.init()).rejects.toThrow('Cart.total has a decorator of MPREG')
  })
})
