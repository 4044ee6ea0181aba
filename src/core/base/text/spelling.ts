/**
 * Converts names between the camelCase used in code and the snake_case used in files and on the
 * wire.
 */
import { defined } from '../defined.ts'

/** `logLevel` -> `log_level`. */
export function snakeCase(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}

/**
 * Converts the keys of an options object to their snake_case wire names and omits `undefined`
 * options. The values are not converted.
 */
export function snakeCased(options: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(defined(options)).map(([name, value]) => [snakeCase(name), value]),
  )
}

export type CamelCase<Key> = Key extends `${infer Head}_${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Key & string

/**
 * The options object for a wire record: the keys are in camelCase, and all of them are optional.
 */
export type CamelCased<T> = { readonly [Key in keyof T as CamelCase<Key>]?: T[Key] | undefined }
