/** The guards of a NestJS application protect its functions as they protect its routes. */
import {
  type CanActivate,
  type ExecutionContext,
  Inject,
  Module,
  type Provider,
  UnauthorizedException,
  UseGuards,
} from '@nestjs/common'
import { APP_GUARD, NestFactory } from '@nestjs/core'
import { describe, expect, it, onTestFinished } from 'vitest'
import { MpregConsumer, MpregFunction, MpregModule, MpregSubscribe } from '../../../src/nestjs.ts'
import { createQuietNode } from './web-world.ts'

class LimitGuard implements CanActivate {
  readonly #limit: number

  constructor(limit: number) {
    this.#limit = limit
  }

  canActivate(context: ExecutionContext): boolean {
    return context.switchToRpc().getData()[0] <= this.#limit
  }
}
Inject('limit')(LimitGuard, undefined, 0)

interface Arrangement {
  readonly onMethod?: Parameters<typeof UseGuards>
  readonly onClass?: Parameters<typeof UseGuards>
  readonly providers?: readonly Provider[]
  readonly globalGuards?: boolean | 'functions'
  readonly authorize?: () => boolean
  /** Replaces `MpregFunction`. */
  readonly decorator?: MethodDecorator
}

/** Returns a function that calls `refund`, and resolves with its result or its error. */
async function start(arrangement: Arrangement) {
  const { authorize, globalGuards, onClass = [], onMethod = [], providers = [] } = arrangement
  class Refunds {
    refund(): string {
      return 'refunded'
    }
  }
  const descriptor = Object.getOwnPropertyDescriptor(Refunds.prototype, 'refund') ?? {}
  const { decorator = MpregFunction(undefined, { authorize }) } = arrangement
  for (const mark of [UseGuards(...onMethod), decorator])
    mark(Refunds.prototype, 'refund', descriptor)
  UseGuards(...onClass)(Refunds)
  const node = await createQuietNode()
  class Shop {}
  Module({
    imports: [MpregModule.forRoot({ node, globalGuards })],
    providers: [Refunds, { provide: 'limit', useValue: 100 }, ...providers],
  })(Shop)
  const app = await NestFactory.createApplicationContext(Shop, {
    logger: false,
    abortOnError: false,
  })
  onTestFinished(() => app.close())
  return (argument: unknown) => node.call('refund', argument).catch(String)
}

describe('a guard of NestJS', () => {
  const global = [{ provide: APP_GUARD, useClass: LimitGuard }]

  it.each<[string, Arrangement]>([
    ['the method', { onMethod: [LimitGuard] }],
    ['the class', { onClass: [LimitGuard] }],
    ['the application, where globalGuards is set,', { providers: global, globalGuards: true }],
    ['the application, for functions,', { providers: global, globalGuards: 'functions' }],
  ])('of %s decides each call', async (_, arrangement) => {
    const refund = await start(arrangement)
    expect(await refund(100)).toBe('refunded')
    expect(await refund(101)).toMatch(/forbidden/i)
  })

  it.each<[string, CanActivate['canActivate']]>([
    ['a promise', async () => false],
    ['an exception', () => Promise.reject(new UnauthorizedException())],
    ['the request of HTTP', (context) => context.switchToHttp().getRequest().user === 'admin'],
  ])('refuses by %s', async (_, canActivate) => {
    const refund = await start({ onMethod: [{ canActivate }] })
    expect(await refund({ user: 'admin' })).toMatch(/forbidden/i)
  })

  it("does not pass the arguments to the flag of the method's own authorize", async () => {
    const authorize = (_call?: unknown, isOpen = false) => isOpen
    expect(await (await start({ onMethod: [LimitGuard], authorize }))(1)).toMatch(/forbidden/i)
  })

  it('that is global stops the start until globalGuards is set', async () => {
    await expect(start({ providers: global })).rejects.toThrow('globalGuards')
    expect(await (await start({ providers: global, globalGuards: false }))(101)).toBe('refunded')
  })

  it.each([MpregSubscribe('a'), MpregConsumer('a')])(
    'that is global is skipped for subscribers and consumers only if globalGuards says so',
    async (decorator) => {
      const arrangement = { providers: global, decorator }
      const refusal = /global guards cannot run for Refunds.refund.*'functions'/
      await expect(start(arrangement)).rejects.toThrow(refusal)
      await expect(start({ ...arrangement, globalGuards: true })).rejects.toThrow(refusal)
      await start({ ...arrangement, globalGuards: 'functions' })
      await start({ ...arrangement, globalGuards: false })
      await start({ decorator, globalGuards: true })
    },
  )

  it.each(['onMethod', 'onClass'])('%s of a subscriber stops the start', async (place) => {
    await expect(start({ [place]: [LimitGuard], decorator: MpregSubscribe('a') })).rejects.toThrow(
      'the guards of Refunds.refund cannot run',
    )
  })
})
