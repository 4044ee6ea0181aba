/** The members that are not `undefined`. Spread over defaults, the others would overwrite them. */
export function defined<T extends object>(given: T | undefined): Defined<T> {
  const members = Object.entries(given ?? {}).filter(([, value]) => value !== undefined)
  return Object.fromEntries(members) as Defined<T>
}

type Defined<T> = { [Key in keyof T]: Exclude<T[Key], undefined> }

/** As `Partial`, and each member takes `undefined` also under `exactOptionalPropertyTypes`. */
export type Optional<T> = { readonly [Key in keyof T]?: T[Key] | undefined }
