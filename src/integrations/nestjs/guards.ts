/**
 * Runs the guards of NestJS before a function. They see a context of the type `rpc`, whose data is
 * the list of arguments and whose context is the running call.
 *
 * The data is never a single argument: a guard written for HTTP takes the data for its request, and
 * would believe a `user` or `headers` that the caller made up.
 */
import { type CanActivate, HttpException, HttpStatus, type Type } from '@nestjs/common'
import type { ApplicationConfig, DiscoveryService } from '@nestjs/core'
import { ExecutionContextHost } from '@nestjs/core/helpers/execution-context-host.js'
import type { FunctionOptions } from '../../core/rpc/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { Method } from './decorators.ts'

export type Provider = ReturnType<DiscoveryService['getProviders']>[number]

/** The metadata key under which `@UseGuards` lists guards. */
const GUARDS = '__guards__'
const REFUSALS: readonly number[] = [HttpStatus.UNAUTHORIZED, HttpStatus.FORBIDDEN]

/** The option `globalGuards`. */
type GlobalGuards = boolean | 'functions' | undefined

export class Guards {
  readonly #config: ApplicationConfig
  readonly #globalGuards: GlobalGuards

  constructor(config: ApplicationConfig, globalGuards: GlobalGuards) {
    this.#config = config
    this.#globalGuards = globalGuards
  }

  /**
   * Returns the `authorize` hook that runs the guards of a method, or undefined if it has none.
   * @throws InvalidOptionError for a guard that cannot be run, or that would be skipped unasked
   */
  authorizerOf(provider: Provider, method: Method): FunctionOptions['authorize'] {
    const type: Type = provider.instance.constructor
    const own = [type, method]
      .flatMap((target): (CanActivate | Type)[] => Reflect.getMetadata(GUARDS, target) ?? [])
      .map((guard) => (typeof guard === 'function' ? instanceOf(guard, provider) : guard))
    const guards = [...this.#global(), ...own]
    if (guards.length === 0) return undefined
    return async (call, args) => {
      const context = new ExecutionContextHost([args, call], type, method)
      context.setType('rpc')
      try {
        for (const guard of guards) if (!(await verdictOf(guard.canActivate(context)))) return false
        return true
      } catch (error) {
        if (error instanceof HttpException && REFUSALS.includes(error.getStatus())) return false
        throw error
      }
    }
  }

  /**
   * Checks a subscriber or a consumer. It has no caller whom a guard could refuse.
   * @throws InvalidOptionError if the method or its class has a guard, or if a global guard would
   *   be skipped unasked
   */
  demandNone(type: Type, name: string, method: Method): void {
    if ([type, method].some((target) => Reflect.getMetadata(GUARDS, target)?.length > 0))
      throw new InvalidOptionError(
        `the guards of ${type.name}.${name} cannot run for events or queue messages: move the subscriber or consumer to a method and a class without @UseGuards, and limit who may publish or send with token_rights`,
      )
    if (this.#hasGlobal() && this.#globalGuards !== false && this.#globalGuards !== 'functions')
      throw new InvalidOptionError(
        `the application's global guards cannot run for ${type.name}.${name}, because events and queue messages have no caller: limit who may publish or send with token_rights, and give MpregModule the option globalGuards: 'functions' to run the guards before functions only, or false to skip them there too`,
      )
  }

  #hasGlobal(): boolean {
    return this.#config.getGlobalGuards().length + this.#config.getGlobalRequestGuards().length > 0
  }

  #global(): readonly CanActivate[] {
    if (this.#globalGuards === true || this.#globalGuards === 'functions') {
      const [scoped] = this.#config.getGlobalRequestGuards()
      if (scoped !== undefined) throw unusable(scoped.name)
      return this.#config.getGlobalGuards()
    }
    if (this.#globalGuards !== false && this.#hasGlobal()) {
      throw new InvalidOptionError(
        'the application has global guards, which do not protect methods with @MpregFunction by themselves: give MpregModule the option globalGuards: true to run them, or false if those methods need none',
      )
    }
    return []
  }
}

function instanceOf(guard: Type, { host }: Provider): CanActivate {
  const wrapper = host?.injectables.get(guard)
  if (wrapper === undefined || wrapper.isTransient || !wrapper.isDependencyTreeStatic())
    throw unusable(guard.name)
  return wrapper.instance as CanActivate
}

function unusable(guard: string): InvalidOptionError {
  return new InvalidOptionError(
    `the guard ${guard} protects a method with @MpregFunction, and has no single instance: give it and its dependencies the default scope`,
  )
}

/** As in Nest, the last value of an observable decides. */
async function verdictOf(answer: ReturnType<CanActivate['canActivate']>): Promise<boolean> {
  const verdict = await answer
  if (typeof verdict !== 'object' || typeof verdict?.subscribe !== 'function')
    return Boolean(verdict)
  let last = false
  await verdict.forEach((value) => {
    last = value
  })
  return last
}
