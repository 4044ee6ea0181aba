/**
 * Returns a value that allows any use. Each of its members is the placeholder again, and so is the
 * result of calling it. It is an empty list to a loop, and an empty text to a template.
 * @param onUse It is not called for `await`, for a comparison, or for a test of truth.
 * @param members The members that are something else.
 */
export function createPlaceholder(
  onUse: () => void,
  members: Readonly<Record<PropertyKey, unknown>> = {},
): unknown {
  const all: Readonly<Record<PropertyKey, unknown>> = {
    [Symbol.toPrimitive]: () => '',
    [Symbol.iterator]: () => [].values(),
    [Symbol.asyncIterator]: undefined,
    toJSON: () => null,
    length: 0,
    size: 0,
    ...members,
  }
  function used<T>(result: T): T {
    onUse()
    return result
  }
  const placeholder: unknown = new Proxy(() => {}, {
    get(_, key) {
      if (key === 'then') return undefined
      return used(Object.hasOwn(all, key) ? all[key] : placeholder)
    },
    apply: () => used(placeholder),
    set: () => used(true),
    has: () => used(false),
    ownKeys: () => used([]),
  })
  return placeholder
}
