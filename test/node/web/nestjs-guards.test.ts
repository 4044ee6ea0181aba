/** The guards of a NestJS application protect its functions as they protect its routes. */
import {
  type CanActivate,
  type ExecutionContext,
  Inject,
  Logger,
  Module,
  type Provider,
  UnauthorizedException,
  UseGuards,
} from '@nestjs/common'
import { APP_GUARD, NestFactory } from '@nestjs/core'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { MPREG_NODE, MpregFunction, MpregModule } from '../../../src/nestjs.ts'
import type { Node } from '../../../src/node/app/index.ts'
import { QUIET } from './web-world.ts'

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
  readonly globalGuards?: boolean
  readonly authorize?: () => boolean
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
  for (const mark of [UseGuards(...onMethod), MpregFunction(undefined, { authorize })])
    mark(Refunds.prototype, 'refund', descriptor)
  UseGuards(...onClass)(Refunds)
  class Shop {}
  Module({
    imports: [MpregModule.forRoot({ settings: QUIET, globalGuards })],
    providers: [Refunds, { provide: 'limit', useValue: 100 }, ...providers],
  })(Shop)
  const app = await NestFactory.createApplicationContext(Shop, {
    logger: false,
    abortOnError: false,
  })
  onTestFinished(() => app.close())
  const node = app.get<Node>(MPREG_NODE)
  return (argument: unknown) => node.call('refund', argument).catch(String)
}

describe('a guard of NestJS', () => {
  const global = [{ provide: APP_GUARD, useClass: LimitGuard }]

  it.each<[string, Arrangement]>([
    ['the method', { onMethod: [LimitGuard] }],
    ['the class', { onClass: [LimitGuard] }],
    ['the application, where globalGuards is set,', { providers: global, globalGuards: true }],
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

  it('that is global does not run by default, and the start warns of that', async () => {
    using warn = vi.spyOn(Logger.prototype, 'warn')
    expect(await (await start({ providers: global }))(101)).toBe('refunded')
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('globalGuards'))
  })
})
