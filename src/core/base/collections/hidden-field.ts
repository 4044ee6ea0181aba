/** The part of a WeakMap that {@link hiddenField} offers. */
export interface HiddenField<Key extends object, Value> {
  get(key: Key): Value | undefined
  set(key: Key, value: Value | undefined): void
}

/** A subclass adds its private fields to whatever this constructor returns. */
class Adopted {
  constructor(key: object) {
    // biome-ignore lint/correctness/noConstructorReturn: that is the purpose of this class
    return key
  }
}

/**
 * Replaces a WeakMap whose keys are short-lived, and whose values may refer to their keys. V8's
 * minor collections keep all values of a WeakMap, so each such entry would be copied to the old
 * generation with all that it refers to. Here the value is a private field of its key instead.
 *
 * The keys must be extensible. Each call defines a new class, so keep its result in a constant of
 * the module.
 */
export function hiddenField<Key extends object, Value>(): HiddenField<Key, Value> {
  return class Field extends Adopted {
    #value: Value | undefined

    static get(key: Key): Value | undefined {
      return #value in key ? key.#value : undefined
    }

    static set(key: Key, value: Value | undefined): void {
      const field = #value in key ? key : new Field(key)
      field.#value = value
    }
  }
}
