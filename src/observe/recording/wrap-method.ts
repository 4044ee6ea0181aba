/** Wraps a method of another library, beside the wrappers of other tools. */
import type { Cancel, Patch } from '../../core/base/index.ts'

export type Method<This> = (this: This, ...args: unknown[]) => unknown
export type Wrapper<This> = (self: This, args: unknown[], original: Method<This>) => unknown

const UNCALLED = Symbol('uncalled')

/**
 * Replaces a method until the patch is undone. If another library has wrapped it again by then, the
 * wrapper stays in place, and only passes calls on. If the wrapper itself throws, the application
 * still gets the outcome of exactly one call of the original.
 */
export function wrapMethod<This>(
  patch: Patch,
  prototype: object,
  name: string,
  wrapper: Wrapper<This>,
): void {
  const original: Method<This> & { __unwrap?: unknown } = Reflect.get(prototype, name)
  function measured(this: This, ...args: unknown[]): unknown {
    if (patch.isUndone) return original.apply(this, args)
    let outcome: unknown = UNCALLED
    let hasThrown = false
    function called(this: This, ...given: unknown[]): unknown {
      try {
        outcome = original.apply(this, given)
        return outcome
      } catch (error) {
        outcome = error
        hasThrown = true
        throw error
      }
    }
    try {
      return wrapper(this, args, called)
    } catch (error) {
      if (!hasThrown || error !== outcome) patch.failed(error)
      if (hasThrown) throw outcome
      return outcome === UNCALLED ? original.apply(this, args) : outcome
    }
  }
  Object.defineProperties(measured, {
    name: { value: original.name },
    length: { value: original.length },
  })
  // OpenTelemetry finds its wrapper by its properties, and can remove it only while it is on top.
  Object.setPrototypeOf(measured, original)
  const restore = patch.replace(prototype, name, { value: measured })
  const { __unwrap: unwrap } = original
  if (typeof unwrap !== 'function') return
  const value = (): void => {
    if (!restore()) return
    unwrap.call(original)
    if (!patch.isUndone) wrapMethod(patch, prototype, name, wrapper)
  }
  Object.defineProperty(measured, '__unwrap', { value, configurable: true, writable: true })
}

/**
 * Wraps a method of one object, without adding to its keys. An inherited method is looked up at
 * each call, so that tools which wrap the prototype later still take effect.
 */
export function shadowMethod<This extends object>(
  object: This,
  name: string,
  wrapper: Wrapper<This>,
): Cancel {
  const own = Object.getOwnPropertyDescriptor(object, name)
  const holder = own ? { [name]: Reflect.get(object, name) } : Object.getPrototypeOf(object)
  let isStopped = false
  function measured(this: This, ...args: unknown[]): unknown {
    return isStopped ? holder[name].apply(this, args) : wrapper(this, args, holder[name])
  }
  Reflect.defineProperty(object, name, { value: measured, configurable: true, writable: true })
  return () => {
    isStopped = true
    if (Reflect.get(object, name) !== measured) return
    if (own) Reflect.defineProperty(object, name, own)
    else Reflect.deleteProperty(object, name)
  }
}

/** Returns the link of an object's prototype chain that defines a member, or else its last link. */
export function ownerOf(object: object, name: string): object {
  const parent: object | null = Object.getPrototypeOf(object)
  return parent === null || Object.hasOwn(object, name) ? object : ownerOf(parent, name)
}
