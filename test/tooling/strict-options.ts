/**
 * Finds, with the compiler, each option of nodes, clients and test fabrics that refuses
 * `undefined`. strict-options.system.test.ts compiles this as a user would.
 */
import type * as main from '../../src/index.ts'
import type * as testing from '../../src/testing.ts'

/**
 * Data types and platform objects. They contain none of our options, so the search stops at them.
 */
type Leaf =
  Error | AbortSignal | ArrayBufferView | URL | Date | NodeJS.EventEmitter | main.StandardSchema
type Callback = (...args: never) => unknown

/** The paths of the optional members of an argument that do not accept `undefined`. */
type Refusing<T, Path extends string, Depth extends unknown[]> = T extends Leaf | Callback
  ? never
  : T extends readonly (infer Item)[]
    ? Depth extends [unknown, ...infer Left]
      ? Refusing<Item, Path, Left>
      : never
    : T extends object
      ? { [K in keyof T & string]-?: RefusingMember<T, K, `${Path}.${K}`, Depth> }[keyof T & string]
      : never

type RefusingMember<T, K extends keyof T, Path extends string, Depth extends unknown[]> =
  | (undefined extends T[K] ? (Record<K, undefined> extends Pick<T, K> ? never : Path) : never)
  | (Depth extends [unknown, ...infer Left] ? Refusing<T[K], Path, Left> : never)

/**
 * Applies `Refusing` to the arguments of every function that an application can reach from a value.
 */
type Reached<T, Path extends string, Depth extends unknown[]> = Depth extends [
  unknown,
  ...infer Left,
]
  ? T extends (...args: infer Args) => infer Result
    ? Refusing<Args[number], `${Path}()`, [1, 1]> | Reached<Awaited<Result>, `${Path}()`, Left>
    : T extends Leaf | readonly unknown[]
      ? never
      : T extends object
        ? { [K in keyof T & string]-?: Reached<T[K], `${Path}.${K}`, Left> }[keyof T & string]
        : never
  : never

export type Found =
  | Reached<typeof main, 'mpreg', [1, 1, 1, 1, 1]>
  | Refusing<testing.TestFabricOptions | testing.SocketFabricOptions, 'fabric', [1, 1]>
