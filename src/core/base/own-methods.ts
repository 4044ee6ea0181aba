/**
 * Copies the methods of an object to own properties that are bound to it. Applications can then
 * destructure them, as in `const { send } = fabric.router`. Only objects that are handed
 * to applications need this.
 */
export function withOwnMethods<T extends object>(object: T): T {
  let prototype: object = Object.getPrototypeOf(object)
  while (prototype !== Object.prototype) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (typeof value !== 'function' || name === 'constructor' || Object.hasOwn(object, name))
        continue
      Object.defineProperty(object, name, {
        value: value.bind(object),
        configurable: true,
        // Applications may replace a method with their own function.
        writable: true,
      })
    }
    prototype = Object.getPrototypeOf(prototype)
  }
  return object
}
