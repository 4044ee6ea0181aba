/** Programs spell names in camelCase; files and the wire spell them in snake_case. */
import { defined } from '../defined.ts'

/** `logLevel` -> `log_level`. */
export function snakeCase(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}

/**
 * Options of a program as the wire names them, without those that are `undefined`. Values stay as
 * they are.
 */
export function snakeCased(options: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(defined(options)).map(([name, value]) => [snakeCase(name), value]),
  )
}

export type CamelCase<Key> = Key extends `${infer Head}_${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Key & string

/** A record of the wire as options of a program. */
export type CamelCased<T> = { readonly [Key in keyof T as CamelCase<Key>]?: T[Key] | undefined }
