/**
 * Returns a copy of the object without its `undefined` properties. Use it before spreading options
 * over defaults, because `undefined` properties would overwrite the defaults.
 */
export function defined<T extends object>(given: T | undefined): Defined<T> {
  const members = Object.entries(given ?? {}).filter(([, value]) => value !== undefined)
  return Object.fromEntries(members) as Defined<T>
}

type Defined<T> = { [Key in keyof T]: Exclude<T[Key], undefined> }

/**
 * Like `Partial`, but each property also accepts `undefined` under `exactOptionalPropertyTypes`.
 */
export type Optional<T> = { readonly [Key in keyof T]?: T[Key] | undefined }
