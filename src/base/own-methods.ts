/**
 * Gives an object its methods as properties of its own, bound to it. Programs may then take them
 * out, as in `const { send } = node.queues.get('mails')`. Only what programs get needs this.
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
        // Programs may put their own in its place.
        writable: true,
      })
    }
    prototype = Object.getPrototypeOf(prototype)
  }
  return object
}
