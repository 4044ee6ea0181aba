/** The type that a value has after it has been stored and read again. */

type Primitive = string | number | boolean | null
type Unstorable = symbol | ((...args: never[]) => unknown)

/** @template Rich Whether a contract with `richValues` keeps dates, maps, sets and bytes. */
export type Stored<T, Rich = false> = unknown extends T
  ? T
  : // biome-ignore lint/suspicious/noConfusingVoidType: a step may return nothing
    T extends Primitive | undefined | void
    ? T
    : Rich extends true
      ? RichForm<T>
      : JsonForm<T>

/** A small bigint becomes a number, and one beyond 2^53 stays a bigint. */
type JsonForm<T> = T extends bigint
  ? number | bigint
  : T extends { toJSON(): infer Json }
    ? Stored<Json>
    : T extends ReadonlyMap<unknown, infer Value>
      ? Record<string, Element<Value>>
      : T extends ReadonlySet<infer Value>
        ? Element<Value>[]
        : T extends readonly unknown[]
          ? { -readonly [At in keyof T]: Element<T[At]> }
          : T extends Unstorable | ArrayBuffer | ArrayBufferView
            ? never
            : Fields<T, false>

type Element<T> = T extends undefined ? null : Stored<T>

type RichForm<T> = T extends bigint | Date | Uint8Array | ArrayBuffer
  ? T
  : T extends ReadonlyMap<infer Key, infer Value>
    ? Map<Stored<Key, true>, Stored<Value, true>>
    : T extends ReadonlySet<infer Value>
      ? Set<Stored<Value, true>>
      : T extends readonly unknown[]
        ? { -readonly [At in keyof T]: Stored<T[At], true> }
        : T extends { toJSON(): infer Json }
          ? Stored<Json, true>
          : T extends Unstorable
            ? never
            : Fields<T, true>

/** An instance of a class loses its methods. */
type Fields<T, Rich> = {
  [Key in keyof T as Key extends symbol
    ? never
    : 0 extends 1 & T[Key]
      ? Key
      : [T[Key]] extends [Unstorable]
        ? never
        : Key]: Stored<T[Key], Rich>
}
