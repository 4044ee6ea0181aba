/** All members of `T`, including the optional ones, except those that need no wrapper. */
export type Wrappers<T, Unwrapped extends keyof T> = {
  readonly [Name in Exclude<keyof T, Unwrapped>]: T[Name]
}

/** Returns an object that behaves like `inner`, except for the given members. */
export function overriding<T extends object, Unwrapped extends keyof T = never>(
  inner: T,
  members: NoInfer<Wrappers<T, Unwrapped>>,
): T {
  const known = new Map<PropertyKey, unknown>(Object.entries(members))
  return new Proxy(inner, {
    get(_, name) {
      if (known.has(name)) return known.get(name)
      const member: unknown = Reflect.get(inner, name)
      if (typeof member !== 'function') return member
      // The private fields of `inner` cannot be reached through the proxy.
      return known.set(name, member.bind(inner)).get(name)
    },
  })
}
