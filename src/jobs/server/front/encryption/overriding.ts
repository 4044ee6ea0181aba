/** Returns an object that behaves like `inner`, except for the given members. */
export function overriding<T extends object>(inner: T, members: NoInfer<Partial<T>>): T {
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
